package session

import (
	"encoding/binary"
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"
)

// traceAge is how long a mark is remembered, in seconds: from before a client
// offers, when it looks for relays, until it is missed.
const traceAge = 10

// Traces tell of datagrams that were thrown away because they are nobody's: the sender's ufrag of a check, the SSRC of a packet. A session that
// hears nothing looks whether they are its own. Anybody can leave marks, so they
// may name a cause and nothing else, and those of a flood replace older ones.
type Traces struct {
	seed maphash.Seed
	// Of the hash of a mark the low bits say where, the high ones are kept beside the
	// second in which it was left.
	slots [1 << 10]atomic.Uint64
}

func NewTraces() *Traces { return &Traces{seed: maphash.MakeSeed()} }

// Add leaves a mark.
func (m *Traces) Add(key []byte, now time.Time) {
	h := maphash.Bytes(m.seed, key)
	m.slots[h%uint64(len(m.slots))].Store(h>>32<<32 | uint64(uint32(now.Unix())))
}

// Has tells whether a mark was left lately.
func (m *Traces) Has(key []byte, now time.Time) bool {
	h := maphash.Bytes(m.seed, key)
	slot := m.slots[h%uint64(len(m.slots))].Load()
	return slot>>32 == h>>32 && uint32(now.Unix())-uint32(slot) <= traceAge
}

// addPacket notes the SSRC of an RTP packet.
func (m *Traces) addPacket(b []byte, now time.Time) {
	if len(b) >= 12 && isRTP(b) && !IsRTCP(b) {
		m.Add(b[8:12], now)
	}
}

// HasSSRC tells whether packets of an SSRC were seen.
func (m *Traces) HasSSRC(ssrc uint32, now time.Time) bool {
	return m.Has(binary.BigEndian.AppendUint32(nil, ssrc), now)
}

// RelayRefused takes note of a client that a TURN server has refused: by the public id
// of the session that its credentials are for, and by its address where they may be
// for nobody yet. Loopback is that of too many.
func (t *Table) RelayRefused(session string, from netip.Addr) {
	now := time.Now()
	t.mux.Traces.Add([]byte(relayPrefix+session), now)
	if from.IsValid() && !from.IsLoopback() {
		t.mux.Traces.Add([]byte(relayPrefix+from.String()), now)
	}
}

// relayPrefix tells the marks of RelayRefused from others.
const relayPrefix = "relay "

// relayRefused tells whether the session's peer was refused by a relay lately.
func (s *Session) relayRefused(now time.Time) bool {
	m := s.t.mux.Traces
	return m.Has([]byte(relayPrefix+s.publicID), now) ||
		s.from.IsValid() && m.Has([]byte(relayPrefix+s.from.String()), now)
}
