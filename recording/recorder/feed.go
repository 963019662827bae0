package recorder

import (
	"sync"

	"github.com/sluicemedia/sluice/egress"
	"github.com/sluicemedia/sluice/sfu"
)

// Limits on a feed's queue, which is larger than a keyframe cache. Packets beyond them
// are dropped and appear as network loss.
const (
	maxFeedBytes = 24 << 20
	maxFeedItems = 64 << 10
)

// feed queues the packets of a track. The track calls it with its lock held, so it does
// no other work.
type feed struct {
	mu      sync.Mutex // guards the fields below
	waiting []feedItem
	size    int
}

// feedItem is a packet or, if packet is nil, a discontinuity in the stream.
type feedItem struct {
	packet *egress.Packet
	muted  bool // the discontinuity is a mute
}

var _ sfu.Output = (*feed)(nil)

// Bind implements sfu.Output.
func (f *feed) Bind(_ egress.Source, _ egress.Format, backlog []*egress.Packet) {
	f.enqueue(feedItem{})
	for _, p := range backlog {
		f.Write(p)
	}
}

// Join implements sfu.Output.
func (f *feed) Join(src egress.Source, format egress.Format, packets []*egress.Packet) {
	f.Bind(src, format, packets)
}

// Write implements sfu.Output.
func (f *feed) Write(p *egress.Packet) { f.enqueue(feedItem{packet: p}) }

// Hold implements sfu.Output.
func (f *feed) Hold() { f.enqueue(feedItem{muted: true}) }

// Unbind implements sfu.Output. It is only called at the recorder's request.
func (*feed) Unbind(egress.Source) {}

func (f *feed) enqueue(e feedItem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.size > maxFeedBytes || len(f.waiting) >= maxFeedItems {
		return
	}
	f.waiting = append(f.waiting, e)
	if e.packet != nil {
		f.size += len(e.packet.Payload)
	}
}

// take returns the queued items and reuses spare as the new queue.
func (f *feed) take(spare []feedItem) (items []feedItem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	items, f.waiting, f.size = f.waiting, spare[:0], 0
	return items
}
