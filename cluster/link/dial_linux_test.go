package link_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// fullBacklog returns an address at which the kernel drops connection attempts.
func fullBacklog(t *testing.T) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	name, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(name.(*syscall.SockaddrInet4).Port)).String()
	c, err := net.Dial("tcp", address) // fills the backlog
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return address
}

// The address neither accepts nor refuses the connection.
func TestDialTimeout(t *testing.T) {
	t.Parallel()
	a := listen(t, link.Plain("a"))
	address := fullBacklog(t)
	rt := a.Transport(func(string) (string, error) { return address, nil })
	for _, c := range []struct {
		name     string
		ctx      func(context.Context) (context.Context, context.CancelFunc)
		from, to time.Duration
	}{
		{"default", context.WithCancel, 500 * time.Millisecond, time.Second + 200*time.Millisecond},
		{"longer", func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithCancel(link.WithDialTimeout(ctx, 600*time.Millisecond))
		}, 600 * time.Millisecond, 2 * time.Second},
		{"ctx ends", func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, 50*time.Millisecond)
		}, 50 * time.Millisecond, 290 * time.Millisecond},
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
			if !errors.As(err, &timeout) || !timeout.Timeout() || took < c.from || took > testwait.Limit(c.to) {
				t.Errorf("%s, %s: got %v after %v, want a timeout after %v", c.name, what, err, took, c.from)
			}
		}
	}
}
