package dvr

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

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
