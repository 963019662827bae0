//go:build e2e

package access

import (
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestUnlistedStreamEndsWithItsCallersSession(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	enter := func(token string) Principal {
		return must(f.Enter(t.Context(), bearerToken(token), "r", auth.Subscribe))
	}
	watch := func(p Principal) (ended func() bool) {
		over, done := f.WatchRoom(p, "r", false)
		t.Cleanup(done)
		return func() bool {
			select {
			case <-over:
				return true
			default:
				return false
			}
		}
	}
	token, absent := f.joinWithKey(), enter(f.joinWithKey())
	f.leases.open("s", "r", enter(token).bearer(), func(diagnosis.Cause) {})
	before := watch(enter(token))
	must(f.registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r", WaitingRoom: true}))
	after := watch(enter(token))
	running.Go(func() { f.checkStreams(t.Context()) })
	testwait.Eventually(t, "the stream of a caller without a session ends", watch(absent))
	testwait.Eventually(t, "a second check has begun", watch(absent))
	if before() || after() {
		t.Fatal("a stream has ended while its caller has a session")
	}
	f.leases.closeSession("s")
	testwait.Eventually(t, "both streams end", func() bool { return before() && after() })
}
