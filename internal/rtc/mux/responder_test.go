package mux

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// pionResponder is a reference implementation of Responder built on pion/stun. The
// tests compare their responses byte for byte.
type pionResponder struct {
	request, response stun.Message
	// The two ufrags in the USERNAME of the last decoded request.
	local, remote []byte
}

// decode corresponds to Responder.Decode.
func (r *pionResponder) decode(b []byte) error {
	r.request.Raw = append(r.request.Raw[:0], b...)
	if err := r.request.Decode(); err != nil {
		return err
	}
	if r.request.Type != stun.BindingRequest || len(b) != 20+int(r.request.Length) {
		return errNotBinding
	}
	user, err := r.request.Get(stun.AttrUsername)
	if err != nil {
		return err
	}
	var ok bool
	r.local, r.remote, ok = bytes.Cut(user, []byte(":"))
	if !ok {
		return errNoUsername
	}
	return nil
}

// verify corresponds to Responder.Verify.
func (r *pionResponder) verify(g *Generation, from netip.AddrPort) (CheckResult, []byte) {
	// Attributes after MESSAGE-INTEGRITY, other than FINGERPRINT, are ignored (RFC 8489
	// section 14.5).
	covered := r.request.Attributes
	protected := false
	for i, a := range covered {
		if a.Type == stun.AttrMessageIntegrity {
			covered, protected = covered[:i], true
			break
		}
	}
	if string(r.remote) != g.Remote.UFrag {
		return CheckIntegrity, nil
	}
	if !protected {
		return CheckMalformed, r.refuse(stun.CodeBadRequest, nil, nil)
	}
	if pionKey(g).Check(&r.request) != nil {
		return CheckIntegrity, nil
	}
	if r.request.Contains(stun.AttrFingerprint) && stun.Fingerprint.Check(&r.request) != nil {
		return CheckIntegrity, nil
	}
	v := CheckAccepted
	var unknown stun.UnknownAttributes
	for _, a := range covered {
		switch a.Type {
		case stun.AttrUseCandidate:
			v = CheckNominated
		case stun.AttrICEControlled:
			// A lite agent never controls (RFC 8445 section 6.1.1), so the sender must
			// switch roles.
			return CheckRoleConflict, r.refuse(stun.CodeRoleConflict, pionKey(g), nil)
		case stun.AttrUsername, stun.AttrPriority, stun.AttrRealm, stun.AttrNonce:
		default:
			if a.Type.Required() {
				unknown = append(unknown, a.Type)
			}
		}
	}
	if len(unknown) > 0 {
		return CheckUnknown, r.refuse(stun.CodeUnknownAttribute, pionKey(g), unknown)
	}
	return v, r.build(stun.BindingSuccess,
		&stun.XORMappedAddress{IP: from.Addr().AsSlice(), Port: int(from.Port())}, pionKey(g), stun.Fingerprint)
}

// refuse builds an error response, which is authenticated if key is not nil.
func (r *pionResponder) refuse(code stun.ErrorCode, key stun.MessageIntegrity, unknown stun.UnknownAttributes) []byte {
	setters := []stun.Setter{stun.BindingError, code}
	if len(unknown) > 0 {
		setters = append(setters, unknown[:min(len(unknown), 8)])
	}
	if key != nil {
		setters = append(setters, key)
	}
	return r.build(append(setters, stun.Fingerprint)...)
}

func (r *pionResponder) build(setters ...stun.Setter) []byte {
	r.response.Reset()
	r.response.TransactionID = r.request.TransactionID
	if err := r.response.Build(setters...); err != nil {
		return nil // cannot happen with these attributes
	}
	return r.response.Raw
}

// pionKey returns the local password of g as a pion/stun key.
func pionKey(g *Generation) stun.MessageIntegrity {
	return stun.NewShortTermIntegrity(g.Local.Pwd)
}

// compareWithPion fails the test unless both responders give the same result for b, and
// Responder leaves b unchanged.
func compareWithPion(t *testing.T, g *Generation, from netip.AddrPort, b []byte) (v CheckResult, decoded bool) {
	t.Helper()
	if len(b) > 0 && b[0] >= 4 {
		return 0, false // the Mux never passes non-STUN datagrams (RFC 7983 section 7)
	}
	var want pionResponder
	var got Responder
	input := bytes.Clone(b)
	errWant, errGot := want.decode(b), got.Decode(input)
	if (errWant == nil) != (errGot == nil) {
		t.Fatalf("%x: got %v, want %v", b, errGot, errWant)
	}
	if errWant != nil {
		return 0, false
	}
	if !bytes.Equal(got.Local, want.local) || !bytes.Equal(got.Remote, want.remote) {
		t.Fatalf("%x: got user %q:%q, want %q:%q", b, got.Local, got.Remote, want.local, want.remote)
	}
	v, reply := got.Verify(g, from)
	wantV, wantReply := want.verify(g, from)
	if v != wantV || !bytes.Equal(reply, wantReply) {
		t.Fatalf("%x:\n got result %d, reply %x\nwant result %d, reply %x", b, v, reply, wantV, wantReply)
	}
	if !bytes.Equal(input, b) {
		t.Fatalf("the datagram was changed from %x to %x", b, input)
	}
	return v, true
}

// checkGenerator generates random checks that are mostly valid.
type checkGenerator struct{ *rand.Rand }

