package link_test

import (
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// freezer is a TCP proxy. Once frozen, it keeps connections open but forwards nothing,
// like a node that hangs.
type freezer struct {
	net.Listener
	frozen chan struct{}
	wg     sync.WaitGroup
}

func newFreezer(t *testing.T, to string) *freezer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &freezer{Listener: l, frozen: make(chan struct{})}
	pass := func(to, from net.Conn) {
		defer to.Close()
		defer from.Close()
		buf := make([]byte, 32<<10)
		for {
			n, err := from.Read(buf)
			select {
			case <-f.frozen:
				_, _ = io.Copy(io.Discard, from) // until an end closes it
				return
			default:
			}
			if _, writeErr := to.Write(buf[:n]); err != nil || writeErr != nil {
				return
			}
		}
	}
	f.wg.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				t.Error(err)
				return
			}
			f.wg.Go(func() { pass(out, in) })
			f.wg.Go(func() { pass(in, out) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		f.wg.Wait()
	})
	return f
}

// A request to a hung node ends on both sides in about two seconds, and the next
// request uses a new connection.
func TestHungNodeIsDetected(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := pair(t)
			ended := make(chan struct{}, 1)
			b.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/wait" {
					flush(t, w)
					<-r.Context().Done()
					ended <- struct{}{}
				}
			}))
			f := newFreezer(t, b.Address())
			address := f.Addr().String()
			rt := a.Transport(func(string) (string, error) { return address, nil })
			res := post(t, rt, "http://b/wait", nil)
			close(f.frozen)
			start := time.Now()
			if _, err := io.ReadAll(res.Body); err == nil {
				t.Error("the response ended without an error")
			}
			<-ended
			if took := time.Since(start); took > testwait.Limit(5*time.Second) { // 2 s plus a margin for a busy machine
				t.Errorf("detected after %v", took)
			}
			address = b.Address()
			post(t, rt, "http://b/", nil)
		})
	}
}
