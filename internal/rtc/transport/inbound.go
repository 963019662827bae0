package transport

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

const (
	// maxRestarts limits how often a layer may change its SSRC.
	maxRestarts = 16
	// trackBuffer is the size of a track's read buffer, in bytes.
	trackBuffer = 1 << 20
	// trackPackets limits the packets in that buffer. Each takes memory that its size does not count.
	trackPackets = 1 << 13
	// unmatchedRetention is how long a packet that matches no track affects the
	// diagnosis.
	unmatchedRetention = 5 * time.Second
	// maxPacket is the size of the largest accepted RTP packet, in bytes.
	maxPacket = 2048
)

// inbound demultiplexes a publisher's decrypted packets into tracks. Payload types are
// unique unless SSRCs are announced, so they identify the section even for publishers
// that announce no SSRC.
//
// Its mediaReceiver calls handleRTP, handleRTCP, announces and its feedback methods one at a time.
type inbound struct {
	owner    inboundOwner
	formats  [128]format
	sections []*inboundSection
	twccID   uint8 // 0 if transport-wide feedback was not negotiated

	mu     sync.Mutex // guards tracks and closed
	tracks map[uint32]*IncomingTrack
	closed bool

	// lastUnmatched is the arrival time of the last packet that matched no track, in
	// Unix nanoseconds, or 0.
	lastUnmatched atomic.Int64
	received      atomic.Uint64 // see Usage.Bytes

	earlier map[uint32]earlierPackets // by SSRC; nil unless the publisher is resumed

	twcc  *twcc.Recorder
	since time.Time
	remb  *rembEstimator // nil unless the video, or audio without video, has REMB and no transport-wide feedback
}

// format is the meaning of a payload type.
type format struct {
	section *inboundSection
	rtx     bool // RFC 4588 retransmissions of the section's codec
	// other is the payload type's meaning in another section, if there is one. Both
	// sections then announce their SSRCs.
	other *format
}

// forSSRC returns the meaning of the payload type in a packet with this SSRC.
func (f format) forSSRC(ssrc uint32) format {
	if f.other != nil {
		if l := f.other.section.layers[0]; ssrc == l.ssrc || ssrc == l.rtxSSRC {
			return *f.other
		}
	}
	return f
}

// inboundSection is an accepted m-section.
type inboundSection struct {
	kind           string
	codec          negotiate.Codec
	redPayloadType uint8 // 0 if RED was not negotiated
	extensions     map[uint8]packet.ExtensionKind
	layers         []*inboundLayer // a single layer without a rid if simulcast was not negotiated
	// IDs of the header extensions that identify a packet's layer; 0 if not negotiated.
	ridID, repairedID uint8
}

// inboundLayer is one stream of a section.
type inboundLayer struct {
	rid     string
	ssrc    uint32 // announced in the offer; 0 if not
	rtxSSRC uint32 // announced in the offer or learned from packets; 0 if unknown
	// earlierSSRC is the SSRC that an earlier process has seen with the rid, or 0.
	earlierSSRC uint32

	track    *IncomingTrack // the current stream
	restarts int
	early    senderReport // the last one of the announced SSRC before its first packet
}

// inboundOwner is the part of a Publisher that inbound uses.
type inboundOwner interface {
	track(*IncomingTrack) bool // announces a new stream; false rejects it
	feedback([]rtcp.Packet) error
}

// newInbound returns a demultiplexer for the sections.
func newInbound(owner inboundOwner, sections []*inboundSection) *inbound {
	in := &inbound{
		owner:    owner,
		sections: sections,
		tracks:   make(map[uint32]*IncomingTrack),
		since:    time.Now(),
	}
	add := func(pt uint8, f format) {
		if other := in.formats[pt]; other.section != nil {
			f.other = &other
		}
		in.formats[pt] = f
	}
	for _, s := range sections {
		if s.codec.NeedsREMB() && (s.kind == "video" || len(sections) == 1) {
			in.remb = new(rembEstimator)
		}
		add(s.codec.PayloadType&0x7f, format{section: s})
		if rtx := s.codec.RTXPayloadType & 0x7f; rtx != 0 {
			add(rtx, format{section: s, rtx: true})
		}
		if red := s.redPayloadType & 0x7f; red != 0 {
			add(red, format{section: s})
		}
	}
	return in
}

