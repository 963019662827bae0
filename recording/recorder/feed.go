package recorder

import (
	"slices"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Limits on a feed's queue, which is larger than a keyframe cache. What exceeds them
// is dropped and recorded as a loss.
const (
	maxFeedBytes = 24 << 20
	maxFeedItems = 64 << 10
	minFeedBytes = 8 << 20 // whatever the allowance
)

// packetOverhead is the memory that a packet uses besides its payload.
const packetOverhead = 256

// feed queues the packets of a track. The track calls it with its lock held, so it does
// no other work.
type feed struct {
	account *memory.Account

	mu         sync.Mutex // guards the fields below
	waiting    []feedItem
	size       int
	overflowed bool // everything after waiting was dropped
}

// feedItem is a packet or, if packet is nil, a discontinuity in the stream.
type feedItem struct {
	packet *packet.Packet
	muted  bool // the discontinuity is a mute
}

var _ sfu.Output = (*feed)(nil)

// Bind implements sfu.Output.
func (f *feed) Bind(_ packet.Source, _ packet.Format, backlog []*packet.Packet) {
	f.enqueue(feedItem{})
	for _, p := range backlog {
		f.Write(p)
	}
}

// Join implements sfu.Output.
func (f *feed) Join(src packet.Source, format packet.Format, packets []*packet.Packet) {
	f.Bind(src, format, packets)
}

// Write implements sfu.Output.
func (f *feed) Write(p *packet.Packet) { f.enqueue(feedItem{packet: p}) }

// Hold implements sfu.Output.
func (f *feed) Hold() { f.enqueue(feedItem{muted: true}) }

// Unbind implements sfu.Output. It is only called at the recorder's request.
func (*feed) Unbind(packet.Source) {}

func (f *feed) enqueue(e feedItem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	limit := min(maxFeedBytes, max(f.account.Allowance(), minFeedBytes))
	if f.overflowed || int64(f.size) > limit || len(f.waiting) >= maxFeedItems {
		f.overflowed = true
		return
	}
	f.waiting = append(f.waiting, e)
	if e.packet != nil {
		f.size += len(e.packet.Payload)
		f.account.SetRounded(f.size + len(f.waiting)*packetOverhead)
	}
}

// hasPacket reports whether a queued packet matches.
func (f *feed) hasPacket(match func(*packet.Packet) bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.waiting, func(e feedItem) bool { return e.packet != nil && match(e.packet) })
}

// take returns the queued items and whether later ones were dropped. It reuses spare as the new queue.
func (f *feed) take(spare []feedItem) (items []feedItem, overflowed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	items, f.waiting, f.size = f.waiting, spare[:0], 0
	overflowed, f.overflowed = f.overflowed, false
	f.account.SetRounded(0)
	return items, overflowed
}
