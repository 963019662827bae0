package room

import (
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/sfu"
)

func TestListIsServedDuringRefresh(t *testing.T) {
	d := newDemoRoom(t)
	_, err := d.node.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "demo", Listed: true})
	d.must(err)
	d.reconcile()
	public := true
	directory := Directory{Rooms: d.Service, IsPublic: func(cluster.Room) bool { return public }}
	directory.Listed(t.Context())
	directory.mu.Lock() // as a refresh does
	defer directory.mu.Unlock()
	for _, public = range []bool{true, false} {
		if got := directory.Listed(t.Context()); len(got) == 1 != public {
			t.Errorf("got %v, want listed=%t", got, public)
		}
	}
}

func TestHLSViewersCountOnlyWhileLive(t *testing.T) {
	for live, want := range map[bool]int{false: 1, true: 6} {
		if got := ListingOf(cluster.Room{}, sfu.RoomInfo{Live: live, Viewers: 1, HLSViewers: 5}).Audience; got != want {
			t.Errorf("live=%t: got %d, want %d", live, got, want)
		}
	}
}