// setExtensions sets the negotiated header extensions of each section. It is called
// before the answer is sent, so no packet can arrive concurrently.
func (in *inbound) setExtensions(extensions [][]negotiate.Extension, transportCC bool) {
	for i, s := range in.sections {
		if i >= len(extensions) {
			return
		}
		for _, e := range extensions[i] { //nolint:gosec // the index is checked above
			s.extensions[e.ID] = e.Kind
			switch e.Kind {
			case negotiate.ExtensionRID:
				s.ridID = e.ID
			case negotiate.ExtensionRepairedRID:
				s.repairedID = e.ID
			case negotiate.ExtensionSendTime:
				if in.remb != nil {
					in.remb.sendTimeID = e.ID
				}
			default:
			}
			if e.Kind == packet.ExtensionTransportCC && transportCC {
				in.twccID = e.ID // the same in all sections (RFC 8843 section 9.2)
				in.twcc = twcc.NewRecorder(randomSSRC())
			}
		}
	}
}

// announces reports whether a packet with this header could start a new track.
func (in *inbound) announces(h *rtp.Header) bool {
	f := in.formats[h.PayloadType&0x7f].forSSRC(h.SSRC)
	return h.SSRC != 0 && f.section != nil && !f.rtx && f.section.track(h.SSRC) == nil
}

// handleRTP handles one decrypted RTP packet, whose first n bytes were parsed into h.
func (in *inbound) handleRTP(p []byte, h *rtp.Header, n int, now time.Time) {
	if h.Version != 2 || len(p) > maxPacket {
		return
	}
	payload := len(p) - n
	if h.Padding {
		// The padding length includes its own octet (RFC 3550 section 5.1).
		padding := int(p[len(p)-1])
		payload -= padding
		if padding == 0 || payload < 0 {
			return
		}
	}
	in.recordArrival(h, now)
	if e := in.remb; e != nil {
		e.packet(len(p), h.GetExtension(e.sendTimeID), now)
	}
	f := in.formats[h.PayloadType&0x7f].forSSRC(h.SSRC)
	switch {
	case h.SSRC == 0: // libwebrtc's bandwidth probes
	case f.section == nil:
		in.lastUnmatched.Store(now.UnixNano())
	case f.rtx:
		f.section.repair(p, h, n, now)
	default:
		if t := in.stream(f.section, h); t != nil {
			if lost := t.reception.packet(h.SequenceNumber, h.Timestamp, now); in.remb != nil {
				in.remb.interval.lost += lost
			}
			in.received.Add(uint64(payload))
			t.put(p, now)
		}
	}
}

// repair restores the original packet from an RTX packet, whose payload starts with the
// original sequence number (RFC 4588). It overwrites p.
func (s *inboundSection) repair(p []byte, h *rtp.Header, headerLen int, now time.Time) {
	end := len(p)
	if h.Padding {
		end -= int(p[end-1])
	}
	if end-headerLen < 2 {
		return // only padding: a bandwidth probe
	}
	number := binary.BigEndian.Uint16(p[headerLen:])
	t := s.repairedTrack(h, number)
	if t == nil {
		return
	}
	b := p[2:end]
	copy(b, p[:headerLen]) // move the header over the original sequence number
	b[0] &^= 0x20          // clear the padding bit
	b[1] = b[1]&0x80 | s.codec.PayloadType
	binary.BigEndian.PutUint16(b[2:], number)
	binary.BigEndian.PutUint32(b[8:], t.SSRC)
	t.put(b, now)
}