func (r checkGenerator) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// attribute returns a random attribute.
func (r checkGenerator) attribute() stun.Setter {
	kinds := []stun.AttrType{
		stun.AttrUsername, stun.AttrPriority, stun.AttrRealm, stun.AttrNonce, stun.AttrUseCandidate,
		stun.AttrICEControlled, stun.AttrICEControlling, stun.AttrMessageIntegritySHA256, stun.AttrMessageIntegrity,
		stun.AttrFingerprint, stun.AttrXORMappedAddress, 0x8020, 0xC057, 0x7FFF, stun.AttrType(r.Uint32()),
	}
	return stun.RawAttribute{Type: kinds[r.IntN(len(kinds))], Value: r.bytes(r.IntN(10))}
}

// oneIn returns true with probability 1/n.
func (r checkGenerator) oneIn(n int) bool { return r.IntN(n) == 0 }

// check returns a check for g with random attributes before and after
// MESSAGE-INTEGRITY. Some checks are corrupted.
func (r checkGenerator) check(g *Generation) []byte {
	m := stun.New()
	m.TransactionID = [12]byte(r.bytes(12))
	m.SetType(stun.BindingRequest)
	m.WriteHeader()
	add := func(s stun.Setter) { _ = s.AddTo(m) } // skips attributes that cannot be added
	some := func(most int) {
		for range r.IntN(most + 1) {
			add(r.attribute())
		}
	}
	if r.oneIn(4) {
		some(12)
	}
	if !r.oneIn(10) {
		add(stun.NewUsername(g.Local.UFrag + ":" + g.Remote.UFrag))
	}
	if r.oneIn(2) {
		add(stun.RawAttribute{Type: stun.AttrPriority, Value: r.bytes(4)})
	}
	if r.oneIn(4) {
		add(stun.RawAttribute{Type: stun.AttrUseCandidate})
	}
	if r.oneIn(4) {
		some(3)
	}
	if !r.oneIn(8) {
		add(pionKey(g))
	}
	if r.oneIn(4) {
		some(3)
	}
	if !r.oneIn(4) {
		add(stun.Fingerprint)
	}
	b := m.Raw
	switch r.IntN(12) {
	case 0:
		b[r.IntN(len(b))] ^= 1 << r.IntN(8)
	case 1:
		b = b[:r.IntN(len(b)+1)]
	case 2:
		b = append(b, r.bytes(r.IntN(8))...)
		binary.BigEndian.PutUint16(b[2:], uint16(len(b)-20))
	}
	return b
}

// Responder agrees with the reference implementation on random valid and invalid
// checks.
func TestChecksMatchPion(t *testing.T) {
	r := checkGenerator{rand.New(rand.NewPCG(1, 2))}
	generations := []*Generation{
		NewGeneration(Credentials{"local123", "0123456789abcdef01234567"}, Credentials{"remote12", "x"}),
		NewGeneration(Credentials{"l", string(r.bytes(64))}, Credentials{"", "x"}),
		NewGeneration(Credentials{"longpassword", string(r.bytes(200))}, Credentials{"r:r", "x"}),
	}
	addresses := []netip.AddrPort{
		netip.MustParseAddrPort("192.0.2.1:1"), netip.MustParseAddrPort("[2001:db8::1]:65535"),
		netip.MustParseAddrPort("[::ffff:192.0.2.1]:8000"), netip.MustParseAddrPort("[fe80::1%lo]:8000"),
	}
	var seen [numCheckResults]int
	refused := 0
	for i := range testwait.Size(15000, 60000) {
		v, decoded := compareWithPion(t, generations[i%3], addresses[r.IntN(len(addresses))], r.check(generations[i%3]))
		if decoded {
			seen[v]++
		} else {
			refused++
		}
	}
	for v, n := range seen {
		if n < 100 {
			t.Errorf("result %d: got %d occurrences, want at least 100", v, n)
		}
	}
	if refused < 100 {
		t.Errorf("got %d checks that do not parse, want at least 100", refused)
	}
}

// FuzzLikePion inserts a valid MESSAGE-INTEGRITY after the first protected bytes of the
// input, and checks that both responders agree.
func FuzzLikePion(f *testing.F) {
	g := NewGeneration(Credentials{"local123", "0123456789abcdef01234567"}, Credentials{"remote12", "x"})
	plain := request(f, "local123:remote12", stun.RawAttribute{Type: stun.AttrUseCandidate})
	f.Add(plain, uint16(0))
	f.Add(plain[:len(plain)-32], uint16(len(plain)-32))
	f.Add(append(plain[:len(plain)-32:len(plain)-32], 0x80, 0x28, 0, 4, 1, 2, 3, 4), uint16(len(plain)-32))
	from := netip.MustParseAddrPort("192.0.2.1:8000")
	f.Fuzz(func(t *testing.T, b []byte, protected uint16) {
		if len(b) > MaxDatagram-integritySize {
			return
		}
		b = bytes.Clone(b)
		if n := int(protected) &^ 3; n >= 20 && n <= len(b) {
			binary.BigEndian.PutUint16(b[2:], uint16(n-20+integritySize))
			var h hmac
			mac := append([]byte{0, attrIntegrity, 0, 20}, h.compute(g.integrity, b[:n])...)
			b = append(b[:n:n], append(mac, b[n:]...)...)
			binary.BigEndian.PutUint16(b[2:], uint16(len(b)-20))
		}
		compareWithPion(t, g, from, b)
	})
}
