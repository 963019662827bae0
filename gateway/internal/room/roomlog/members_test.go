package roomlog

import (
	"encoding/json"
	"testing"
	"testing/synctest"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// receiveStart delivers the start of a publication from an incarnation of the node "a".
func (r ownedRoom) receiveStart(incarnation uint64, name, session string) {
	r.t.Helper()
	data, err := json.Marshal(events.Publication{Publication: name, Session: session})
	if err != nil {
		r.t.Fatal(err)
	}
	b := batch{Room: "r", Node: "a", Incarnation: incarnation, Events: []queuedEvent{{Type: events.PublicationStarted, Data: data}}}
	if err := r.receive(r.t.Context(), b); err != nil {
		r.t.Fatal(err)
	}
}

func TestEventsOfARejoinedNodeMayArriveBeforeTheRegistryChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newOwnedRoom(t)
		r.NoteMember("a", 5, false)
		r.receiveStart(5, "ended", "a.old")
		r.receiveStart(9, "main", "a.live")
		r.want("a.live", events.Muted{})
		r.NoteMember("a", 5, true)
		r.NoteMember("a", 9, false)
		r.want("a.live", events.Muted{})

		r.NoteMember("a", 9, true)
		if state, _ := r.Hub.State("r"); len(state.Publications) != 0 {
			t.Errorf("got %+v, want no publication of a dead node", state.Publications)
		}
	})
}

func TestEventsOfAnOlderReleaseRemoveNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newOwnedRoom(t)
		r.NoteMember("a", 5, false)
		r.receiveStart(0, "first", "a.first")
		r.receiveStart(0, "second", "a.second")
		r.NoteMember("a", 5, false)
		if state, _ := r.Hub.State("r"); len(state.Publications) != 2 {
			t.Errorf("got %+v, want both publications", state.Publications)
		}
	})
}
