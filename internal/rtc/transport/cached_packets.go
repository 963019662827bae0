package transport

import (
	"maps"
	"slices"
	"time"

	"github.com/pion/rtp"
)

// If a supervisor holds the socket, the next process gets every packet that this one has not read. But it
// can use them only from a keyframe on, so this one leaves it the packets since the last.

const (
	// maxCacheGap is how many packets may be missing between those of the two processes. They are
	// requested like lost ones.
	maxCacheGap = 512
	// maxBacklog is the longest downtime after which the waiting packets are used. They arrive all at
	// once, so more would overflow the queues, and shift a recording's sound against its picture.
	maxBacklog = 2 * time.Second
	// idleTimeout limits the wait for queued packets, which are checked every idlePoll.
	idleTimeout = 100 * time.Millisecond
	idlePoll    = time.Millisecond
)

// Cached is what an earlier process has collected from ReadCache. It may be zero.
type Cached struct {
	Packets [][]byte
	Read    time.Time // when the last of them was
}

// CacheUpdate is a change of a track's RTP packets since its last keyframe.
type CacheUpdate struct {
	SSRC     uint32
	Packets  [][]byte
	Replaces bool // the packets of the earlier updates are obsolete
}

// ReadCache returns the changes since the last call. It is not safe for concurrent use.
func (p *Publisher) ReadCache() (updates []CacheUpdate) {
	for _, t := range p.in.currentTracks() {
		if t.ReadCache == nil {
			continue
		}
		if packets, replaces := t.ReadCache(); replaces || len(packets) > 0 {
			updates = append(updates, CacheUpdate{t.SSRC, packets, replaces})
		}
	}
	return updates
}

// AwaitIdle waits until the tracks' readers have all packets. Call it after the socket has closed.
func (p *Publisher) AwaitIdle() {
	for start := time.Now(); !p.isIdle() && time.Since(start) < idleTimeout; {
		time.Sleep(idlePoll)
	}
}

func (p *Publisher) isIdle() bool {
	p.media.mu.Lock()
	isQueuing := p.media.queuing
	p.media.mu.Unlock()
	return !isQueuing && !slices.ContainsFunc(p.in.currentTracks(), func(t *IncomingTrack) bool { return t.unfinished.Load() > 0 })
}

func (in *inbound) currentTracks() []*IncomingTrack {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Collect(maps.Values(in.tracks))
}

// earlierPackets holds the packets that an earlier process has left of one stream.
type earlierPackets struct {
	list   [][]byte
	size   int
	newest uint16
}

// groupBySSRC sorts packets into streams.
func groupBySSRC(list [][]byte) map[uint32]earlierPackets {
	streams := map[uint32]earlierPackets{}
	for _, b := range list {
		var h rtp.Header
		if _, err := h.Unmarshal(b); err == nil {
			s := streams[h.SSRC]
			streams[h.SSRC] = earlierPackets{append(s.list, b), s.size + len(b), h.SequenceNumber}
		}
	}
	return streams
}

// replayEarlier gives a new track the packets that an earlier process has left, if its first packet,
// which has the number first, follows them.
func (in *inbound) replayEarlier(t *IncomingTrack, first uint16) {
	earlier, found := in.earlier[t.SSRC]
	delete(in.earlier, t.SSRC)
	if !found || first-earlier.newest-1 > maxCacheGap {
		return
	}
	t.packets.SetLimitSize(trackBuffer + earlier.size)
	t.packets.SetLimitCount(trackPackets + len(earlier.list))
	now := time.Now()
	for _, b := range earlier.list {
		t.put(b, now)
	}
}
