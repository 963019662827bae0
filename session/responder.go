package session

import (
	"bytes"
	"crypto/sha1" //nolint:gosec // see stun.go
	"crypto/subtle"
	"errors"
	"net/netip"
)

var (
	errNotBinding = errors.New("session: not a binding request")
	errNoUsername = errors.New("session: check without a ufrag of ours")
)

// CheckResult is what became of a connectivity check.
type CheckResult uint8

const (
	CheckAccepted     CheckResult = iota
	CheckNominated                // accepted, with USE-CANDIDATE
	CheckIntegrity                // wrong password, user name or fingerprint: no reply
	CheckMalformed                // no MESSAGE-INTEGRITY: 400
	CheckRoleConflict             // the sender claims to be controlled: 487
	CheckUnknown                  // an attribute that must be understood is not: 420
	numCheckResults
)

// Responder answers connectivity and consent checks as an ICE-lite agent does
// (RFC 8445 section 7.3). It is used by one goroutine, the mux's read loop, and
// keeps its buffers between checks: they cost no allocation.
type Responder struct {
	Destination netip.Addr // local address that the datagram was sent to; zero: not known

	request stunRequest
	// Of the request that was decoded last: USERNAME is local:remote.
	Local, Remote []byte
	hmac          hmac
	reply         []byte
}

// Decode parses a datagram in place and finds the ufrag that it is for, before
// anything is computed on its behalf.
func (r *Responder) Decode(b []byte) error {
	if !r.request.parse(b) {
		return errNotBinding
	}
	var ok bool
	if r.Local, r.Remote, ok = bytes.Cut(r.request.username, []byte(":")); !ok {
		return errNoUsername
	}
	return nil
}

// Verify checks the decoded request against a generation and writes the reply;
// an empty reply means silence. The reply is valid until the next call.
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
		// Two agents that both say controlled: a lite agent never controls (RFC 8445
		// section 6.1.1), so the sender has to change over.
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

// authentic verifies MESSAGE-INTEGRITY. It is computed as if the message ended
// with the attribute (RFC 8489 section 14.5): the length is changed for as long.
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

// startReply starts the reply to the request.
func (r *Responder) startReply(kind uint16) []byte {
	return appendHeader(r.reply[:0], kind, r.request.transaction())
}

// finishReply completes a reply, protected when there is a key, and keeps its buffer.
func (r *Responder) finishReply(b []byte, key integrityKey) []byte {
	if key != nil {
		b = r.hmac.appendIntegrity(b, key)
	}
	r.reply = appendFingerprint(b)
	return r.reply
}
