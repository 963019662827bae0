package relay

import (
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/test/testledger"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// throttledConn limits writes to rate bytes per second.
type throttledConn struct {
	net.Conn
	rate int

	mu   sync.Mutex
	next time.Time
}

func (c *throttledConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if wait := time.Until(c.next); wait > 0 {
		time.Sleep(wait)
	} else {
		c.next = time.Now()
	}
	c.next = c.next.Add(time.Duration(len(b)) * time.Second / time.Duration(c.rate))
	return c.Conn.Write(b)
}

// A link that is too slow for the video still carries all audio, and restarts the video
// at keyframes.
func TestSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b")
		c.at("a").wrap = func(conn net.Conn) net.Conn { return &throttledConn{Conn: conn, rate: 40 << 10} }
		p := publish(t, c.at("a"), "main", "s1")
		p.step(true)
		ready(t, c.pull("b", "a"))
		audio, video := watch(t, c.at("b"), "main", "audio"), watch(t, c.at("b"), "main", "")
		all := watch(t, c.at("a"), "main", "audio")
		stop := p.run(40) // about 100 kB/s
		testwait.Eventually(t, "video is dropped", func() bool { return c.at("a").Stats().Dropped > 500 })
		testwait.Eventually(t, "video restarts", func() bool {
			video.mu.Lock()
			defer video.mu.Unlock()
			return video.binds >= 2
		})
		stop()
		testwait.Eventually(t, "all audio arrives", func() bool { return audio.count() == all.count() })
		audio.wantGapless(t, "audio")
		video.mu.Lock()
		defer video.mu.Unlock()
		if video.binds < 2 || video.duplicates > 0 {
			t.Errorf("the viewer was bound %d times, and got %d packets twice", video.binds, video.duplicates)
		}
	})
}

func TestLateVideoSkipsToKeyframe(t *testing.T) {
	l := &link{relay: New(Config{}), wake: make(chan struct{}, 1)}
	o := &output{link: l, video: true}
	now := time.Now()
	enqueue := func(seq uint64, key bool, after time.Duration) {
		o.enqueue(&packet.Packet{Seq: seq, Key: key, Payload: make([]byte, 1000)}, now.Add(after))
	}
	drain := func() (seqs []uint64) {
		for w, ok := o.next(); ok; w, ok = o.next() {
			if w.cut {
				seqs = append(seqs, 0)
			}
			seqs = append(seqs, w.p.Seq)
		}
		return seqs
	}
	enqueue(1, true, 0)
	enqueue(2, false, lateAfter/2)
	enqueue(3, true, lateAfter/2)
	if got := drain(); !slices.Equal(got, []uint64{1, 2, 3}) {
		t.Errorf("in time: %v", got)
	}
	enqueue(4, false, 0)
	enqueue(5, false, lateAfter+1)
	enqueue(6, true, lateAfter+2)
	if got := drain(); !slices.Equal(got, []uint64{0, 6}) {
		t.Errorf("a keyframe comes late: %v, want a cut and 6", got)
	}
	enqueue(7, false, 0)
	enqueue(8, false, dropAfter+1)
	enqueue(9, false, dropAfter+2)
	enqueue(10, true, dropAfter+3)
	if got := drain(); !slices.Equal(got, []uint64{0, 10}) {
		t.Errorf("after dropAfter: got %v, want a cut and 10", got)
	}
	if n := l.relay.Stats().Dropped; n != 5 {
		t.Errorf("%d counted as dropped, want 5", n)
	}
}

// group returns n video packets, the first of which is a keyframe.
func group(from uint64, n int) (packets []*packet.Packet) {
	for i := range n {
		packets = append(packets, &packet.Packet{Seq: from + uint64(i), Key: i == 0, Payload: make([]byte, 1000)})
	}
	return packets
}

