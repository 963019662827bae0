package room

import (
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func TestListIsServedDuringRefresh(t *testing.T) {
	d := newDemoRoom(t)
	_, err := d.node.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "demo", Listed: true})
	d.must(err)
	d.reconcile()
	public := true
	directory := Directory{Rooms: d.Service, IsPublic: func(cluster.Room) bool { return public }}
	directory.Listed(t.Context(), "", 1)
	directory.mu.Lock() // as a refresh does
	defer directory.mu.Unlock()
	for _, public = range []bool{true, false} {
		if got := directory.Listed(t.Context(), "", 1); len(got) == 1 != public {
			t.Errorf("got %v, want listed=%t", got, public)
		}
	}
}

func TestListReadsOnlyItsPage(t *testing.T) {
	d := newDemoRoom(t)
	for _, name := range []string{"f", "e", "d", "c", "b", "a"} {
		_, err := d.node.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: name, Listed: true})
		d.must(err)
		d.must(d.reconciler.sync(name))
	}
	directory := Directory{Rooms: d.Service, IsPublic: func(r cluster.Room) bool { return r.Name != "b" }}
	directory.Listed(t.Context(), "", 1)
	directory.mu.Lock() // prevents a refresh
	defer directory.mu.Unlock()
	read := ""
	directory.IsPublic = func(r cluster.Room) bool {
		read += r.Name
		return r.Name != "d"
	}
	if got := directory.Listed(t.Context(), "a", 2); len(got) != 2 || got[0].Name != "c" || got[1].Name != "e" || read != "cde" {
		t.Errorf("got %v after reading %q, want c and e after reading cde", got, read)
	}
}

func TestHLSViewersCountOnlyWhileLive(t *testing.T) {
	for live, want := range map[bool]int{false: 1, true: 6} {
		if got := ListingOf(cluster.Room{}, sfu.RoomInfo{Live: live, Viewers: 1, HLSViewers: 5}).Audience; got != want {
			t.Errorf("live=%t: got %d, want %d", live, got, want)
		}
	}
}
