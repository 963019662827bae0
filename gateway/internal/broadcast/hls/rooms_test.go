package hls

import (
	"testing"

	"github.com/sluicemedia/sluice/cluster"
)

func TestRoomCacheDropsWhatChangedWhileItWasRead(t *testing.T) {
	stored, loads := cluster.Room{Name: "demo", HLS: true, Public: true}, 0
	c := &roomCache{rooms: map[string]cluster.Room{}}
	c.load = func(string) (cluster.Room, bool) {
		room := stored
		loads++
		if loads == 1 {
			stored.Public = false
			c.clear()
		}
		return room, true
	}
	c.get("demo")
	if first, second := c.get("demo"), c.get("demo"); first.Public || second.Public || loads != 2 {
		t.Errorf("got %+v after %d loads, want the private room after 2", c.get("demo"), loads)
	}
}
