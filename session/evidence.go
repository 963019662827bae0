package session

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"
)

// noticeAfter is how long a step of connecting may take before its absence is
// shown as the cause of a session that still waits for it. With the sweeper's
// second it is 4 s at most.
const noticeAfter = 3 * time.Second

// Peers check consent at random intervals of 4 to 6 s (RFC 7675 section 5.1), and
// need not send anything else. Some check more often: Chromium every 2.5 s.
const (
	minConsentInterval = 4 * time.Second
	maxConsentInterval = 6 * time.Second
	// lostAfter is the shortest silence that counts as a lost path. It applies to
	// peers that are known to check more often than that.
	lostAfter = 3500 * time.Millisecond
)

// Alerts of DTLS that name a cause (RFC 5246 section 7.2).
const (
	alertBadCertificate       = 42
	alertCertificateUnknown   = 46
	alertUnknownCA            = 48
	alertInsufficientSecurity = 71
)

// diag is what was seen on the wire of a session that connects. The mux's
// read loop and whoever sends write it, the sweeper reads it.
type diag struct {
	checks   atomic.Uint64 // connectivity checks that name the session, good or not
	profiles atomic.Int32  // of a ClientHello: a profileVerdict
	alertIn  atomic.Int32  // last plain fatal alert of the peer, and one; 0: none
	alertOut atomic.Int32  // last one of ours

	// answered: the peer has shown that what we send arrives. A full agent nominates
	// a pair, and begins DTLS, only when its check was answered.
	answered     atomic.Bool
	relayRefused atomic.Bool  // a relay has refused the peer
	first        atomic.Int64 // unix nanoseconds of the first check that was in order
	accepted     atomic.Int64 // unix nanoseconds of the last one
	interval     atomic.Int64 // the longest time between two of them
}

// CheckAccepted takes note of a check that was in order.
func (e *diag) CheckAccepted(nominated bool) {
	if nominated {
		e.answered.Store(true)
	}
	now := time.Now().UnixNano()
	e.first.CompareAndSwap(0, now)
	if last := e.accepted.Swap(now); last != 0 && now-last > e.interval.Load() {
		e.interval.Store(now - last)
	}
}

// pathLost tells whether the way to a connected peer is gone, of whom anything was
// heard then for the last time: checks should have come since. One who makes
// none while it sends, like ffmpeg, is never lost: it may just be silent.
func (e *diag) pathLost(now, lastReceived time.Time) bool {
	last := unixTime(e.accepted.Load())
	interval := max(time.Duration(e.interval.Load()), lastReceived.Sub(last))
	// The checks of a connection's first seconds say nothing about its consent interval.
	if interval >= lostAfter || time.Duration(e.accepted.Load()-e.first.Load()) < minConsentInterval {
		interval = max(interval, maxConsentInterval)
	}
	return !last.IsZero() && now.Sub(lastReceived) >= max(lostAfter, interval+interval/4)
}

// profileMatch is what a ClientHello says of SRTP protection profiles.
type profileMatch int32

const (
	profilesUnknown profileMatch = iota
	profilesCommon
	profilesUnsupported // none that we know
)

// waitingCause names what a session lacks that was created then and passed its
// first check at first (zero: never), "" as long as there is no hurry.
func (s *Session) waitingCause(e *diag, now, created, first time.Time) Cause {
	switch {
	case first.IsZero() && now.Sub(created) < noticeAfter:
		return ""
	case first.IsZero():
		return s.noICECause(e, now)
	case now.Sub(first) < noticeAfter:
		return ""
	default:
		return e.timeoutCause()
	}
}

// noICECause tells the ways apart in which ICE does not come about.
func (s *Session) noICECause(e *diag, now time.Time) Cause {
	ufrag := s.remoteCredentials().UFrag
	switch {
	case e.checks.Load() > 0, ufrag != "" && s.t.mux.Traces.Has([]byte(ufrag), now):
		return CauseICERefused
	case e.relayRefused.Load(), s.relayRefused(now):
		e.relayRefused.Store(true) // it may try once
		return CauseRelayRefused
	case isPublic(s.from) && !slices.ContainsFunc(s.t.candidates, func(a netip.AddrPort) bool { return isPublic(a.Addr()) }):
		return CausePrivateAddress
	default:
		return CauseNoICE
	}
}

// carrierNAT are the addresses that providers share out behind a NAT of theirs.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// isPublic tells whether an address is one of the internet.
func isPublic(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a)
}

