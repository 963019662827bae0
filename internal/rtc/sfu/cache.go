package sfu

import (
	"slices"
	"sort"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Limits of the keyframe cache. A GOP that exceeds them is discarded, because a
// truncated GOP is worse than none. A new viewer then waits for a requested keyframe.
const (
	maxCacheAge     = 12 * time.Second
	maxCacheBytes   = 16 << 20
	maxCachePackets = 16 << 10
)

// keyframeCache holds the packets since the last keyframe in sequence number order. It
// is guarded by the track's lock.
type keyframeCache struct {
	packets []*packet.Packet
	bytes   int
	shared  bool // packets has been shared, so its elements must not be modified
}

// start restarts the cache with p, the first packet of a keyframe.
func (c *keyframeCache) start(p *packet.Packet) {
	c.reset()
	c.append(p)
}

// add inserts p in sequence number order. It ignores packets that precede the keyframe.
func (c *keyframeCache) add(p *packet.Packet) {
	n := len(c.packets)
	switch {
	case n == 0 || p.Seq <= c.packets[0].Seq:
		return
	case p.Seq > c.packets[n-1].Seq:
		c.append(p)
	default: // late
		at := sort.Search(n, func(i int) bool { return c.packets[i].Seq >= p.Seq })
		if c.shared {
			c.packets, c.shared = slices.Clone(c.packets), false
		}
		c.packets = slices.Insert(c.packets, at, p)
		c.bytes += len(p.Payload)
	}
	if len(c.packets) > maxCachePackets || c.bytes > maxCacheBytes || p.Arrived.Sub(c.packets[0].Arrived) > maxCacheAge {
		c.reset()
	}
}

// append adds p at the end. This is safe for a shared slice, because readers never look
// past its length.
func (c *keyframeCache) append(p *packet.Packet) {
	c.packets = append(c.packets, p)
	c.bytes += len(p.Payload)
}

func (c *keyframeCache) reset() {
	if c.shared {
		c.packets, c.shared = nil, false
	}
	clear(c.packets)
	c.packets, c.bytes = c.packets[:0], 0
}

// share returns the cached packets without copying them for each new viewer. The cache
// never modifies the result, and clips it so that an append by the caller reallocates.
func (c *keyframeCache) share() []*packet.Packet {
	if len(c.packets) == 0 {
		return nil
	}
	c.shared = true
	return slices.Clip(c.packets)
}

// size returns the bytes of the cached packets with their overhead.
func (c *keyframeCache) size() int { return c.bytes + len(c.packets)*storedOverhead }

// keyframe returns the first cached packet, or nil.
func (c *keyframeCache) keyframe() *packet.Packet {
	if len(c.packets) == 0 {
		return nil
	}
	return c.packets[0]
}

// age returns the time since the cached keyframe arrived, or 0 if the cache is empty.
func (c *keyframeCache) age(now time.Time) time.Duration {
	if len(c.packets) == 0 {
		return 0
	}
	return now.Sub(c.packets[0].Arrived)
}
