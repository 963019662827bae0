package mux

import "sync/atomic"

// Counters counts the checks and the dropped datagrams of the media socket.
type Counters struct {
	Checks [numCheckResults]atomic.Uint64
	Drops  [numDropReasons]atomic.Uint64
}

// DropReason is the reason why a datagram was dropped.
type DropReason uint8

// The drop reasons.
const (
	DropUnknownUfrag   DropReason = iota // a check for an unknown ufrag, which gets no response
	dropUnknownAddress                   // not STUN, from an address that never passed a check
	dropMalformed                        // malformed STUN, or not a connectivity check
	dropKind                             // the first byte matches no supported protocol (RFC 7983)
	DropQueue                            // a queue was full
	DropMedia                            // media from a viewer
	DropRTCP                             // SRTCP that could not be decrypted
	DropDTLS                             // a DTLS record that is invalid in the current state
	DropClientHello                      // a ClientHello too large to buffer
	numDropReasons
)

// Snapshot returns the counts keyed by their metric labels.
func (c *Counters) Snapshot() (checks, drops map[string]uint64) {
	checks, drops = make(map[string]uint64, numCheckResults), make(map[string]uint64, numDropReasons)
	for v, name := range [numCheckResults]string{
		CheckAccepted: "accepted", CheckNominated: "nominated", CheckIntegrity: "integrity",
		CheckMalformed: "malformed", CheckRoleConflict: "role_conflict", CheckUnknown: "unknown_attribute",
	} {
		checks[name] = c.Checks[v].Load()
	}
	for d, name := range [numDropReasons]string{
		DropUnknownUfrag: "unknown_ufrag", dropUnknownAddress: "unknown_address", dropMalformed: "malformed_stun",
		dropKind: "unknown_protocol", DropQueue: "queue_full", DropMedia: "media_from_viewer",
		DropRTCP: "rtcp_refused", DropDTLS: "dtls_refused", DropClientHello: "too_many_handshakes",
	} {
		drops[name] = c.Drops[d].Load()
	}
	return checks, drops
}
