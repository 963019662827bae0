package mux

import (
	"hash/maphash"
	"strconv"
	"testing"
	"time"
)

func TestTraces(t *testing.T) {
	s, now := NewTraces(), time.Unix(1_000, 0)
	if s.Has([]byte("ufrag"), now) || s.HasSSRC(7, now) {
		t.Error("got a trace in an empty set")
	}
	s.Add([]byte("ufrag"), now)
	packet := []byte{0x80, 96, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7}
	s.addPacket(packet, now)
	s.addPacket(packet[:11], now)                                     // too short
	s.addPacket([]byte{0x80, 200, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9}, now) // RTCP
	for _, tt := range []struct {
		after time.Duration
		want  bool
	}{{0, true}, {traceAge * time.Second, true}, {(traceAge + 1) * time.Second, false}} {
		at := now.Add(tt.after)
		if s.Has([]byte("ufrag"), at) != tt.want || s.HasSSRC(7, at) != tt.want {
			t.Errorf("after %v: got the wrong result for a recorded key, want %t", tt.after, tt.want)
		}
		if s.Has([]byte("other"), at) || s.HasSSRC(9, at) || s.HasSSRC(0, at) {
			t.Errorf("after %v: got a trace that was never recorded", tt.after)
		}
	}
}

// A flood does not allocate, and later keys are still recorded.
func TestTracesDuringFlood(t *testing.T) {
	s, now := NewTraces(), time.Unix(1_000, 0)
	packet := make([]byte, 12)
	packet[0] = 0x80
	if n := testing.AllocsPerRun(10_000, func() {
		packet[8]++
		packet[9] += packet[8]
		s.addPacket(packet, now)
	}); n != 0 {
		t.Errorf("got %v allocations per packet, want 0", n)
	}
	s.Add([]byte("ufrag"), now)
	if !s.Has([]byte("ufrag"), now) {
		t.Error("a key added after a flood was not recorded")
	}
}

// Two keys that select the same slot are both kept, however often one of them is repeated.
func TestTracesWithCollision(t *testing.T) {
	s, now := NewTraces(), time.Unix(1_000, 0)
	slot := func(key []byte) uint64 { return maphash.Bytes(s.seed, key) % uint64(len(s.slots)) }
	first, second := []byte("ufrag"), []byte("0")
	for i := int64(1); slot(second) != slot(first); i++ {
		second = strconv.AppendInt(second[:0], i, 10)
	}
	for _, key := range [][]byte{first, second, second} {
		s.Add(key, now)
	}
	if !s.Has(first, now) || !s.Has(second, now) {
		t.Errorf("got %v and %v, want both keys", s.Has(first, now), s.Has(second, now))
	}
}
