package mux

import (
	"encoding/binary"
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"
)

// traceAge is how long a trace is kept, in seconds. It covers the time from a client's
// TURN allocation, which precedes its offer, until its session is diagnosed.
const traceAge = 10

// Traces remembers recent traffic that matched no session: the sender's ufrag of a
// check, the SSRC of an RTP packet, or a client that the TURN server refused. A session
// that receives nothing looks for its own values here. Traces are not authenticated, so
// they may only select a cause. A flood overwrites older entries.
type Traces struct {
	seed maphash.Seed
	// The low bits of a key's hash select the slot. The slot holds the high 32 bits of
	// the hash and the Unix time of the entry. An entry that another key displaces moves to
	// the adjacent slot, so that a single collision loses nothing.
	slots [1 << 10]atomic.Uint64
}

// NewTraces returns an empty set of traces.
func NewTraces() *Traces { return &Traces{seed: maphash.MakeSeed()} }

// Add records key.
func (t *Traces) Add(key []byte, now time.Time) {
	h := maphash.Bytes(t.seed, key)
	i := h % uint64(len(t.slots))
	if old := t.slots[i].Swap(h>>32<<32 | uint64(uint32(now.Unix()))); old>>32 != h>>32 && isTraceRecent(old, now) {
		t.slots[i^1].Store(old)
	}
}

// Has reports whether key was recorded within the last traceAge seconds.
func (t *Traces) Has(key []byte, now time.Time) bool {
	h := maphash.Bytes(t.seed, key)
	i := h % uint64(len(t.slots))
	matches := func(slot uint64) bool { return slot>>32 == h>>32 && isTraceRecent(slot, now) }
	return matches(t.slots[i].Load()) || matches(t.slots[i^1].Load())
}

func isTraceRecent(slot uint64, now time.Time) bool {
	return uint32(now.Unix())-uint32(slot) <= traceAge
}

// addPacket records the SSRC of b if it is an RTP packet.
func (t *Traces) addPacket(b []byte, now time.Time) {
	if len(b) >= 12 && isRTP(b) && !IsRTCP(b) {
		t.Add(b[8:12], now)
	}
}

// HasSSRC reports whether an RTP packet with this SSRC was recorded recently.
func (t *Traces) HasSSRC(ssrc uint32, now time.Time) bool {
	return t.Has(binary.BigEndian.AppendUint32(nil, ssrc), now)
}

// AddRelayRefusal records that a TURN server has refused a client, under the public ID of
// its session and, unless it is loopback, under its address.
func (t *Traces) AddRelayRefusal(session string, from netip.Addr) {
	now := time.Now()
	t.Add([]byte(relayPrefix+session), now)
	if from.IsValid() && !from.IsLoopback() {
		t.Add([]byte(relayPrefix+from.String()), now)
	}
}

// relayPrefix distinguishes the keys of TURN refusals from other keys.
const relayPrefix = "relay "

// HasRelayRefusal reports whether a TURN server recently refused the session or the address.
func (t *Traces) HasRelayRefusal(session string, from netip.Addr, now time.Time) bool {
	return t.Has([]byte(relayPrefix+session), now) || from.IsValid() && t.Has([]byte(relayPrefix+from.String()), now)
}