// stream returns the track for a packet of section s, creating it if necessary, or nil
// if the packet matches none. A publisher that announced no SSRC may restart the stream
// with another one.
func (in *inbound) stream(s *inboundSection, h *rtp.Header) *IncomingTrack {
	if t := s.track(h.SSRC); t != nil {
		return t
	}
	l := s.layer(h)
	if l == nil || l.ssrc != 0 && l.ssrc != h.SSRC || l.restarts == maxRestarts || in.ssrcInUse(h.SSRC) {
		in.lastUnmatched.Store(time.Now().UnixNano())
		return nil
	}
	l.restarts++
	if l.rid != "" {
		l.rtxSSRC = 0 // the new stream has a new RTX SSRC
	}
	t := newIncomingTrack(s, l.rid, h.SSRC, in.owner.feedback)
	if !in.owner.track(t) {
		return nil
	}
	if l.early.isNear(h.Timestamp, s.codec.ClockRate) {
		l.early.deliver(t)
	}
	in.replayEarlier(t, h.SequenceNumber)
	in.mu.Lock()
	defer in.mu.Unlock()
	if old := l.track; old != nil {
		delete(in.tracks, old.SSRC)
		old.end()
	}
	if in.closed {
		t.end()
	}
	in.tracks[t.SSRC] = t
	l.track = t
	return t
}

// ssrcInUse reports whether a track already has this SSRC. An SSRC identifies one
// stream (RFC 3550 section 8.1), so two sections cannot share it.
func (in *inbound) ssrcInUse(ssrc uint32) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.tracks[ssrc] != nil
}

// lastUnmatchedAt returns when the last packet that matched no track arrived, or the
// zero time.
func (in *inbound) lastUnmatchedAt() time.Time { return unixTime(in.lastUnmatched.Load()) }

// sentFromUnknownAddr reports whether packets with the SSRC of one of the tracks
// recently arrived from an address that belongs to no session.
func (in *inbound) sentFromUnknownAddr(s *mux.Traces, now time.Time) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	for ssrc := range in.tracks {
		if s.HasSSRC(ssrc, now) {
			return true
		}
	}
	return false
}

// recordArrival records the arrival of a packet for transport-wide feedback.
func (in *inbound) recordArrival(h *rtp.Header, now time.Time) {
	if in.twccID == 0 {
		return
	}
	ext := h.GetExtension(in.twccID)
	if len(ext) < 2 {
		return
	}
	in.twcc.Record(h.SSRC, binary.BigEndian.Uint16(ext), now.Sub(in.since).Microseconds())
}

// twccFeedback returns the pending transport-wide feedback.
func (in *inbound) twccFeedback() []rtcp.Packet {
	if in.twccID == 0 {
		return nil
	}
	return in.twcc.BuildFeedbackPacket()
}

// rembFeedback updates the bandwidth estimate and returns it, or nil if there is none.
func (in *inbound) rembFeedback(ssrc uint32, now time.Time) []rtcp.Packet {
	if in.remb == nil {
		return nil
	}
	remb := &rtcp.ReceiverEstimatedMaximumBitrate{SenderSSRC: ssrc, Bitrate: float32(in.remb.update(now))}
	in.mu.Lock()
	defer in.mu.Unlock()
	remb.SSRCs = slices.Sorted(maps.Keys(in.tracks))
	if len(remb.SSRCs) == 0 {
		return nil
	}
	return []rtcp.Packet{remb}
}

// report returns a receiver report, or nil if nothing has been received.
func (in *inbound) report(ssrc uint32, now time.Time) []rtcp.Packet {
	in.mu.Lock()
	var blocks []rtcp.ReceptionReport
	for _, t := range in.tracks {
		if block, ok := t.reception.report(now); ok {
			blocks = append(blocks, block)
		}
	}
	in.mu.Unlock()
	if len(blocks) == 0 {
		return nil
	}
	return []rtcp.Packet{&rtcp.ReceiverReport{SSRC: ssrc, Reports: blocks}}
}

// close ends all tracks.
func (in *inbound) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	for _, t := range in.tracks {
		t.end()
	}
}