// A video that exceeds the link's capacity does not starve the other videos.
func TestVideosTakeTurns(t *testing.T) {
	l := &link{relay: New(Config{}), wake: make(chan struct{}, 1), complete: true}
	for id := range uint16(3) {
		o := &output{link: l, id: id, video: true}
		l.outputs = append(l.outputs, o)
		o.Bind(nil, packet.Format{}, group(1, 100))
	}
	sent := make(map[uint16]int)
	for n := range 60 {
		buf, batch := l.nextBatch(nil, nil)
		for _, s := range batch {
			sent[s.output.id]++
		}
		for seq := range uint64(20) {
			l.outputs[0].Write(&packet.Packet{Seq: 101 + uint64(n)*20 + seq, Payload: make([]byte, 1000)})
		}
		if len(buf) > 0 { // the Complete message
			if sent[0] < 100 || sent[1] != 100 || sent[2] != 100 {
				t.Errorf("complete after %v packets, want all 100 of each", sent)
			}
			return
		}
	}
	t.Errorf("never complete: %v packets were sent", sent)
}

// The initial backlog is dropped like any other late video.
func TestLateBacklogIsDropped(t *testing.T) {
	for name, c := range map[string]struct {
		key         bool
		after       time.Duration
		want        []uint64 // 0: a cut
		wantRequest bool
	}{
		"in time":            {true, lateAfter / 2, []uint64{2, 3, 4, 5}, false},
		"late":               {false, lateAfter * 2, []uint64{2, 3, 4, 5}, false},
		"a keyframe is late": {true, lateAfter * 2, []uint64{0, 5}, false},
		"too late":           {false, dropAfter * 2, nil, true},
	} {
		l := &link{relay: New(Config{}), wake: make(chan struct{}, 1)}
		o := &output{link: l, video: true}
		o.Bind(nil, packet.Format{}, group(1, 4))
		o.next()
		if requested := o.enqueue(&packet.Packet{Seq: 5, Key: c.key}, time.Now().Add(c.after)); requested != c.wantRequest {
			t.Errorf("%s: got a keyframe request: %v", name, requested)
		}
		var got []uint64
		for w, ok := o.next(); ok; w, ok = o.next() {
			if w.cut {
				got = append(got, 0)
			}
			got = append(got, w.p.Seq)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v was sent, want %v", name, got, c.want)
		}
	}
}

func TestPacketPathDoesNotAllocate(t *testing.T) {
	l := &link{relay: New(Config{}), wake: make(chan struct{}, 1)}
	o := &output{link: l, video: true}
	l.outputs = []*output{o}
	p := &packet.Packet{Seq: 1 << 16, Key: true, Payload: make([]byte, 1100), Arrived: time.Now()}
	buf, batch := make([]byte, 0, 2*batchSize), make([]outgoingPacket, 0, 64)
	f := newFeed(func() {})
	in := make([]byte, 8192)
	step := func() {
		for range 10 {
			o.Write(p)
		}
		buf, batch = l.nextBatch(buf[:0], batch[:0])
		for i := range batch {
			buf = appendPacket(buf[:0], 1, batch[i].p, false, p.Arrived)
			got, ok := parsePacket(buf[frameHeaderSize:])
			if !ok {
				t.Fatal("not a packet")
			}
			f.push(got.rtp, sfuNumber(got))
			if _, _, err := f.ReadNumbered(in); err != nil {
				t.Fatal(err)
			}
		}
	}
	step()
	if n := testing.AllocsPerRun(200, step); n > 0 {
		t.Errorf("%v allocations for ten packets", n)
	}
}

func TestQueueGivesWayWhenMemoryIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 1<<30)
		l := &link{relay: New(Config{}), wake: make(chan struct{}, 1), account: ledger.OpenRoom("demo", memory.Queues)}
		o := &output{link: l, video: true}
		o.enqueue(&packet.Packet{Seq: 1, Key: true, Payload: make([]byte, 1<<20)}, time.Now())
		time.Sleep(2 * memory.MinLag)
		if o.enqueue(&packet.Packet{Seq: 2}, time.Now()) || l.account.Size() < 1<<20 {
			t.Errorf("got %d bytes charged, want the whole queue of 1 MiB", l.account.Size())
		}
		testledger.MakeShort(t, ledger, "demo")
		synctest.Wait()
		if !o.enqueue(&packet.Packet{Seq: 3}, time.Now()) || l.account.Size() >= 1<<20 {
			t.Errorf("got %d bytes charged, want a skip to the next keyframe", l.account.Size())
		}
	})
}
