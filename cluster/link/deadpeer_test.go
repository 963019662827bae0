package link_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// A request to a hung node ends on both sides in about two seconds, and the next
// request uses a new connection.
func TestHungNodeIsDetected(t *testing.T) {
	ca := newAuthority(t, "test")
	for name, identity := range map[string]func(t *testing.T, node string) *link.Identity{
		"plain": func(_ *testing.T, node string) *link.Identity { return link.Plain(node) },
		"tls":   func(t *testing.T, node string) *link.Identity { t.Helper(); return member(t, ca, node) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				a, _ := listenOnNewHost(t, identity(t, "a"))
				b, host := listenOnNewHost(t, identity(t, "b"))
				ended := make(chan struct{}, 1)
				b.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/wait" {
						flush(t, w)
						<-r.Context().Done()
						ended <- struct{}{}
					}
				}))
				rt := a.Transport(at(b))
				res := post(t, rt, "http://b/wait", nil)
				thaw, start := host.Freeze(), time.Now()
				if _, err := io.ReadAll(res.Body); err == nil {
					t.Error("the response ended without an error")
				}
				<-ended
				if took, limit := time.Since(start), 2*time.Second; took > limit {
					t.Errorf("detected after %v, want at most %v", took, limit)
				}
				thaw()
				post(t, rt, "http://b/", nil)
			})
		})
	}
}
