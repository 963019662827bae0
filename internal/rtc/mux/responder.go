package mux

import (
	"bytes"
	"crypto/sha1" //nolint:gosec // RFC 8489 section 14.5 requires HMAC-SHA1
	"crypto/subtle"
	"errors"
	"net/netip"
)

var (
	errNotBinding = errors.New("session: not a binding request")
	errNoUsername = errors.New("session: check without a local ufrag")
)

// CheckResult is the outcome of a connectivity check.
type CheckResult uint8

// The check results.
const (
	CheckAccepted     CheckResult = iota
	CheckNominated                // accepted, with USE-CANDIDATE
	CheckIntegrity                // wrong password, user name or fingerprint: no response
	CheckMalformed                // no MESSAGE-INTEGRITY: 400
	CheckRoleConflict             // the sender claims to be controlled: 487
	CheckUnknown                  // unknown comprehension-required attribute: 420
	numCheckResults
)

// Responder answers connectivity and consent checks as an ICE-lite agent (RFC 8445
// section 7.3). It reuses its buffers, so a check does not allocate. It is not safe for
// concurrent use; each read loop has its own.
type Responder struct {
	Destination netip.Addr // local address that the datagram was sent to; zero if unknown

	request stunRequest
	// The two ufrags in the USERNAME ("local:remote") of the last decoded request.
	Local, Remote []byte
	hmac          hmac
	reply         []byte
}

// Decode parses a Binding request in place and extracts its ufrags. It does no
// cryptographic work.
func (r *Responder) Decode(b []byte) error {
	if !r.request.parse(b) {
		return errNotBinding
	}
	var ok bool
	r.Local, r.Remote, ok = bytes.Cut(r.request.username, []byte(":"))
	if !ok {
		return errNoUsername
	}
	return nil
}

// Verify authenticates the decoded request against g and builds the response. An empty
// response means that none is to be sent. The response is valid until the next call.
func (r *Responder) Verify(g *Generation, from netip.AddrPort) (CheckResult, []byte) {
	q := &r.request
	switch {
	case string(r.Remote) != g.Remote.UFrag:
		return CheckIntegrity, nil
	case q.integrity == 0:
		return CheckMalformed, r.finishReply(appendError(r.startReply(bindingError), 400, "Bad Request"), nil)
	case !r.authentic(g.integrity) || !q.validFingerprint():
		return CheckIntegrity, nil
	case q.controlled:
		// Both agents claim to be controlled. A lite agent never controls (RFC 8445
		// section 6.1.1), so the sender must switch roles.
		return CheckRoleConflict, r.finishReply(appendError(r.startReply(bindingError), 487, "Role Conflict"), g.integrity)
	case q.unknowns > 0:
		b := appendError(r.startReply(bindingError), 420, "Unknown Attribute")
		return CheckUnknown, r.finishReply(appendUnknown(b, q.unknown[:q.unknowns]), g.integrity)
	}
	v := CheckAccepted
	if q.nominates {
		v = CheckNominated
	}
	return v, r.finishReply(appendXORMapped(r.startReply(bindingSuccess), from), g.integrity)
}

// Forbid replaces the response to a request that Verify has accepted with 403. That is no larger than
// the request, whose USERNAME alone is longer than the error.
func (r *Responder) Forbid(g *Generation) []byte {
	return r.finishReply(appendError(r.startReply(bindingError), 403, "Forbidden"), g.integrity)
}

// authentic verifies MESSAGE-INTEGRITY. The HMAC is computed as if the message ended
// with that attribute (RFC 8489 section 14.5), so the length field is changed
// temporarily.
func (r *Responder) authentic(key integrityKey) bool {
	q := &r.request
	if len(q.mac) != sha1.Size {
		return false
	}
	setLength(q.raw, q.integrity+integritySize)
	sum := r.hmac.compute(key, q.raw[:q.integrity])
	setLength(q.raw, len(q.raw))
	return subtle.ConstantTimeCompare(q.mac, sum) == 1
}

// startReply writes the header of the response.
func (r *Responder) startReply(kind uint16) []byte {
	return appendHeader(r.reply[:0], kind, r.request.transaction())
}

// finishReply appends MESSAGE-INTEGRITY, if key is not nil, and FINGERPRINT. It keeps
// the buffer for reuse.
func (r *Responder) finishReply(b []byte, key integrityKey) []byte {
	if key != nil {
		b = r.hmac.appendIntegrity(b, key)
	}
	r.reply = appendFingerprint(b)
	return r.reply
}
