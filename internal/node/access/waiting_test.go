package access

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/session"
)

// A call's streams and sessions close some time after it has ended.
func TestConnectionsOfAnEndedCallAdmitNobody(t *testing.T) {
	f := newFixture(t)
	must(f.registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r", WaitingRoom: true}))
	ticket := must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann", Credentials: bearerToken("static-key")})).WaitingTicket
	token := must(f.Admit(t.Context(), must(f.Waiter(t.Context(), bearerToken(ticket), "r")), "r")).Token
	_, closeStream := f.Sessions.Watch(must(f.Enter(t.Context(), bearerToken(token), "r", auth.Subscribe)), "r")
	defer closeStream()
	if err := EndCall(t.Context(), f.registry, "r"); err != nil {
		t.Fatal(err)
	}
	f.want(token, auth.Subscribe, "not-admitted")

	// Other nodes count once they have had time to end the call.
	f.Present = func(context.Context, Participant, string) bool { return true }
	for ended, want := range map[string]bool{"2999-01-01T00:00:00Z": false, "2001-01-01T00:00:00Z": true} {
		must(f.registry.PutEntry(t.Context(), cluster.Request{}, cluster.Entry{Table: callEndTable, Key: "r", Room: "r", Value: []byte(ended)}))
		if got := f.isPresent(t.Context(), Principal{lineage: lineage{Claimed: true}}, "r"); got != want {
			t.Errorf("the call ended at %s: got present %t", ended, got)
		}
	}
}

func TestKickWithoutAuthenticationEndsOneSession(t *testing.T) {
	f := newFixture(t)
	f.current = Verifiers{}
	token := must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann"})).Token
	guest := must(f.Offer(t.Context(), bearerToken(token), "r", auth.Publish)).bearer()
	f.leases.open("screen", "r", guest, func(session.Cause) {})
	f.leases.open("camera", "r", guest, func(session.Cause) { t.Error("the other session has ended") })
	if err := f.Sessions.Kick(t.Context(), "screen", "r", func(session.Cause) {}); err != nil || len(f.registry.Revocations()) > 0 {
		t.Errorf("got %v and %v, want no revocation", err, f.registry.Revocations())
	}
}

func TestRemovalReachesAnotherNode(t *testing.T) {
	f := newFixture(t)
	must(f.registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r", WaitingRoom: true}))
	moderator := f.tenant("r")
	spare := must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann", Credentials: bearerToken(moderator)})).Token
	admitted := must(f.Offer(t.Context(), bearerToken(spare), "r", auth.Subscribe))
	before, done := f.WatchRoom(admitted, "r", true)
	defer done()
	f.Present = func(context.Context, Participant, string) bool { return true } // the owner still lists her
	must(f.registry.PutEntry(t.Context(), cluster.Request{}, cluster.Entry{
		Table: removalTable, Key: removalKey("r", "ann"), Value: time.Now().AppendFormat(nil, time.RFC3339Nano),
	}))
	after, done := f.WatchRoom(admitted, "r", true)
	defer done()
	<-before
	<-after
	f.want(spare, auth.Subscribe, "not-admitted")
	f.want(must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann", Credentials: bearerToken(moderator)})).Token, auth.Subscribe, "")
}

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
	f.leases.open("s", "r", enter(token).bearer(), func(session.Cause) {})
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
