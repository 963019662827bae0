package transport

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/reach"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// noticeAfter is how long a connection step may take before it is reported as the
// session's problem. With the sweeper's one-second period, the report comes within 4 s.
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

// DTLS alert descriptions that identify a cause (RFC 5246 section 7.2).
const (
	alertBadCertificate       = 42
	alertCertificateUnknown   = 46
	alertUnknownCA            = 48
	alertInsufficientSecurity = 71
)

// diagnostics records what was observed on the wire for one session. The mux's read
// loop and the senders write it, and the sweeper reads it.
type diagnostics struct {
	checks   atomic.Uint64 // connectivity checks for the session, valid or not
	profiles atomic.Int32  // the profileMatch of the peer's ClientHello
	alertIn  atomic.Int32  // description of the peer's last unencrypted fatal alert, plus one; 0 if none
	alertOut atomic.Int32  // the same for alerts that the gateway sent

	// answered is set once the peer has shown that it receives the gateway's packets. A
	// full agent nominates a pair and starts DTLS only after a response to its check.
	answered     atomic.Bool
	relayRefused atomic.Bool  // a TURN server has refused the peer
	first        atomic.Int64 // time of the first valid check, in Unix nanoseconds
	accepted     atomic.Int64 // time of the last valid check, in Unix nanoseconds
	maxInterval  atomic.Int64 // longest interval between two valid checks
}

// CheckReceived counts a connectivity check, valid or not.
func (d *diagnostics) CheckReceived() { d.checks.Add(1) }

// CheckAccepted records a valid connectivity check.
func (d *diagnostics) CheckAccepted(nominated bool) {
	if nominated {
		d.answered.Store(true)
	}
	now := time.Now().UnixNano()
	d.first.CompareAndSwap(0, now)
	if last := d.accepted.Swap(now); last != 0 && now-last > d.maxInterval.Load() {
		d.maxInterval.Store(now - last)
	}
}

// pathLost reports whether the path to a connected peer is lost, that is, whether a
// check is overdue since lastReceived. A peer that sends media without checks, like
// ffmpeg, is allowed a correspondingly long silence, because it may only have paused.
func (d *diagnostics) pathLost(now, lastReceived time.Time) bool {
	last := unixTime(d.accepted.Load())
	interval := max(time.Duration(d.maxInterval.Load()), lastReceived.Sub(last))
	// The checks of a connection's first seconds say nothing about its consent interval.
	if interval >= lostAfter || time.Duration(d.accepted.Load()-d.first.Load()) < minConsentInterval {
		interval = max(interval, maxConsentInterval)
	}
	return !last.IsZero() && now.Sub(lastReceived) >= max(lostAfter, interval+interval/4)
}

// profileMatch classifies the SRTP protection profiles in a ClientHello.
type profileMatch int32

const (
	profilesUnknown profileMatch = iota
	profilesCommon
	profilesUnsupported // none that the gateway supports
)

// attempt describes a peer's attempt to connect, as far as is needed to explain why no valid
// check has arrived.
type attempt struct {
	peer       Peer
	ufrag      string           // the peer's latest
	candidates []netip.AddrPort // the gateway's
	traces     *mux.Traces
}

func (c *Config) attempt(peer Peer, ufrag string) attempt {
	return attempt{peer: peer, ufrag: ufrag, candidates: c.Candidates(), traces: c.Mux.Traces}
}

// waitingCause returns why the session has not connected yet, or "" if it is too early
// to tell. The argument first is the time of the first valid check, or zero.
func (a attempt) waitingCause(d *diagnostics, now, created, first time.Time) diagnosis.Cause {
	switch {
	case first.IsZero() && now.Sub(created) < noticeAfter:
		return ""
	case first.IsZero():
		return a.noICECause(d, now)
	case now.Sub(first) < noticeAfter:
		return ""
	default:
		return d.timeoutCause()
	}
}

// noICECause returns the most likely reason why no valid connectivity check has
// arrived.
func (a attempt) noICECause(d *diagnostics, now time.Time) diagnosis.Cause {
	switch {
	case d.checks.Load() > 0, a.ufrag != "" && a.traces.Has([]byte(a.ufrag), now):
		return diagnosis.CauseICERefused
	case d.relayRefused.Load(), a.traces.HasRelayRefusal(a.peer.SessionID, a.peer.Addr, now):
		d.relayRefused.Store(true) // remember it: the peer may not try again
		return diagnosis.CauseRelayRefused
	case reach.IsPublic(a.peer.Addr) && !slices.ContainsFunc(a.candidates, func(c netip.AddrPort) bool { return reach.IsPublic(c.Addr()) }):
		return diagnosis.CausePrivateAddress
	case a.peer.Addr.IsGlobalUnicast() && !slices.ContainsFunc(a.candidates, func(c netip.AddrPort) bool { return c.Addr().Is4() == a.peer.Addr.Is4() }):
		return diagnosis.CauseAddressFamily
	default:
		return diagnosis.CauseNoICE
	}
}

// timeoutCause returns why DTLS has not completed although valid checks arrived.
func (d *diagnostics) timeoutCause() diagnosis.Cause {
	if d.answered.Load() {
		return diagnosis.CauseDTLSTimeout
	}
	return diagnosis.CauseOneWay
}

// failureCause returns the most specific cause of a failed handshake.
func (d *diagnostics) failureCause() diagnosis.Cause {
	in, out := d.alertIn.Load()-1, d.alertOut.Load()-1
	switch {
	case profileMatch(d.profiles.Load()) == profilesUnsupported:
		return diagnosis.CauseNoProfile
	case profileMatch(d.profiles.Load()) == profilesUnknown && (in == alertInsufficientSecurity || out == alertInsufficientSecurity):
		// The gateway was the client and offered cipher suites that every server
		// supports, so insufficient_security refers to the SRTP profiles.
		return diagnosis.CauseNoProfile
	case in == alertBadCertificate, in == alertCertificateUnknown, in == alertUnknownCA:
		return diagnosis.CauseFingerprint // the peer rejected the gateway's certificate
	default:
		return diagnosis.CauseDTLSFailed
	}
}

// ReceivedDTLS inspects a DTLS datagram from the peer. The datagram is not
// authenticated, so it may determine a cause but must never end a session.
func (d *diagnostics) ReceivedDTLS(b []byte) {
	d.answered.Store(true)
	if a := fatalAlert(b); a != 0 {
		d.alertIn.Store(a)
		return
	}
	if isClientHello(b) && d.profiles.Load() == int32(profilesUnknown) {
		d.profiles.Store(int32(helloProfiles(b[recordHeader:])))
	}
}

// SentDTLS inspects a DTLS datagram sent to the peer.
func (d *diagnostics) SentDTLS(b []byte) {
	if a := fatalAlert(b); a != 0 {
		d.alertOut.Store(a)
	}
}

// fatalAlert returns the description of an unencrypted fatal alert plus one, or 0 if b
// is anything else.
func fatalAlert(b []byte) int32 {
	const fatal = 2
	if len(b) == recordHeader+2 && b[0] == recordAlert && b[3] == 0 && b[4] == 0 && b[recordHeader] == fatal {
		return int32(b[recordHeader+1]) + 1
	}
	return 0
}

// helloProfiles classifies the use_srtp extension (RFC 5764 section 4.1.1) of a
// ClientHello message. It does not reassemble fragments, and returns profilesUnknown
// for them.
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
	return profilesUnsupported // no use_srtp extension
}

// fieldReader consumes fields from the front of b. It sets short if b runs out.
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

// unixTime converts Unix nanoseconds to a time. It maps 0 to the zero time.
func unixTime(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds)
}
