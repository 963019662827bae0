package mux

import (
	"crypto/sha1" //nolint:gosec // RFC 8489 section 14.5: MESSAGE-INTEGRITY is HMAC-SHA1
	"encoding"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"net/netip"
)

// The subset of STUN (RFC 8489) that is needed to answer checks.
const (
	stunHeader = 20
	stunCookie = 0x2112A442

	bindingRequest    = 0x0001
	bindingIndication = 0x0011
	bindingSuccess    = 0x0101
	bindingError      = 0x0111
)

// Attribute types. Those below 0x8000 are comprehension-required (RFC 8489 section 14).
const (
	attrUsername          = 0x0006
	attrIntegrity         = 0x0008 // MESSAGE-INTEGRITY
	attrErrorCode         = 0x0009
	attrUnknownAttributes = 0x000A
	attrRealm             = 0x0014
	attrNonce             = 0x0015
	attrIntegritySHA256   = 0x001C
	attrXORMappedAddress  = 0x0020
	attrPriority          = 0x0024
	attrUseCandidate      = 0x0025
	attrOldXORMapped      = 0x8020 // XOR-MAPPED-ADDRESS of a draft of RFC 5389
	attrFingerprint       = 0x8028
	attrControlled        = 0x8029 // ICE-CONTROLLED

	attributeHeader = 4
	integritySize   = attributeHeader + sha1.Size
	fingerprintSize = attributeHeader + 4
	fingerprintXOR  = 0x5354554E
	// maxUnknown limits the attributes listed in a 420 response, so that the response
	// is not much larger than the request.
	maxUnknown = 8
)

// stunRequest is a Binding request parsed in place. Its slices point into the datagram.
type stunRequest struct {
	raw            []byte
	username       []byte // value of the first USERNAME
	integrity      int    // offset of the first MESSAGE-INTEGRITY; 0 if absent
	mac            []byte // value of that attribute
	hasFingerprint bool
	fingerprint    []byte // value of the first FINGERPRINT
	// These come from the attributes that MESSAGE-INTEGRITY covers.
	nominates, controlled bool
	unknown               [maxUnknown]uint16
	unknowns              int // number of entries in unknown
}

// parse reports whether b is a well-formed Binding request, and fills in q. It does not
// verify MESSAGE-INTEGRITY.
func (q *stunRequest) parse(b []byte) bool {
	*q = stunRequest{raw: b}
	if len(b) < stunHeader || binary.BigEndian.Uint16(b) != bindingRequest ||
		int(binary.BigEndian.Uint16(b[2:])) != len(b)-stunHeader || binary.BigEndian.Uint32(b[4:]) != stunCookie {
		return false
	}
	covered := true
	for at := stunHeader; at < len(b); {
		if len(b)-at < attributeHeader {
			return false
		}
		kind, size := binary.BigEndian.Uint16(b[at:]), int(binary.BigEndian.Uint16(b[at+2:]))
		value := at + attributeHeader
		next := value + (size+3)&^3
		if next > len(b) {
			return false
		}
		switch {
		case kind == attrFingerprint:
			if !q.hasFingerprint {
				q.hasFingerprint, q.fingerprint = true, b[value:value+size]
			}
		case !covered:
			// Attributes after MESSAGE-INTEGRITY, other than FINGERPRINT, are not
			// covered by it and are ignored (RFC 8489 section 14.5).
		case kind == attrIntegrity:
			q.integrity, q.mac = at, b[value:value+size]
			covered = false
		case kind == attrIntegritySHA256:
			// Only SHA-1 is supported. The attributes after this one are ignored too,
			// including MESSAGE-INTEGRITY (RFC 8489 section 14.6).
			q.noteAttribute(kind)
			covered = false
		case kind == attrUsername && q.username == nil:
			q.username = b[value : value+size]
		default:
			q.noteAttribute(kind)
		}
		at = next
	}
	return true
}

// noteAttribute records an attribute whose value does not matter.
func (q *stunRequest) noteAttribute(kind uint16) {
	switch kind {
	case attrUseCandidate:
		q.nominates = true
		return
	case attrControlled:
		q.controlled = true
		return
	case attrUsername, attrPriority, attrRealm, attrNonce:
		return
	case attrOldXORMapped:
		kind = attrXORMappedAddress
	}
	if kind < 0x8000 && q.unknowns < maxUnknown {
		q.unknown[q.unknowns] = kind
		q.unknowns++
	}
}

// validFingerprint reports whether FINGERPRINT, the last attribute, is correct or
// absent (RFC 8489 section 14.7).
func (q *stunRequest) validFingerprint() bool {
	if !q.hasFingerprint {
		return true
	}
	return len(q.fingerprint) == 4 &&
		binary.BigEndian.Uint32(q.fingerprint) == crc32.ChecksumIEEE(q.raw[:len(q.raw)-fingerprintSize])^fingerprintXOR
}

// transaction returns the transaction ID.
func (q *stunRequest) transaction() []byte { return q.raw[8:stunHeader] }

