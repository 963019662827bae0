package mux

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"testing"

	"github.com/pion/stun/v4"
)

// FuzzCheck adds arbitrary attributes before and after MESSAGE-INTEGRITY. Each check
// must get either no response, or an authenticated, well-formed response with its
// transaction ID.
func FuzzCheck(f *testing.F) {
	f.Add([]byte("\x00\x24\x04\x6e\x00\x1e\xff\x00\x25\x00"), []byte("\x80\x22\x01a"), uint16(0), true)
	f.Add([]byte("\x7f\xff\x00\x80\x29\x08tiebreak"), []byte(nil), uint16(0), true)
	f.Add([]byte(nil), []byte("\x00\x25\x00\x00\x08\x14aaaaaaaaaaaaaaaaaaaa"), uint16(3), false)
	g := NewGeneration(Credentials{"local123", "0123456789abcdef01234567"}, Credentials{"remote12", "x"})
	from := netip.MustParseAddrPort("[2001:db8::1]:1000")
	f.Fuzz(func(t *testing.T, before, after []byte, corruptAt uint16, fingerprint bool) {
		m := stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername("local123:remote12"))
		addAttributes(m, before)
		if pionKey(g).AddTo(m) != nil {
			return // the message already has a FINGERPRINT
		}
		protected := len(m.Raw)
		addAttributes(m, after)
		if fingerprint {
			if err := stun.Fingerprint.AddTo(m); err != nil {
				return // the message already has one
			}
		}
		if len(m.Raw) > MaxDatagram {
			return
		}
		corrupted := corruptAt != 0 && int(corruptAt) < protected
		if corrupted {
			m.Raw[corruptAt] ^= 0x01
		}
		var r Responder
		if r.Decode(m.Raw) != nil || string(r.Local) != g.Local.UFrag {
			return
		}
		v, reply := r.Verify(g, from)
		compareWithPion(t, g, from, m.Raw)
		if corrupted && (v == CheckAccepted || v == CheckNominated) {
			t.Errorf("a check with byte %d corrupted was accepted", corruptAt)
		}
		if len(reply) == 0 {
			if v != CheckIntegrity {
				t.Errorf("got result %d without a response", v)
			}
			return
		}
		answer := &stun.Message{Raw: bytes.Clone(reply)}
		if err := answer.Decode(); err != nil {
			t.Fatalf("the response does not parse: %v", err)
		}
		if !bytes.Equal(answer.TransactionID[:], m.Raw[8:20]) || stun.Fingerprint.Check(answer) != nil {
			t.Errorf("request %x: got response %x with a wrong transaction ID or fingerprint", m.Raw, reply)
		}
		if v != CheckMalformed && pionKey(g).Check(answer) != nil {
			t.Errorf("got result %d with an unauthenticated response", v)
		}
		if len(reply) > 2*len(m.Raw)+80 {
			t.Errorf("a request of %d bytes got a response of %d, which amplifies too much", len(m.Raw), len(reply))
		}
	})
}

// addAttributes adds the attributes encoded in b, each as a two-byte type, a one-byte
// length and a value.
func addAttributes(m *stun.Message, b []byte) {
	for len(b) >= 3 {
		n := min(int(b[2]), len(b)-3)
		m.Add(stun.AttrType(binary.BigEndian.Uint16(b)), b[3:3+n])
		b = b[3+n:]
	}
}
