package conformance

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	"github.com/pion/srtp/v3"
	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

// Agent is a low-level WebRTC client on its own UDP socket. It sends only what a check
// tells it to send and records everything that the server sends. It acts as a full,
// controlling ICE agent and answers the server's connectivity checks automatically.
//
// The options passed to [T.agent] set the fields from setup to optional, before the
// offer is posted.
type Agent struct {
	t *T

	setup            string // a=setup of the offer; empty means actpass
	wrongFingerprint bool   // offer the fingerprint of another certificate
	profiles         []dtls.SRTPProtectionProfile
	ciphers          []dtls.CipherSuiteID
	candidates       string // lines added to each section
	edit             func(offer string) string
	optional         bool // skip the check if the server cannot play the codec

	Session        *Session
	Offer          string
	cert           tls.Certificate
	ice            atomic.Pointer[iceSession]
	to             netip.AddrPort // the server's first UDP candidate
	active         bool           // we are the DTLS client
	tieBreaker     uint64
	conn           *dtls.Conn
	profile        srtp.ProtectionProfile
	pipe           *agentPipe
	running        sync.WaitGroup
	stop           chan struct{} // closed by shutdown
	muted          atomic.Bool   // send nothing, to simulate a lost client
	ignoreChecks   atomic.Bool   // do not answer the server's connectivity checks
	sock           atomic.Pointer[net.UDPConn]
	sockets        []*net.UDPConn // every socket opened so far
	outMu          sync.Mutex     // guards out
	out            *srtp.Context
	keyframes      atomic.Int64 // keyframe requests received
	detectsMissing *bool        // whether GET fails for an unknown session; nil until probed

	receiveLog
}

// credentials are the ICE credentials of one side.
type credentials struct{ ufrag, pwd string }

// iceSession holds the credentials of both sides. An ICE restart replaces them.
type iceSession struct{ own, server credentials }

func (a *Agent) own() credentials    { return a.ice.Load().own }
func (a *Agent) server() credentials { return a.ice.Load().server }

func credentialsOf(sdp string) credentials {
	return credentials{sdpLine(sdp, "a=ice-ufrag:"), sdpLine(sdp, "a=ice-pwd:")}
}

// agentCertificate is shared by all agents, because generating a certificate is slow.
var agentCertificate = sync.OnceValues(selfsign.GenerateSelfSigned)

// agent returns an Agent with an offer for the sections. It does not post the offer.
// The agent is shut down when the check ends.
func (t *T) agent(sections []Media, change ...func(*Agent)) *Agent {
	cert, err := agentCertificate()
	if err != nil {
		t.Fatalf("generate certificate: %v", err)
	}
	a := &Agent{
		t: t, cert: cert, stop: make(chan struct{}),
		profiles: []dtls.SRTPProtectionProfile{dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80},
	}
	a.prepare()
	var tieBreaker [8]byte
	_, _ = rand.Read(tieBreaker[:]) // never fails
	a.tieBreaker = binary.BigEndian.Uint64(tieBreaker[:])
	for _, c := range change {
		c(a)
	}
	a.Offer = a.buildOffer(sections)
	a.ice.Store(&iceSession{own: credentialsOf(a.Offer)})
	a.pipe = newAgentPipe(a)
	t.Cleanup(a.shutdown)
	return a
}

// buildOffer returns the agent's offer for the sections.
func (a *Agent) buildOffer(sections []Media) string {
	for i := range sections {
		sections[i].Extra += a.candidates
	}
	offer := Offer(sections...)
	if !a.wrongFingerprint {
		offer = Edit(offer, sdpLine(offer, "a=fingerprint:"), "sha-256 "+dtlsclient.Fingerprint(a.cert.Certificate[0]))
	}
	if a.setup != "" {
		offer = Edit(offer, "a=setup:actpass", "a=setup:"+a.setup)
	}
	if a.edit != nil {
		offer = a.edit(offer)
	}
	return offer
}

// post opens the session and applies the answer. It sends nothing to the media address.
func (a *Agent) post(endpoint string) *Agent {
	a.adopt(a.t.Open(endpoint, a.Offer))
	return a
}

// adopt applies the answer of a session that was opened with the agent's offer.
func (a *Agent) adopt(s *Session) {
	a.Session = s
	a.ice.Store(&iceSession{own: a.own(), server: credentialsOf(s.Answer)})
	a.active = sdpLine(s.Answer, "a=setup:") != "active"
	var ok bool
	a.to, ok = firstUDP(s.Answer)
	if !ok {
		a.t.Fatalf("expected a UDP candidate with an address in the answer, got none")
	}
	a.rebind()
}

// firstUDP returns the address of the first UDP candidate of component 1.
func firstUDP(sdp string) (netip.AddrPort, bool) {
	for line := range strings.SplitSeq(sdp, "\n") {
		rest, ok := strings.CutPrefix(strings.TrimSpace(line), "a=candidate:")
		f := strings.Fields(rest)
		if !ok || len(f) < 8 || f[1] != "1" || !strings.EqualFold(f[2], "udp") {
			continue
		}
		at, err := netip.ParseAddrPort(net.JoinHostPort(f[4], f[5]))
		if err == nil {
			return at, true
		}
	}
	return netip.AddrPort{}, false
}

// rebind switches to a new local port, as after a network change. The old socket stays
// open, and packets that arrive on it are recorded with its address.
func (a *Agent) rebind() {
	host := &net.UDPAddr{}
	if a.to.Addr().IsLoopback() {
		host.IP = a.to.Addr().AsSlice()
	}
	sock, err := net.ListenUDP("udp", host)
	if err != nil {
		a.t.Fatalf("open socket: %v", err)
	}
	a.sockets = append(a.sockets, sock)
	a.sock.Store(sock)
	a.running.Go(func() { a.read(sock) })
}

