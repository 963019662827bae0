package addresses

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// answers returns a resolver that gives each answer once, and then repeats the last. An answer
// is a list of addresses, "timeout" or "unknown".
func answers(list ...string) *env.Env {
	return &env.Env{Lookup: func(ctx context.Context, _, _ string) (found []netip.Addr, err error) {
		answer := list[0]
		if len(list) > 1 {
			list = list[1:]
		}
		switch answer {
		case "timeout":
			<-ctx.Done()
			return nil, &net.DNSError{IsTimeout: true}
		case "unknown":
			return nil, &net.DNSError{IsNotFound: true}
		}
		for text := range strings.FieldsSeq(answer) {
			found = append(found, netip.MustParseAddr(text))
		}
		return found, nil
	}}
}

func TestFollower(t *testing.T) {
	for _, tt := range []struct {
		name     string
		sources  []*env.Env
		changes  []string
		warnings int
	}{
		{"a new address", []*env.Env{answers("192.0.2.1", "::ffff:192.0.2.2")}, []string{"[192.0.2.2:7]"}, 0},
		{"another order", []*env.Env{answers("192.0.2.1 192.0.2.2", "192.0.2.2 192.0.2.1")}, nil, 0},
		{"failures", []*env.Env{answers("192.0.2.1", "timeout", "unknown", "192.0.2.1")}, nil, 1},
		{"one name fails", []*env.Env{answers("192.0.2.1", "timeout"), answers("192.0.2.2", "192.0.2.3")}, []string{"[192.0.2.1:7 192.0.2.3:7]"}, 1},
		{"the query for IPv4 fails", []*env.Env{answers("192.0.2.1 2001:db8::1", "2001:db8::1", "timeout", "192.0.2.1 2001:db8::1")}, nil, 0},
		{"IPv6 is removed", []*env.Env{answers("192.0.2.1 2001:db8::1", "192.0.2.1", "unknown", "192.0.2.1")}, []string{"[192.0.2.1:7]"}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var sources []Source
				for _, e := range tt.sources {
					sources = append(sources, Source{Port: 7, Interval: time.Second, Read: OfName(e, "home.example")})
				}
				f, err := New(t.Context(), sources)
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*readTimeout)
				defer cancel()
				var log testlog.Buffer
				var changes []string
				f.Run(ctx, func(present []netip.AddrPort) { changes = append(changes, fmt.Sprint(present)) }, slog.New(slog.NewTextHandler(&log, nil)))
				if !slices.Equal(changes, tt.changes) {
					t.Errorf("got the changes %v, want %v", changes, tt.changes)
				}
				if got := log.Count("keeps the last"); got != tt.warnings {
					t.Errorf("got %d warnings, want %d", got, tt.warnings)
				}
			})
		})
	}
}