// integrityKey is a password precomputed for MESSAGE-INTEGRITY. Its two halves are the
// SHA-1 states after the first block of HMAC's inner and outer hash (RFC 2104 section
// 4). This saves two of the seven blocks that a check hashes.
type integrityKey []byte

// newIntegrityKey returns the key for a short-term credential.
func newIntegrityKey(pwd string) integrityKey {
	h := newDigest()
	key := []byte(pwd)
	if len(key) > sha1.BlockSize {
		h.Write(key)
		key = h.Sum(nil)
	}
	var states []byte
	for _, pad := range []byte{0x36, 0x5C} {
		var block [sha1.BlockSize]byte
		copy(block[:], key)
		for i := range block {
			block[i] ^= pad
		}
		h.Reset()
		h.Write(block[:])
		states, _ = h.AppendBinary(states) // never fails
	}
	return states
}

// digest is a hash whose state can be saved and restored.
type digest interface {
	hash.Hash
	encoding.BinaryAppender
	encoding.BinaryUnmarshaler
}

// newDigest returns a SHA-1 digest. Package crypto/sha1 documents that its hash has
// these methods.
func newDigest() digest { return sha1.New().(digest) } //nolint:gosec // see the import

// hmac computes HMAC-SHA1 repeatedly without allocating.
type hmac struct {
	digest digest // created on first use
	sum    [sha1.Size]byte
}

// compute returns the HMAC of b, which is valid until the next call. For an invalid key
// it returns nil, which matches no MESSAGE-INTEGRITY value.
func (h *hmac) compute(key integrityKey, b []byte) []byte {
	if h.digest == nil {
		h.digest = newDigest()
	}
	inner, outer := key[:len(key)/2], key[len(key)/2:]
	if h.digest.UnmarshalBinary(inner) != nil {
		return nil
	}
	h.digest.Write(b)
	sum := h.digest.Sum(h.sum[:0])
	if h.digest.UnmarshalBinary(outer) != nil {
		return nil
	}
	h.digest.Write(sum)
	return h.digest.Sum(h.sum[:0])
}

// appendHeader appends a message header with length zero. The functions that finish the
// message set the length.
func appendHeader(b []byte, kind uint16, transaction []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(kind)<<16)
	b = binary.BigEndian.AppendUint32(b, stunCookie)
	return append(b, transaction...)
}

// appendAttributeHeader appends the type and length of an attribute.
func appendAttributeHeader(b []byte, kind uint16, size int) []byte {
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, kind), uint16(size))
}

// appendXORMapped adds XOR-MAPPED-ADDRESS (RFC 8489 section 14.2).
func appendXORMapped(b []byte, a netip.AddrPort) []byte {
	message, ip := b, a.Addr().Unmap()
	mask := message[4:stunHeader] // the cookie and the transaction id
	port := a.Port() ^ stunCookie>>16
	if ip.Is4() {
		b = appendAttributeHeader(b, attrXORMappedAddress, 8)
		b = append(b, 0, 1, byte(port>>8), byte(port))
		for i, c := range ip.As4() {
			b = append(b, c^mask[i])
		}
		return b
	}
	b = appendAttributeHeader(b, attrXORMappedAddress, 20)
	b = append(b, 0, 2, byte(port>>8), byte(port))
	for i, c := range ip.As16() {
		b = append(b, c^mask[i])
	}
	return b
}

// appendError adds ERROR-CODE (RFC 8489 section 14.8).
func appendError(b []byte, code int, reason string) []byte {
	b = appendAttributeHeader(b, attrErrorCode, 4+len(reason))
	b = append(b, 0, 0, byte(code/100), byte(code%100))
	return pad(append(b, reason...))
}

// appendUnknown adds UNKNOWN-ATTRIBUTES (RFC 8489 section 14.13).
func appendUnknown(b []byte, unknown []uint16) []byte {
	b = appendAttributeHeader(b, attrUnknownAttributes, 2*len(unknown))
	for _, kind := range unknown {
		b = binary.BigEndian.AppendUint16(b, kind)
	}
	return pad(b)
}

// pad pads b with zeros to a multiple of four bytes.
func pad(b []byte) []byte {
	for len(b)%4 != 0 {
		b = append(b, 0)
	}
	return b
}

// appendIntegrity adds MESSAGE-INTEGRITY (RFC 8489 section 14.5).
func (h *hmac) appendIntegrity(b []byte, key integrityKey) []byte {
	setLength(b, len(b)+integritySize)
	sum := h.compute(key, b)
	return append(appendAttributeHeader(b, attrIntegrity, sha1.Size), sum...)
}

// appendFingerprint adds FINGERPRINT (RFC 8489 section 14.7), the last attribute.
func appendFingerprint(b []byte) []byte {
	setLength(b, len(b)+fingerprintSize)
	sum := crc32.ChecksumIEEE(b) ^ fingerprintXOR
	return binary.BigEndian.AppendUint32(appendAttributeHeader(b, attrFingerprint, 4), sum)
}

// setLength sets the header's length field for a message of n bytes in total.
func setLength(b []byte, n int) { binary.BigEndian.PutUint16(b[2:], uint16(n-stunHeader)) }
