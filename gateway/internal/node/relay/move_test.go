package relay

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A publisher moves to a node that so far relayed its publication. The old video
// continues until the new one has a keyframe.
func TestPublisherMoves(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	old := publish(t, c.at("a"), "main", "s1")
	old.step(true)
	ready(t, c.pull("b", "a"))
	back := c.pull("a", "b")
	ready(t, back)
	newer := publish(t, c.at("b"), "main", "s2")
	newer.tracks[0].write(datagram(1, 1, true, []byte("sound")))
	newer.step(false)
	old.step(false)
	if got := session(c.at("b")); got != "s1" {
		t.Errorf("got session %q before the new one has a keyframe, want s1", got)
	}
	newer.step(true)
	newer.step(false)
	testwait.Eventually(t, "the newer session is live", func() bool { return session(c.at("b")) == "s2" })
	// The publication that a could not accept earlier arrives with its cached keyframe.
	old.stop()
	testwait.Eventually(t, "the newer session reaches a", func() bool { return session(c.at("a")) == "s2" })
	w := watch(t, c.at("a"), "main", "")
	testwait.Eventually(t, "the video arrives from its keyframe", func() bool { return w.count() >= 6 })
}

// gatedConn stops reading while its gate is full.
type gatedConn struct {
	net.Conn
	gate chan struct{}
}

func (c gatedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.gate <- struct{}{}
	<-c.gate
	return n, err
}

// The old publisher leaves before its node has paused the new one's tracks, whose packets it
// has discarded so far.
func TestPublisherMovesBeforeTracksArePaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gate := newPipeCluster(t, "a", "b"), make(chan struct{}, 1)
		c.at("b").wrap = func(conn net.Conn) net.Conn { return gatedConn{conn, gate} }
		old := publish(t, c.at("a"), "main", "s1")
		old.step(true)
		ready(t, c.pull("b", "a"))
		ready(t, c.pull("a", "b"))
		gate <- struct{}{}
		time.Sleep(2 * heartbeatInterval) // a's writer is now stuck in its second heartbeat
		old.step(false)
		newer := publish(t, c.at("b"), "main", "s2")
		newer.step(true)
		newer.step(false)
		synctest.Wait()
		old.stop()
		synctest.Wait()
		<-gate
		w := watch(t, c.at("a"), "main", "")
		testwait.Eventually(t, "the video arrives from its keyframe", func() bool { return w.count() == 6 })
	})
}

func TestEagerReceivesAllLayers(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	p := publish(t, c.at("a"), "main", "s1", "low", "mid", "high")
	p.step(true)
	p.step(false)
	pull := c.pull("b", "a")
	pull.Eager(true)
	ready(t, pull)
	for _, rid := range []string{"low", "mid", "high"} {
		w := watch(t, c.at("b"), "main", rid)
		testwait.Eventually(t, "the layer arrives", func() bool { return w.count() == 6 })
	}
}

// A room moves from a to b and on to c, while its publishers stay on a and b. Node b
// then pulls from both a and c, because each offers a publication that the other does
// not.
func TestRoomMovesTwice(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c")
	first, second := publish(t, c.at("a"), "one", "s1"), publish(t, c.at("b"), "two", "s2")
	first.step(true)
	second.step(true)
	at := func(name string) (list []string) {
		info, err := c.at(name).rooms.Info("room")
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range info.Publications {
			list = append(list, p.Session)
		}
		return list
	}
	old := c.pull("b", "a")
	ready(t, old)
	ready(t, c.pull("a", "b"))
	ready(t, c.pull("c", "b"))
	old.From("c")
	ready(t, old)
	third := publish(t, c.at("c"), "three", "s3")
	third.step(true)
	for i, name := range []string{"a", "b", "c"} {
		testwait.Eventually(t, "every node has all publications", func() bool { return len(at(name)) == 3 })
		w := watch(t, c.at(name), "one", "")
		first.step(false)
		testwait.Eventually(t, "more video arrives", func() bool { return w.count() == 3*(i+2) }) // earlier frames may still be in transit
	}
	if s := old.State().Sources; len(s) != 2 {
		t.Errorf("b has %d sources, want a and c", len(s))
	}
	first.stop()
	testwait.Eventually(t, "one source is left", func() bool { return len(old.State().Sources) == 1 })
}

// After two moves, each former owner asks the present one to pull its publishers. Neither has those of the other.
func TestOwnerKeepsEveryNodeWithPublishers(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c")
	first, second := publish(t, c.at("a"), "one", "s1"), publish(t, c.at("b"), "two", "s2")
	first.step(true)
	second.step(true)
	owner := c.pull("c", "b")
	owner.Continuous(true)
	ready(t, owner)
	owner.From("a")
	ready(t, owner)
	watch(t, c.at("c"), "one", "")
	w := watch(t, c.at("c"), "two", "")
	second.step(false)
	testwait.Eventually(t, "the video of the earlier source goes on", func() bool { return w.count() == 6 })
	second.stop()
	testwait.Eventually(t, "one source is left", func() bool { return len(owner.State().Sources) == 1 })
}