// timeoutCause tells the ways apart in which DTLS does not come about after checks that
// were in order.
func (e *diag) timeoutCause() Cause {
	if e.answered.Load() {
		return CauseDTLSTimeout
	}
	return CauseOneWay
}

// failureCause refines the cause of a failed handshake.
func (e *diag) failureCause() Cause {
	in, out := e.alertIn.Load()-1, e.alertOut.Load()-1
	switch {
	case profileMatch(e.profiles.Load()) == profilesUnsupported:
		return CauseNoProfile
	case profileMatch(e.profiles.Load()) == profilesUnknown && (in == alertInsufficientSecurity || out == alertInsufficientSecurity):
		// We were the client, with suites that every server has: what is not
		// secure enough in such a handshake is SRTP.
		return CauseNoProfile
	case in == alertBadCertificate, in == alertCertificateUnknown, in == alertUnknownCA:
		return CauseFingerprint // ours, seen from there
	default:
		return CauseDTLSFailed
	}
}

// ReceivedDTLS looks at a datagram of DTLS records from the peer. Nothing of it is
// proven: it may name a cause, never end a session.
func (e *diag) ReceivedDTLS(b []byte) {
	e.answered.Store(true)
	if a := fatalAlert(b); a != 0 {
		e.alertIn.Store(a)
		return
	}
	if isClientHello(b) && e.profiles.Load() == int32(profilesUnknown) {
		e.profiles.Store(int32(helloProfiles(b[recordHeader:])))
	}
}

// SentDTLS looks at a datagram to the peer.
func (e *diag) SentDTLS(b []byte) {
	if a := fatalAlert(b); a != 0 {
		e.alertOut.Store(a)
	}
}

// fatalAlert is the description of an unencrypted fatal alert, and one; 0 for
// anything else.
func fatalAlert(b []byte) int32 {
	const fatal = 2
	if len(b) == recordHeader+2 && b[0] == recordAlert && b[3] == 0 && b[4] == 0 && b[recordHeader] == fatal {
		return int32(b[recordHeader+1]) + 1
	}
	return 0
}

// helloProfiles reads the use_srtp extension (RFC 5764 section 4.1.1) of a
// handshake message that is a ClientHello. One that comes in fragments is not
// put together: then nothing is known.
func helloProfiles(b []byte) profileMatch {
	const header, useSRTP = 12, 14
	if len(b) < header || b[6] != 0 || b[7] != 0 || b[8] != 0 { // fragment offset
		return profilesUnknown
	}
	length, fragment := int(b[1])<<16|int(b[2])<<8|int(b[3]), int(b[9])<<16|int(b[10])<<8|int(b[11])
	b = b[header:]
	if fragment != length || len(b) < length {
		return profilesUnknown
	}
	r := fieldReader{b: b[:length]}
	r.skip(2 + 32)      // version, random
	r.skip(r.number(1)) // session id
	r.skip(r.number(1)) // cookie
	r.skip(r.number(2)) // cipher suites
	r.skip(r.number(1)) // compression methods
	extensions := fieldReader{b: r.take(r.number(2))}
	if r.short {
		return profilesUnknown
	}
	for !extensions.short && len(extensions.b) > 0 {
		kind, body := extensions.number(2), extensions.take(extensions.number(2))
		if kind != useSRTP {
			continue
		}
		in := fieldReader{b: body}
		for list := in.take(in.number(2)); len(list) >= 2; list = list[2:] {
			switch binary.BigEndian.Uint16(list) {
			case 0x0001, 0x0007, 0x0008: // AES128_CM_HMAC_SHA1_80, AEAD_AES_128_GCM, AEAD_AES_256_GCM
				return profilesCommon
			}
		}
		return profilesUnsupported
	}
	return profilesUnsupported // none at all
}

// fieldReader takes fields off the front of b; short: there were not enough.
type fieldReader struct {
	b     []byte
	short bool
}

func (r *fieldReader) take(n int) []byte {
	if n > len(r.b) {
		r.b, r.short = nil, true
		return nil
	}
	taken := r.b[:n]
	r.b = r.b[n:]
	return taken
}

func (r *fieldReader) skip(n int) { r.take(n) }

func (r *fieldReader) number(size int) (n int) {
	for _, c := range r.take(size) {
		n = n<<8 | int(c)
	}
	return n
}
