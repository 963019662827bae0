package bench

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
)

// viewer is a minimal WHEP client. It sends an offer, connectivity checks, a DTLS
// handshake, consent checks and receiver reports, and decodes no media.
type viewer struct {
	fleet   *fleet
	number  int  // selects its keep-alive slot
	sampled bool // decrypts and reads stamps
	sock    socket
	session string // session URL
	profile srtp.ProtectionProfile
	pipe    *pipe // carries the DTLS handshake

	// Written only by the join, and read after it has finished.
	start       time.Time
	answered    time.Duration // POST to 201
	connectTime time.Duration // POST to keys

	// The rest is guarded by fleet.mu.
	check     checker
	answer    *answer
	remote    netip.AddrPort
	checked   chan struct{} // capacity 1: a check was answered
	consented time.Time     // when the last check was answered
	connected bool          // the SRTP keys are installed
	settled   bool          // was connected when the measurement started
	ended     bool          // closed by the server or by consent expiry
	flight    [][]byte      // our last DTLS flight, if it is the final one of the handshake

	feedback *feedback  // nil unless it is browser-like
	link     *lossyLink // nil without Config.Loss

	early []datagram // media that arrived before the keys

	in, out    *srtp.Context
	plain      []byte
	header     rtp.Header
	tracks     [2]track
	stamps     stampReader
	numbers    tally
	firstMedia time.Time
	firstKey   time.Time // sampled viewers only

	undecryptable uint64
}

// The tracks of a viewer.
const (
	audio = iota
	video
)

// track holds the receive statistics of one track.
type track struct {
	sequence
	packets, bytes uint64

	// At the last report (RFC 3550 section 6.4.1).
	reportedExpected, reportedMissing uint64
}

// count records a packet of wire bytes.
func (t *track) count(ssrc uint32, number uint16, wire int) {
	t.packets++
	t.bytes += uint64(wire)
	t.add(ssrc, number)
}

// readsWhole reports whether the viewer needs whole packets and their arrival times.
func (v *viewer) readsWhole() bool { return v.sampled || v.feedback != nil }

// totals returns the viewer's counters. The caller must hold fleet.mu.
func (v *viewer) totals() (t totals) {
	for i := range v.tracks {
		k := &v.tracks[i]
		t.packets += k.packets
		t.bytes += k.bytes
		t.missing += k.missing()
		t.late += k.late
		t.duplicates += k.duplicates
	}
	t.stamps, t.stampsMissing, t.stampsLate = v.numbers.total, v.numbers.missing(), v.numbers.late
	t.undecryptable = v.undecryptable
	if v.feedback != nil {
		t.requested, t.repaired = v.feedback.requested, v.feedback.repaired
	}
	if v.sock != nil {
		t.drops = v.sock.drops()
	}
	return t
}

// handle demultiplexes a datagram (RFC 7983 section 7). b may be truncated, and wire is
// the full length. arrival is in Unix nanoseconds, or 0 if unknown. The caller must
// hold fleet.mu, as for all methods below.
func (v *viewer) handle(b []byte, wire int, arrival int64, now time.Time) {
	if len(b) < 2 {
		return
	}
	switch first := b[0]; {
	case first < 4:
		if wire == len(b) {
			v.handleSTUN(b, now)
		}
	case first >= 20 && first < 64:
		v.handleDTLS(b)
	case first >= 128 && first < 192:
		if b[1] >= 192 && b[1] <= 223 { // RFC 5761 section 4
			v.handleRTCP(b, now)
		} else if !v.link.loses() {
			v.handleRTP(b, wire, arrival, now)
		}
	}
}

func (v *viewer) handleSTUN(b []byte, now time.Time) {
	success, reply := v.check.handle(b, v.remote)
	if success {
		v.consented = now
		select {
		case v.checked <- struct{}{}:
		default: // already signalled
		}
	}
	if reply != nil && v.remote.IsValid() {
		_ = v.sock.send(reply) // the server retransmits on loss
	}
}

// Content types of DTLS records (RFC 5246 section 6.2.1).
const (
	recordAlert     = 21
	recordHandshake = 22
)

func (v *viewer) handleDTLS(b []byte) {
	switch {
	case !v.connected:
		if v.pipe != nil { // otherwise it preceded the answer and will be retransmitted
			v.pipe.deliver(b)
		}
	case b[0] == recordAlert:
		v.ended = true
	case b[0] == recordHandshake:
		// The server missed our final flight (RFC 6347 section 4.2.4).
		for _, datagram := range v.flight {
			_ = v.sock.send(datagram) // the server retransmits on loss
		}
	}
}

