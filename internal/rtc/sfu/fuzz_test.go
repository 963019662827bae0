package sfu

import (
	"encoding/binary"
	"testing"
)

// FuzzNumbering checks that unwrapping and mapping never give two packets the same
// sequence number, for any arrival order and insertions.
func FuzzNumbering(f *testing.F) {
	f.Add([]byte("\xff\xfe\x00\xff\xff\x00\x00\x00\x01\x00\x01\x00\xff\xff\x00\x40\x00\x00\x40\x01\x00"), uint16(256))
	f.Add([]byte("\x00\x05\x01\x75\x30\x00\x75\x31\x01\x00\x06\x00"), uint16(3000))
	f.Fuzz(func(t *testing.T, b []byte, maxMisorder uint16) {
		s := seqUnwrapper{maxMisorder: maxMisorder % (1 << 14)}
		var r seqMapper
		given := map[uint64]uint64{} // outgoing by extended number
		taken := map[uint64]bool{}   // outgoing numbers
		take := func(n uint64) {
			if taken[n] {
				t.Fatalf("the number %d was assigned twice", n)
			}
			taken[n] = true
		}
		for ; len(b) >= 3; b = b[3:] {
			wire := binary.BigEndian.Uint16(b)
			n, result := s.unwrap(wire)
			if result == restarted {
				if uint16(n) != wire-1 {
					t.Fatalf("restart confirmed by %d: got first number %d", wire, uint16(n))
				}
				n, result = s.unwrap(wire)
			}
			if result == suspended {
				continue
			}
			if result != accepted || uint16(n) != wire || n < 1<<16 {
				t.Fatalf("%d became %d, %d", wire, n, result)
			}
			if out, known := given[n]; known {
				// Old steps may have been dropped, but such packets have long left the
				// ring.
				if got := r.translate(n); len(r.steps) < maxSteps && got != out {
					t.Fatalf("%d was %d and is %d", n, out, got)
				}
				continue
			}
			if newest := n == s.highest; newest && b[2]&1 != 0 {
				r.insert(n)
				take(r.translate(n) - 1)
			}
			if out := r.translate(n); len(r.steps) < maxSteps {
				take(out)
				given[n] = out
			}
		}
	})
}