// addr returns the local address that the agent sends from.
func (a *Agent) addr() netip.AddrPort { return localOf(a.sock.Load()) }

// host returns the IP address at which the server can reach the agent.
func (a *Agent) host() netip.Addr {
	if own := a.addr().Addr().Unmap(); !own.IsUnspecified() {
		return own
	}
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(a.to)) // only a route lookup; sends nothing
	if err != nil {
		a.t.Fatalf("expected a route to %v, got none: %v", a.to, err)
	}
	defer func() { _ = conn.Close() }() // nothing was sent
	at, _ := conn.LocalAddr().(*net.UDPAddr)
	return at.AddrPort().Addr().Unmap()
}

func localOf(sock *net.UDPConn) netip.AddrPort {
	at, _ := sock.LocalAddr().(*net.UDPAddr)
	return at.AddrPort()
}

// send writes a datagram to the server, unless the agent is muted.
func (a *Agent) send(b []byte) {
	a.sendFrom(a.sock.Load(), b, a.to)
}

func (a *Agent) sendFrom(sock *net.UDPConn, b []byte, to netip.AddrPort) {
	if a.muted.Load() {
		return
	}
	_, _ = sock.WriteToUDPAddrPort(b, to) // a failed send is equivalent to packet loss
}

// check describes a connectivity check. The zero value is a valid check.
type check struct {
	local, remote, pwd string // override the session's credentials
	nominate           bool   // with USE-CANDIDATE
	controlled         bool   // with ICE-CONTROLLED in place of ICE-CONTROLLING
	bare               bool   // without PRIORITY and role, as some ffmpeg versions send
	unprotected        bool   // neither MESSAGE-INTEGRITY nor FINGERPRINT
	badFingerprint     bool
	extra              []stun.Setter // before MESSAGE-INTEGRITY
	timeout            time.Duration // for the response; 0 means two seconds
}

func (a *Agent) build(c check) *stun.Message {
	or := func(s, otherwise string) string {
		if s != "" {
			return s
		}
		return otherwise
	}
	ice := a.ice.Load()
	set := []stun.Setter{stun.TransactionID, stun.BindingRequest, stun.NewUsername(or(c.local, ice.server.ufrag) + ":" + or(c.remote, ice.own.ufrag))}
	if !c.bare {
		role := stun.AttrICEControlling
		if c.controlled {
			role = stun.AttrICEControlled
		}
		set = append(set,
			stun.RawAttribute{Type: stun.AttrPriority, Value: binary.BigEndian.AppendUint32(nil, 1853824767)},
			stun.RawAttribute{Type: role, Value: binary.BigEndian.AppendUint64(nil, a.tieBreaker)})
	}
	if c.nominate {
		set = append(set, stun.RawAttribute{Type: stun.AttrUseCandidate})
	}
	set = append(set, c.extra...)
	if !c.unprotected {
		set = append(set, stun.NewShortTermIntegrity(or(c.pwd, ice.server.pwd)), stun.Fingerprint)
	}
	m, err := stun.Build(set...)
	if err != nil {
		a.t.Fatalf("build connectivity check: %v", err)
	}
	if c.badFingerprint {
		m.Raw[len(m.Raw)-1] ^= 1
	}
	return m
}

// check sends a connectivity check, retransmits it every 250 ms and returns the
// response, or nil on timeout.
func (a *Agent) check(c check) *stun.Message {
	m := a.build(c)
	if c.timeout == 0 {
		c.timeout = 2 * time.Second
	}
	responses := a.expect(m.TransactionID)
	defer a.forget(m.TransactionID)
	limit := time.NewTimer(c.timeout)
	defer limit.Stop()
	retransmit := time.NewTicker(250 * time.Millisecond)
	defer retransmit.Stop()
	for {
		a.send(m.Raw)
		select {
		case r := <-responses:
			return r
		case <-retransmit.C:
		case <-limit.C:
			return nil
		case <-a.t.ctx.Done():
			return nil
		}
	}
}

// answered reports whether a valid check gets a success response.
func (a *Agent) answered() bool { return successful(a.check(check{})) }

// unanswered reports whether a valid check gets no success response within half a
// second.
func (a *Agent) unanswered() bool {
	return !successful(a.check(check{timeout: 500 * time.Millisecond}))
}

func successful(m *stun.Message) bool { return m != nil && m.Type == stun.BindingSuccess }

// responseText describes a STUN response for a failure message.
func responseText(m *stun.Message) string {
	if m == nil {
		return "no response"
	}
	var code stun.ErrorCodeAttribute
	if code.GetFrom(m) == nil {
		return fmt.Sprintf("error %d", code.Code)
	}
	return m.Type.String()
}

// keepAlive sends a check at every interval until the agent is shut down.
func (a *Agent) keepAlive(every time.Duration) {
	a.repeat(every, func() { a.send(a.build(check{}).Raw) })
}

// repeat calls f at every interval until the agent is shut down.
func (a *Agent) repeat(every time.Duration, f func()) {
	a.running.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				f()
			case <-a.stop:
				return
			}
		}
	})
}

// shutdown stops the agent's goroutines without notifying the server.
func (a *Agent) shutdown() {
	a.muted.Store(true)
	close(a.stop)
	if a.conn != nil {
		_ = a.conn.Close() // muted, so close_notify is not sent
	}
	a.pipe.end()
	for _, sock := range a.sockets {
		_ = sock.Close()
	}
	a.running.Wait()
}
