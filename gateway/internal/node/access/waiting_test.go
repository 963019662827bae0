package access

import (
	"context"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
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
		if got := f.isPresent(t.Context(), Principal{Claimed: true}, "r"); got != want {
			t.Errorf("the call ended at %s: got present %t", ended, got)
		}
	}
}

func TestKickWithoutAuthenticationEndsOneSession(t *testing.T) {
	f := newFixture(t)
	f.current = Verifiers{}
	token := must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann"})).Token
	guest := must(f.Offer(t.Context(), bearerToken(token), "r", auth.Publish)).bearer()
	f.leases.open("screen", "r", guest, func(diagnosis.Cause) {})
	f.leases.open("camera", "r", guest, func(diagnosis.Cause) { t.Error("the other session has ended") })
	if err := f.Sessions.Kick(t.Context(), "screen", "r", func(diagnosis.Cause) {}); err != nil || len(f.registry.Revocations()) > 0 {
		t.Errorf("got %v and %v, want no revocation", err, f.registry.Revocations())
	}
}

func TestRemovalReachesAnotherNode(t *testing.T) {
	f := newFixture(t)
	must(f.registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r", WaitingRoom: true}))
	moderator := f.tenant("r")
	spare := must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann", Credentials: bearerToken(moderator), PassLock: true})).Token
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
	f.want(must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann", Credentials: bearerToken(moderator), PassLock: true})).Token, auth.Subscribe, "")
}
