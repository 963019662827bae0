package recording_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording"
)

// runCluster runs a test with three nodes that receive the same 20 s of packets. The
// first has recorded 3.4 s of them.
func runCluster(t *testing.T, test func(b *fixture, n []*node, id string)) {
	t.Helper()
	runFixture(t, func(b *fixture, first *node) {
		n := []*node{first, b.node("n2"), b.node("n3")}
		video, audio := b.avSenders(0, 20*second)
		b.publish("main", "", n, video, audio)
		id := first.start()
		b.until(3400 * ms)
		test(b, n, id)
	})
}

func (b *fixture) move(from, to *node) {
	b.must(to.Expect(b.Context(), room))
	h := from.HandOver(b.Context(), room, to.cfg.Node)
	b.owner.Store(to.cfg.Node)
	h.Commit()
}

// wantSeamless checks that one file holds every frame exactly once, and that the other
// nodes keep nothing.
func (b *fixture) wantSeamless(all []*node, at *node, id string, nodes ...string) {
	b.Helper()
	b.after(2 * time.Minute)
	m := at.finish(id, 1)
	b.wantPart(m.Parts[0], []int{600, 1000})
	b.wantInSync(at.file(m, 0))
	if !m.Complete || !slices.Equal(m.Nodes, nodes) || m.Duration != 20000 {
		b.Errorf("got %+v", m)
	}
	for _, n := range all {
		if left := b.listDir(n.cfg.Dir); n != at && left != nil || n.Pending() > 0 {
			b.Errorf("%s has %v, %d pending", n.cfg.Node, left, n.Pending())
		}
	}
}

func TestRoomMoves(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		b.move(n[0], n[1])
		if len(n[0].List("")) != 0 || len(n[1].List("")) != 1 || n[0].Pending() != 1 {
			b.Errorf("the first node lists %v, the next %v", n[0].List(""), n[1].List(""))
		}
		b.wantSeamless(n, n[1], id, "n1", "n2")
		n[0].wantStates(recording.Recording)
		n[1].wantStates(recording.Finishing, recording.Ready)
	})
}

func TestRoomMovesRepeatedly(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		b.move(n[0], n[1])
		b.move(n[1], n[2])
		b.move(n[2], n[0])
		b.wantSeamless(n, n[0], id, "n1", "n2", "n3", "n1")
	})
}

func TestHandoverCancel(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		h := n[0].HandOver(b.Context(), room, "n2")
		b.wantErr(errOf(n[1].Info(id)), recording.ErrNotFound)
		h.Cancel(b.Context())
		b.must(n[2].Continue(b.Context(), n[0].info(id))) // neither the room nor an Abandon follows
		b.wantSeamless(n, n[0], id, "n1")
		n[1].wantStates()
		n[2].wantStates()
	})
}

// A Stop during a handover returns ErrNotFound, so that the caller repeats it on the
// new node.
func TestStopDuringHandover(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		h := n[0].HandOver(b.Context(), room, "n2")
		stopped := make(chan error)
		go func() { stopped <- errOf(n[0].Stop(b.Context(), id)) }()
		b.after(second)
		b.owner.Store("n2")
		h.Commit()
		b.wantErr(<-stopped, recording.ErrNotFound)
		b.must(errOf(n[1].Stop(b.Context(), id)))
		b.after(5 * second)
		if m := n[1].finish(id, 1); !m.Complete || m.Duration < 4400 || m.Duration > 6500 {
			b.Errorf("got %+v", m)
		}
	})
}

func TestSpoolIsSentAfterARestart(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		n[1].rejectSpool.Store(true)
		b.move(n[0], n[1])
		b.after(500 * ms)
		dir := n[0].snapshot()
		n[0].Close()
		b.after(2 * time.Minute)
		n[1].rejectSpool.Store(false)
		n[0] = b.node("n1", withDir(dir))
		b.wantSeamless(n, n[1], id, "n1", "n2")
	})
}

func TestSpoolNeverArrives(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		n[1].rejectSpool.Store(true)
		b.move(n[0], n[1])
		b.after(20 * time.Minute)
		rest, first := n[1].finish(id, 1), n[0].finish(n[0].List("")[0].ID, 1)
		if rest.Complete || len(rest.Omitted) != 1 || first.ID == id || !strings.Contains(first.Omitted[0], id) || first.Duration < rest.Parts[0].Start {
			b.Errorf("got %+v\nand %+v", first, rest)
		}
	})
}

func TestSuccessorRefuses(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		b.move(n[0], b.node("full", func(c *recording.Config) { c.MinFree = 1 << 60 }))
		b.until(21 * second)
		m := n[0].finish(id, 1)
		b.wantPart(m.Parts[0], []int{600, 1000})
		if m.Complete || len(m.Omitted) != 1 {
			b.Errorf("got %+v", m)
		}
	})
}

