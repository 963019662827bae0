package relay

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// feedCapacity is how many packets may wait for a track to read them. The track reads
// at once, except while it writes a packet to thousands of viewers.
const feedCapacity = 64

// feed is the source of a relayed track. Several connections may push the same packets;
// the track drops duplicates.
type feed struct {
	notify   func()      // wakes the Pull's goroutine
	keyframe atomic.Bool // set while a keyframe is needed
	resuming atomic.Bool // set from Pull.request until the track has caught up

	mu        sync.Mutex // guards the fields below
	changed   *sync.Cond
	ring      [feedCapacity]numberedPacket
	head, n   int
	idle      bool   // the track has read everything and is waiting
	ended     bool   // no more packets will be pushed
	onDrained func() // if not nil, called after the last packet was read
	closed    bool   // the track is gone
	newest    uint64
}

type numberedPacket struct {
	b  []byte // reused between packets
	at sfu.Number
}

var _ sfu.Numbered = (*feed)(nil)

func newFeed(notify func()) *feed {
	f := &feed{notify: notify}
	f.changed = sync.NewCond(&f.mu)
	return f
}

// push queues a packet for the track. It blocks while the queue is full.
func (f *feed) push(b []byte, at sfu.Number) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.n == feedCapacity && !f.closed && !f.ended {
		f.changed.Wait()
	}
	if f.closed || f.ended {
		return
	}
	slot := &f.ring[(f.head+f.n)%feedCapacity]
	slot.b, slot.at = append(slot.b[:0], b...), at
	f.n++
	f.newest = max(f.newest, at.Seq)
	f.changed.Broadcast()
}

// ReadNumbered implements sfu.Numbered.
func (f *feed) ReadNumbered(b []byte) (n int, at sfu.Number, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.n == 0 && !f.closed && !f.ended {
		f.idle = true
		f.changed.Broadcast()
		f.changed.Wait()
	}
	f.idle = false
	if f.closed || f.n == 0 {
		f.idle = true
		f.changed.Broadcast()
		if onDrained := f.onDrained; onDrained != nil && !f.closed {
			f.onDrained = nil
			f.mu.Unlock()
			onDrained()
			f.mu.Lock()
		}
		return 0, at, io.EOF
	}
	slot := &f.ring[f.head]
	n, at = copy(b, slot.b), slot.at
	f.head = (f.head + 1) % feedCapacity
	f.n--
	f.changed.Broadcast()
	return n, at, nil
}

// flush waits until the track has forwarded everything that was pushed.
func (f *feed) flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for !f.closed && !f.ended && (f.n > 0 || !f.idle) {
		f.changed.Wait()
	}
}

// last returns the highest sequence number pushed.
func (f *feed) last() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.newest
}

// end ends the track once it has read the queued packets. onDrained is then called on
// the track's goroutine, unless the feed is closed first.
func (f *feed) end(onDrained func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended, f.onDrained = true, onDrained
	f.changed.Broadcast()
}

// close ends the track at once.
func (f *feed) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.changed.Broadcast()
}

// Read implements sfu.Source.
func (f *feed) Read(b []byte) (n int, err error) {
	n, _, err = f.ReadNumbered(b)
	return n, err
}

// WriteRTCP implements sfu.Source. The only feedback of a relayed track is a keyframe
// request.
func (f *feed) WriteRTCP([]rtcp.Packet) error {
	f.keyframe.Store(true)
	f.notify()
	return nil
}