func (v *viewer) handleRTP(b []byte, wire int, arrival int64, now time.Time) {
	if len(b) < 12 || v.answer == nil {
		return
	}
	payloadType, number, ssrc := b[1]&0x7f, binary.BigEndian.Uint16(b[2:]), binary.BigEndian.Uint32(b[8:])
	kind := audio
	if v.answer.video.has(payloadType) {
		kind = video
	}
	if v.feedback != nil {
		v.recordArrival(b, cmp.Or(arrival, now.UnixNano()))
		switch {
		case v.answer.fec.has(payloadType): // the viewer relies on retransmissions
			return
		case v.answer.rtx.has(payloadType):
			v.handleRTX(b, arrival, now)
			return
		case kind == video && !v.feedback.repair(number):
			v.requestGap(ssrc, number)
		}
	}
	v.tracks[kind].count(ssrc, number, wire)
	if v.firstMedia.IsZero() {
		v.firstMedia = now
	}
	switch {
	case !v.sampled || wire != len(b):
	case v.connected:
		v.readStamps(kind, b, arrival, now)
	case kind == video && len(v.early) < maxEarly:
		// The server has its keys slightly earlier than the viewer, and its first
		// packets are the keyframe.
		v.early = append(v.early, datagram{bytes.Clone(b), arrival, now})
	}
}

// datagram is a packet that waits for the SRTP keys.
type datagram struct {
	b       []byte
	arrival int64
	now     time.Time
}

// maxEarly limits the packets that wait for keys. It covers a keyframe and the
// following frames at high bitrates.
const maxEarly = 512

// decrypt returns the payload of a packet, which is valid until the next call.
func (v *viewer) decrypt(b []byte) (payload []byte, ok bool) {
	n, err := v.header.Unmarshal(b)
	if err == nil {
		v.plain, err = v.in.DecryptRTP(v.plain[:0], b, &v.header)
	}
	if err != nil || len(v.plain) < n {
		v.undecryptable++
		return nil, false
	}
	payload = v.plain[n:]
	if v.header.Padding && len(payload) > 0 {
		payload = payload[:max(0, len(payload)-int(payload[len(payload)-1]))]
	}
	return payload, true
}

// readStamps decrypts a packet and reads its stamps.
func (v *viewer) readStamps(kind int, b []byte, arrival int64, now time.Time) {
	payload, ok := v.decrypt(b)
	switch {
	case !ok:
	case kind == video:
		v.readVideo(payload, arrival, now)
	case v.settled && arrival != 0:
		if s, ok := readStamp(payload[max(0, len(payload)-stampLen):]); ok {
			v.fleet.latency[audio].add(time.Duration(arrival - s.sent))
		}
	}
}

func (v *viewer) readVideo(payload []byte, arrival int64, now time.Time) {
	keyframe := v.stamps.read(payload, func(s stamp) {
		v.numbers.add(s.number)
		if v.settled && arrival != 0 {
			v.fleet.latency[video].add(time.Duration(arrival - s.sent))
		}
	})
	if keyframe && v.firstKey.IsZero() {
		v.firstKey = now
	}
}

// report returns the next receiver report, encrypted, or nil if no media has arrived.
func (v *viewer) report() ([]byte, error) {
	r := rtcp.ReceiverReport{SSRC: viewerSSRC}
	for i := range v.tracks {
		t := &v.tracks[i]
		if !t.started {
			continue
		}
		missing := t.missing() - t.before
		expected := t.high - t.first + 1
		fraction := uint64(0)
		if expected > t.reportedExpected && missing > t.reportedMissing {
			fraction = (missing - t.reportedMissing) << 8 / (expected - t.reportedExpected)
		}
		t.reportedExpected, t.reportedMissing = expected, missing
		r.Reports = append(r.Reports, rtcp.ReceptionReport{
			SSRC:               t.ssrc,
			FractionLost:       uint8(min(fraction, 255)),
			TotalLost:          uint32(min(missing, 1<<23-1)),
			LastSequenceNumber: uint32(t.high - 1<<16), // cycles and number
		})
		v.link.reportRoundTrip(&r.Reports[len(r.Reports)-1], time.Now())
	}
	if len(r.Reports) == 0 {
		return nil, nil
	}
	raw, err := r.Marshal()
	if err != nil {
		return nil, err
	}
	return v.out.EncryptRTCP(nil, raw, nil)
}
