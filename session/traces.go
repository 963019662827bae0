package session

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
	// the hash and the Unix time of the entry.
	slots [1 << 10]atomic.Uint64
}

// NewTraces returns an empty set of traces.
func NewTraces() *Traces { return &Traces{seed: maphash.MakeSeed()} }

// Add records key.
func (m *Traces) Add(key []byte, now time.Time) {
	h := maphash.Bytes(m.seed, key)
	m.slots[h%uint64(len(m.slots))].Store(h>>32<<32 | uint64(uint32(now.Unix())))
}

// Has reports whether key was recorded within the last traceAge seconds.
func (m *Traces) Has(key []byte, now time.Time) bool {
	h := maphash.Bytes(m.seed, key)
	slot := m.slots[h%uint64(len(m.slots))].Load()
	return slot>>32 == h>>32 && uint32(now.Unix())-uint32(slot) <= traceAge
}

// addPacket records the SSRC of b if it is an RTP packet.
func (m *Traces) addPacket(b []byte, now time.Time) {
	if len(b) >= 12 && isRTP(b) && !IsRTCP(b) {
		m.Add(b[8:12], now)
	}
}

// HasSSRC reports whether an RTP packet with this SSRC was recorded recently.
func (m *Traces) HasSSRC(ssrc uint32, now time.Time) bool {
	return m.Has(binary.BigEndian.AppendUint32(nil, ssrc), now)
}

// RelayRefused records that a TURN server has refused a client. The client is
// identified by the public ID of the session that its credentials name, and by its
// address, since the credentials may predate the session. Loopback addresses are
// ignored because many clients share them.
func (t *Table) RelayRefused(session string, from netip.Addr) {
	now := time.Now()
	t.mux.Traces.Add([]byte(relayPrefix+session), now)
	if from.IsValid() && !from.IsLoopback() {
		t.mux.Traces.Add([]byte(relayPrefix+from.String()), now)
	}
}

// relayPrefix distinguishes the keys of TURN refusals from other keys.
const relayPrefix = "relay "

// relayRefused reports whether a TURN server recently refused the session's peer.
func (s *Session) relayRefused(now time.Time) bool {
	m := s.t.mux.Traces
	return m.Has([]byte(relayPrefix+s.publicID), now) ||
		s.from.IsValid() && m.Has([]byte(relayPrefix+s.from.String()), now)
}
