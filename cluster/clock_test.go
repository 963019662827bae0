package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// putClockAhead sets a node's log clock to a day after the time of its machine.
func putClockAhead(t *testing.T, n *Node) {
	t.Helper()
	ahead := uint64(time.Now().Add(24 * time.Hour).UnixNano())
	if err := n.machine.current.db.Update(func(tx *bbolt.Tx) error { return putUint(tx, clockKey, ahead) }); err != nil {
		t.Fatal(err)
	}
}

func TestForwardedWriteCorrectsTheClock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startCluster(t, 3)
		leader, others := leaderOf(t, nodes)
		time.Sleep(time.Second) // all nodes have applied the log
		for _, n := range nodes {
			putClockAhead(t, n.Node)
		}
		mustPut(t, others[0].Node, Entry{Table: "table", Key: "key", Expires: time.Now().Add(time.Hour)})
		createRooms(t, leader.Node, 0, 1) // a write removes what has expired
		if _, ok := leader.Entry("table", "key"); !ok {
			t.Error("the entry is gone an hour before it expires")
		}
	})
}

func TestLateFollowerDoesNotCorrectTheClock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		leader, others := leaderOf(t, startCluster(t, 3))
		time.Sleep(time.Second) // all nodes have applied the log
		putClockAhead(t, others[0].Node)
		createRooms(t, others[0].Node, 0, 1)
		for index := range leader.raft.LastIndex() {
			var l raft.Log
			if err := leader.store.GetLog(index+1, &l); err != nil {
				t.Fatal(err)
			}
			if c, _ := decodeCommand(l.Data); c.kind == resetClock {
				t.Errorf("entry %d resets the clock", l.Index)
			}
		}
	})
}