func TestSuccessorRejectsInvalidNames(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		for _, m := range []recording.Manifest{{ID: "../" + id[3:], Nodes: []string{"n1"}}, {ID: id}} {
			if n[1].Continue(b.Context(), m) == nil {
				b.Errorf("%+v was accepted", m)
			}
		}
		b.move(n[0], n[1])
		for _, name := range []string{"../0000-000009.mkv", "0000.json", "0001-000001.mkv", ""} {
			if n[1].Take(b.Context(), id, name, strings.NewReader("x")) == nil {
				b.Errorf("%q was accepted", name)
			}
		}
		b.wantErr(n[2].Take(b.Context(), id, "0000-000001.mkv", strings.NewReader("x")), recording.ErrNotFound)
		b.wantSeamless(n, n[1], id, "n1", "n2")
	})
}

func TestKilledDuringHandover(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		n[0].HandOver(b.Context(), room, "n2")
		b.owner.Store("n2")
		b.after(second)
		dir := n[0].snapshot()
		n[0].Close()
		again := b.node("n1", withDir(dir))
		b.wantSeamless([]*node{again}, n[1], id, "n1", "n2")
	})
}

func TestCancelAfterRoomMoved(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		h := n[0].HandOver(b.Context(), room, "n2")
		b.owner.Store("n2")
		b.after(second)
		h.Cancel(b.Context())
		b.wantSeamless(n, n[1], id, "n1", "n2")
	})
}

func TestStoppedRecordingDoesNotComeBack(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		b.must(n[1].Continue(b.Context(), n[0].info(id))) // Abandon is lost
		n[0].finish(id, 1)
		b.after(5 * second)
		b.move(n[0], n[1])
		b.after(second)
		if len(n[1].Running(room)) > 0 {
			b.Error("the stopped recording is running on n2")
		}
	})
}

func TestStopSeriesDuringHandover(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n2 := b.node("n2")
		v, a := b.avSenders(0, 0)
		b.publish("main", "", []*node{n, n2}, v, a)
		id := n.start()
		b.until(13 * second)
		n.HandOver(b.Context(), room, "n2").Commit() // n2's registry lags
		e1, e2 := n.StopSeries(b.Context(), id), n2.StopSeries(b.Context(), id)
		b.owner.Store("n2")
		b.after(5 * second)
		if e1 == nil && e2 == nil && len(n2.Running(room)) > 0 {
			b.Error("StopSeries succeeded on both nodes, but the recording is running")
		}
	}, func(c *recording.Config) { c.Rotate = 10 * second })
}

func TestDeletedRecordingDoesNotComeBack(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		b.move(n[0], n[1])
		b.must(errOf(n[1].Stop(b.Context(), id)))
		b.wantErr(n[1].Delete(b.Context(), id), recording.ErrBusy)
		b.after(5 * second)
		b.must(n[1].Delete(b.Context(), id))
		b.after(time.Minute)
		for _, m := range n[0].List("") {
			b.Errorf("the deleted recording reappeared as %s, %d ms", m.State, m.Duration)
		}
	})
}

func TestFailedTransferStaysPending(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		n[1].rejectSpool.Store(true)
		b.move(n[0], n[1])
		b.after(1600 * ms)
		if n[0].Pending() == 0 {
			b.Error("got no pending recording after one failed transfer, want one")
		}
	})
}

// lossy drops the response to the first Settle.
type lossy struct {
	recording.Successor
	once *atomic.Bool
}

func (l lossy) Settle(ctx context.Context, m recording.Manifest) error {
	if err := l.Successor.Settle(ctx, m); l.once.Swap(true) {
		return err
	}
	return io.ErrUnexpectedEOF
}

func TestSettleResponseLost(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n2 := b.node("n2")
		v, a := b.avSenders(0, 20*second)
		b.publish("main", "", []*node{n, n2}, v, a)
		id := n.start()
		b.until(3400 * ms)
		b.move(n, n2)
		b.wantSeamless([]*node{n, n2}, n2, id, "n1", "n2")
	}, func(c *recording.Config) {
		reach, once := c.Reach, new(atomic.Bool)
		c.Reach = func(s string) recording.Successor { return lossy{reach(s), once} }
	})
}

// A second drain request cancels the context of the first, whose rooms keep moving.
func TestMoveOutlivesItsContext(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		ctx, cancel := context.WithTimeout(b.Context(), 100*ms)
		defer cancel()
		h := n[0].HandOver(ctx, room, "n2")
		b.owner.Store("n2")
		h.Commit()
		b.wantSeamless(n, n[1], id, "n1", "n2")
	})
}

func TestRestoredStartOfAMovedRecordingGetsANewID(t *testing.T) {
	runCluster(t, func(b *fixture, n []*node, id string) {
		older := n[0].snapshot()
		b.move(n[0], n[1])
		b.wantSeamless(n, n[1], id, "n1", "n2")
		var isHolderUp atomic.Bool
		restored := b.node("restored", withDir(older), func(c *recording.Config) {
			c.HeldElsewhere = func(_ context.Context, id string) (bool, error) { return isHolderUp.Load() && n[1].Holds(id), nil }
		})
		b.after(time.Minute)
		isHolderUp.Store(true)
		b.after(2 * time.Minute)
		list := restored.List(room)
		if len(list) != 1 || list[0].ID == id || list[0].Recovers != id || list[0].State != recording.Ready {
			b.Fatalf("got %+v, want one ready recording that recovers %s", list, id)
		}
		b.wantInSync(restored.file(list[0], 0))
	})
}
