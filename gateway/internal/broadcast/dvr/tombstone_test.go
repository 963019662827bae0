package dvr

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

// TestOrdersOfAnOlderNode changes rooms as a node does that writes no tombstones.
func TestOrdersOfAnOlderNode(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]func(cluster.DVR) *cluster.DVR{
		"off":        func(cluster.DVR) *cluster.DVR { return nil },
		"lower keep": func(d cluster.DVR) *cluster.DVR { return &cluster.DVR{Keep: 60, Started: d.Started} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := startNode(t)
				room := n.createRoom("demo", day)
				seed(t, n.writers.disk, seriesOf(room), small, time.Now().Add(-10*time.Minute), time.Minute)
				room.DVR = after(*room.DVR)
				if _, err := n.node.Registry.UpdateRoom(t.Context(), cluster.Request{}, room, 0); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				if files, _ := diskUsage(t, n.cfg.Dir); files > 0 || n.deleter.counts()[ordered] != 60 {
					t.Errorf("got %d files and the deletions %v, want a minute deleted by order", files, n.deleter.counts())
				}
			})
		})
	}
}

func TestTombstoneOutlastsAllThatItNames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t)
		n.stop()
		registry := n.node.Registry
		for room, age := range map[string]time.Duration{"needed": 31 * day, "old": 33 * day} {
			value := fmt.Sprintf(`{"deleted":%[1]q,"updated":%[1]q}`, time.Now().Add(-age).Format(time.RFC3339))
			if _, err := registry.PutEntry(t.Context(), cluster.Request{}, cluster.Entry{Table: dvrseries.Table, Key: room + "/1", Value: []byte(value)}); err != nil {
				t.Fatal(err)
			}
		}
		n.start()
		has := func(room string) bool { return n.deleter.policy(series{room, 1}).record.IsDeleted() }
		time.Sleep(59 * time.Minute)
		if !has("old") {
			t.Error("a tombstone was removed while the clock could be wrong")
		}
		time.Sleep(3 * time.Minute)
		if !has("needed") || has("old") {
			t.Errorf("got needed=%t and old=%t, want only the first", has("needed"), has("old"))
		}
	})
}
