package srt

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/datarhei/gosrt/crypto"
	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/internal/base/pending"
)

// encoder is a caller that has sent its conclusion handshake. It implements bridge.Encoder.
type encoder struct {
	listener  *Listener
	peer      peer
	remote    netip.AddrPort
	handshake packet.CIFHandshake
	valid     bool // all of the handshake was parsed
	request   bridge.Request
	pending   *pending.Entry
	keys      crypto.Crypto // nil without encryption

	// listener.mu guards these.
	response *packet.CIFHandshake // nil before the decision
	localID  uint32               // 0 unless accepted
}

func (e *encoder) serve(handle func(bridge.Encoder)) {
	l := e.listener
	defer l.remove(e)
	if code, reason := e.check(); code != 0 {
		if count := l.config.WrongPassphrase; code == rejectBadSecret && count != nil && count(e.remote.Addr().Unmap()) {
			code = rejectStatus + http.StatusTooManyRequests
		}
		e.rejectAndLog(code, reason)
		return
	}
	handle(e)
	e.Refuse(http.StatusServiceUnavailable, "") // unless handle has decided
	l.mu.Lock()
	defer l.mu.Unlock()
	key := socketKey{e.remote, e.localID}
	if r := l.receivers[key]; r != nil {
		r.close()
		delete(l.receivers, key)
	}
}

// check sets the request and the keys, or returns why the caller must be rejected.
func (e *encoder) check() (code packet.HandshakeType, reason string) {
	const cipherCTR = 2
	h, passphrase := &e.handshake, e.listener.config.Passphrase
	switch {
	case !e.valid:
		return rejectStatus + http.StatusBadRequest, "the handshake is malformed, or the stream ID exceeds 512 bytes"
	case h.Version != 5 || !h.HasHS:
		return rejectVersion, "SRT 1.3 or later is required"
	case h.SRTHS.SRTFlags.STREAM || h.HasCongestionCtl && h.CongestionCtl != "live":
		return rejectCongestion, "only live mode is supported"
	case !h.HasKM && passphrase != "":
		return rejectUnsecure, "a passphrase is required"
	case h.HasKM && passphrase == "":
		return rejectUnsecure, "the caller has a passphrase, but this node has none"
	case h.HasKM && h.SRTKM.Cipher != cipherCTR:
		return rejectUnsecure, "only AES-CTR is supported"
	case h.HasKM && !e.listener.derivations.Allow(ratelimit.Subnet(e.remote.Addr())):
		return rejectStatus + http.StatusTooManyRequests, "the address has tried too many passphrases"
	case h.HasKM:
		var err error
		e.keys, err = crypto.NewWithMode(int(h.SRTKM.KLen), crypto.ModeCTR)
		if err != nil || e.keys.UnmarshalKM(h.SRTKM, passphrase) != nil {
			return rejectBadSecret, "the passphrase is wrong"
		}
	}
	id := cmp.Or(h.StreamId, e.listener.config.DefaultStreamID)
	if id == "" {
		return rejectStatus + http.StatusBadRequest, "the caller has no stream ID, and the node has no --srt-default-stream-id"
	}
	var ok bool
	e.request, ok = ParseStreamID(id)
	if !ok {
		return rejectStatus + http.StatusBadRequest, "the stream ID must be " + StreamIDForms
	}
	v := h.SRTHS.SRTVersion
	e.request.Remote, e.request.Agent = e.remote.Addr().Unmap(), fmt.Sprintf("SRT/%d.%d.%d", v>>16, byte(v>>8), byte(v))
	return 0, ""
}

func (e *encoder) Request() bridge.Request { return e.request }

// Pending lets pending.Of find the caller's entry.
func (e *encoder) Pending() *pending.Entry { return e.pending }

func (e *encoder) Accept() (bridge.Reader, error) {
	e.pending.Admit()
	l, h := e.listener, e.handshake
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.response != nil || isClosed(l.closed) {
		return nil, net.ErrClosed
	}
	for e.localID == 0 || l.receivers[socketKey{e.remote, e.localID}] != nil {
		e.localID = randomID()
	}
	latency := min(max(l.config.Latency, time.Duration(h.SRTHS.SendTSBPDDelay)*time.Millisecond), maxLatency)
	r := newReceiver(e.peer, h.InitialPacketSequenceNumber.Val(), latency)
	r.keys, r.passphrase = e.keys, l.config.Passphrase
	l.receivers[socketKey{e.remote, e.localID}] = r
	h.SRTSocketId, h.SRTHS = e.localID, liveMode(latency)
	h.MaxTransmissionUnitSize, h.MaxFlowWindowSize = min(h.MaxTransmissionUnitSize, mtu), windowSize
	e.respond(h)
	l.handlers.Go(r.run)
	return &reader{from: r}, nil
}

// Refuse sends rejection 1000 + status. SRT cannot carry the text.
func (e *encoder) Refuse(status int, _ string) { e.reject(rejectStatus + packet.HandshakeType(status)) }

func (e *encoder) rejectAndLog(code packet.HandshakeType, reason string) {
	if e.listener.logLimit.Allow() {
		e.listener.config.Log.Warn("SRT caller refused", "remote", e.remote.Addr().Unmap(), "reason", reason)
	}
	e.reject(code)
}

func (e *encoder) reject(code packet.HandshakeType) {
	e.listener.mu.Lock()
	defer e.listener.mu.Unlock()
	if e.response == nil {
		h := e.handshake
		h.HandshakeType, h.ExtensionField, h.HasHS, h.HasKM = code, 0, false, false
		e.respond(h)
	}
}

// respond requires listener.mu.
func (e *encoder) respond(h packet.CIFHandshake) {
	h.HasSID, h.HasCongestionCtl = false, false
	e.response = &h
	e.peer.control(packet.CTRLTYPE_HANDSHAKE, 0, &h)
}
