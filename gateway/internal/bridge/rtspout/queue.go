package rtspout

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// maxLag is how far a client may fall behind before it skips to the next keyframe.
	maxLag = 2 * time.Second
	// maxQueueSize exceeds the SFU's keyframe cache. All viewers share the payloads.
	maxQueueSize = 24 << 20
	// packetOverhead is the memory of a queued packet besides its payload.
	packetOverhead = 256
	// entrySize is the size of a queuedPacket.
	entrySize = 40
	// maxFrameWait is how long packets wait for a marker bit while more arrive.
	maxFrameWait = 10 * time.Millisecond
)

// queuedPacket is a shared packet with a viewer's header fields.
type queuedPacket struct {
	packet    *packet.Packet
	since     time.Time
	timestamp uint32
	sequence  uint16
}

func (p queuedPacket) size() int { return len(p.packet.Payload) + packetOverhead }

// queue holds the packets that a client has not received yet.
type queue struct {
	packets    []queuedPacket // those before head have been sent
	head, size int
	overflowed bool // packets are dropped until a keyframe
	account    *memory.Account
}

// push adds a packet, unless a keyframe must come first. It reports whether the client needs one.
func (q *queue) push(p queuedPacket, key bool) (needsKey bool) {
	if lag := q.lag(p.since); q.size > maxQueueSize || key && lag > maxLag || q.account.MustDrop(q.size, lag) {
		*q = queue{overflowed: true, account: q.account}
	}
	q.overflowed = q.overflowed && !key
	if !q.overflowed {
		q.packets, q.size = append(q.packets, p), q.size+p.size()
	}
	return q.overflowed || q.lag(p.since) > maxLag
}

// charge updates the account. shared says that the track still pays for the payloads.
func (q *queue) charge(shared bool) {
	size := cap(q.packets) * entrySize
	if !shared {
		size += q.size
	}
	q.account.SetRounded(size)
}

// pop removes the first packet, which must exist.
func (q *queue) pop() queuedPacket {
	p := q.packets[q.head]
	q.packets[q.head] = queuedPacket{}
	q.size -= p.size()
	q.head++
	if 2*q.head >= len(q.packets) {
		q.packets, q.head = slices.Delete(q.packets, 0, q.head), 0
	}
	return p
}

func (q *queue) lag(now time.Time) time.Duration {
	if q.size == 0 {
		return 0
	}
	return now.Sub(q.packets[q.head].since)
}

func (q *queue) isDue(now time.Time) bool { return q.lag(now) >= maxFrameWait }
