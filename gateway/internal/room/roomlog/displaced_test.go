package roomlog

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// ownedRoom is the room "r" on its owner. Its publishers are on other nodes.
type ownedRoom struct {
	*Log

	t *testing.T
}

func newOwnedRoom(t *testing.T) ownedRoom {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	l := &Log{node: &node.Node{ID: "owner"}, baseURL: func() string { return "" }, log: log, Hub: events.NewHub(events.Config{Log: log})}
	l.queue = newQueue(l, log)
	l.sfu = sfu.NewRooms(sfu.Config{OnEvent: l.PublishRoomEvent}, log)
	t.Cleanup(func() {
		l.sfu.Close()
		l.Close()
	})
	return ownedRoom{l, t}
}

// relay makes a session the publisher of "main" in the SFU.
func (r ownedRoom) relay(session string) {
	r.t.Helper()
	time.Sleep(time.Second) // only a newer publisher may take over
	claim, err := r.sfu.Publish("r", "main", sfu.ClaimConfig{Session: session, Relayed: &sfu.Relayed{Since: time.Now()}})
	if err != nil {
		r.t.Fatal(err)
	}
	if err := claim.Start(); err != nil {
		r.t.Fatal(err)
	}
	claim.OnAir()
	synctest.Wait()
}

func (r ownedRoom) report(t events.Type, session string, muted events.Muted) {
	r.receivePublication("r", t, events.Publication{Publication: "main", Session: session, Muted: muted})
}

func (r ownedRoom) want(session string, muted events.Muted) {
	r.t.Helper()
	state, _ := r.Hub.State("r")
	if got := state.Publications; len(got) != 1 || got[0].Session != session || got[0].Muted != muted {
		r.t.Errorf("got %+v, want the publication of %s with %+v", got, session, muted)
	}
}

func TestReplacedPublisherDoesNotDisplaceTheLiveOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newOwnedRoom(t)
		r.report(events.PublicationStarted, "a.live", events.Muted{})
		r.relay("a.live")
		for _, late := range []events.Type{events.PublicationStarted, events.PublicationMuted, events.PublicationStopped} {
			r.report(late, "b.replaced", events.Muted{Audio: true})
			r.want("a.live", events.Muted{})
		}
		if len(r.withheld.rooms) != 0 {
			t.Errorf("still withheld: %+v", r.withheld.rooms)
		}
	})
}

func TestStartIsLoggedWhenItsPublisherTakesOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newOwnedRoom(t)
		r.report(events.PublicationStarted, "a.old", events.Muted{})
		r.relay("a.old")
		r.report(events.PublicationStarted, "b.new", events.Muted{})
		r.report(events.PublicationMuted, "b.new", events.Muted{Video: true})
		r.want("a.old", events.Muted{})
		r.relay("b.new")
		r.want("b.new", events.Muted{Video: true})
	})
}
