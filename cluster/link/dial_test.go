package link_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// A node connects at once, although idle connections have all the places for handshakes.
func TestDialDoesNotWaitForIdleConnections(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		a, _ := listenOnNewHost(t, link.Plain("a"))
		b, _ := listenOnNewHost(t, link.Plain("b"))
		l := a.Listener(link.Raft)
		for range pending.MaxConnections + 50 {
			if _, err := sim.Dial(t, a.Address()); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		c, err := b.Dial(ctx, a.Address(), "a", link.Raft)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		accepted(t, l).Close()
	})
}

// The address neither accepts nor refuses the connection.
func TestDialTimeout(t *testing.T) {
	t.Parallel()
	sim.Run(t, testDialTimeout)
}

func testDialTimeout(t *testing.T) {
	a, _ := listenOnNewHost(t, link.Plain("a"))
	b, host := listenOnNewHost(t, link.Plain("b"))
	address := b.Address()
	sim.Network(t).Partition(host)
	rt := a.Transport(func(string) (string, error) { return address, nil })
	for _, c := range []struct {
		name string
		ctx  func(context.Context) (context.Context, context.CancelFunc)
		want time.Duration
	}{
		{"default", context.WithCancel, 500 * time.Millisecond},
		{"longer", func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithCancel(link.WithDialTimeout(ctx, 600*time.Millisecond))
		}, 600 * time.Millisecond},
		{"ctx ends", func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, 50*time.Millisecond)
		}, 50 * time.Millisecond},
	} {
		for what, try := range map[string]func(ctx context.Context) error{
			"dial": func(ctx context.Context) error {
				_, err := a.Dial(ctx, address, "b", link.Raft)
				return err
			},
			"request": func(ctx context.Context) error {
				r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://b/", nil)
				if err != nil {
					return err
				}
				res, err := rt.RoundTrip(r)
				if err == nil {
					res.Body.Close()
				}
				return err
			},
		} {
			start := time.Now()
			ctx, cancel := c.ctx(t.Context())
			err := try(ctx)
			took := time.Since(start)
			cancel()
			var timeout net.Error
			if !errors.As(err, &timeout) || !timeout.Timeout() || took != c.want {
				t.Errorf("%s, %s: got %v after %v, want a timeout after %v", c.name, what, err, took, c.want)
			}
		}
	}
}
