package egress

import (
	"math/rand/v2"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// binding is one source of a stream, from Bind to Unbind or the next Bind.
type binding struct {
	source  packet.Source
	format  packet.Format
	delays  bool         // the source sets its own playout delay
	invalid bool         // Forsake has disabled retransmission from this binding
	open    bool         // the first packet was sent, and the fields below are set
	first   uint64       // its sequence number
	newest  uint64       // highest sequence number seen
	offset  uint32       // outgoing minus incoming timestamp
	overlap overlap      // frames that get a larger offset
	retimed *retiming    // see RetimeStart; nil if no frame was retimed
	shift   pictureShift // offset for picture IDs
	times   sourceTimes
	ended   time.Duration // see Viewer.age; valid once the binding is not current
	// lastArrival is the latest Packet.Arrived of the packets sent, in Unix nanoseconds.
	lastArrival int64

	// keyframeDue is when the source expects its next keyframe, in Unix nanoseconds, or 0.
	keyframeDue int64

	keyframes *keyframeFilter // only after BindKeyframes
}

// maxGap is the largest jump in sequence numbers that is passed on as loss; a larger
// one is closed. A receiver would mistake half the number space for a step back.
const maxGap = 1 << 14

// Stream is one media section of a viewer. It has one SSRC, and continuous sequence
// numbers and timestamps across any number of sources.
type Stream struct {
	viewer        *Viewer
	kind, mid     string
	ssrc, rtxSSRC uint32

	fecSSRC        uint32 // 0 without FlexFEC
	fecPayloadType uint8
	form           headerForm

	// SetPlayoutDelay and AdaptPlayoutDelay change these under Viewer.mu.
	ids          extensionIDs
	buffer       *adaptiveBuffer // nil without AdaptPlayoutDelay
	playoutDelay uint32          // see header

	retimesStart, protectsKeyframe bool // see RetimeStart and ProtectNextKeyframe; guarded by Viewer.mu

	// Guarded by Viewer.mu.
	waitKey     bool // drop packets until a keyframe
	current     *binding
	catchup     *catchup // nil while no packet waits for the pacer
	idle        *catchup // of the last live packets that waited, for reuse; may be nil
	repairs     []repair // retransmissions that wait for the pacer, by index
	past        history
	used        indexWindow
	next        uint64        // packet index after the newest one assigned
	reached     uint64        // packet index after the newest one sent
	rtxNext     uint64        // like next, for the RTX SSRC
	fecNext     uint64        // and for the FlexFEC SSRC
	sent        bool          // a packet was sent, and the fields below are set
	payloadType uint8         // of the last binding that was opened
	repeats     uint8         // how many more packets are sent twice; see repeatAtCodecChange
	last        uint32        // newest timestamp sent
	ahead       uint32        // timestamp excess; see timestampStep
	skipsUntil  uint32        // the silence in milliseconds at which skipsOverdueAudio gives up; 0 until it begins
	sentAt      time.Duration // when the first packet with the timestamp last was sent; see Viewer.age
	lastAt      time.Time     // when it arrived at the gateway, plus binding.movedBy
	lastMapping timeMapping   // maps last to its capture time
	lastIDs     pictureIDs    // picture IDs of the newest frame sent
	frameStart  uint64        // index of that frame's first packet
	keyStart    uint64        // index of the newest keyframe's first packet
	repairFrom  uint64        // packets with lower indexes are not retransmitted; see skipRepairs

	packets, octets       uint32 // for sender reports
	rtcpIndex             uint32 // SRTCP index of the last packet sent
	lost, highestReported uint32 // cumulative loss and highest sequence number of the last receiver report
	inPacer               bool   // the stream is in the shard's pacer
	meanSize              uint16 // of recent audio payloads
	retransmits           *retransmitLog
	checksums             *checksumLog // only if NACKs are answered without RTX
	addedMarkers          *indexWindow // the packets sent with MarkerAdded; nil before the first

	replays    replayState
	blindStart blindStart

	queue queue
}

func newStream(v *Viewer, c StreamConfig) *Stream {
	s := &Stream{
		viewer: v, kind: c.Kind, mid: c.MID, ssrc: c.SSRC, rtxSSRC: c.RTXSSRC,
		fecSSRC: c.FECSSRC, fecPayloadType: c.FECPayloadType,
		ids: newExtensionIDs(c.Extensions),
		// Start at a random sequence number (RFC 3550 section 5.1) in the lower half,
		// so that a receiver that misses the first packets cannot misjudge the rollover
		// counter (RFC 3711 section 3.3.1).
		next:    1 + rand.Uint64N(1<<15-1), //nolint:gosec // unpredictability is not needed under SRTP
		rtxNext: 1 + rand.Uint64N(1<<15-1), //nolint:gosec // as above
		fecNext: 1 + rand.Uint64N(1<<15-1), //nolint:gosec // as above
	}
	s.reached = s.next
	s.form = s.ids.form(c.MixedExtensions)
	return s
}

// Bind makes src the source of the stream. backlog holds the packets to send first,
// oldest first and starting with a keyframe. It is paced, and packets written meanwhile
// queue behind it. It is not copied and may be shared between streams, so it must not
// be modified. The caller must ensure that no packet is written between taking the
// backlog and calling Bind.
//
// The first packet continues the stream's sequence numbers without a gap, and its
// timestamp advances by the elapsed time.
func (s *Stream) Bind(src packet.Source, f packet.Format, backlog []*packet.Packet) {
	s.bind(&binding{source: src, format: f}, backlog, len(backlog) == 0)
}

// Join is like Bind for a keyframe that has just arrived and the packets after it. They
// are sent without pacing, as if by Write.
func (s *Stream) Join(src packet.Source, f packet.Format, packets []*packet.Packet) {
	s.bind(&binding{source: src, format: f}, nil, len(packets) == 0)
	for _, p := range packets {
		s.Write(p)
	}
}

// bind implements Bind, BindKeyframes and Join. If request is set and the stream must wait for a
// keyframe, it requests one.
func (s *Stream) bind(b *binding, backlog []*packet.Packet, request bool) {
	now, src := time.Now(), b.source
	b.times.read(src, now)
	b.keyframeDue = nextKeyframe(src)

	v := s.viewer
	out := v.plane.borrowBatch(v)
	v.mu.Lock()
	if v.stopped {
		v.mu.Unlock()
		v.plane.returnBatch(out)
		return
	}
	s.flushQueue(out, now)
	s.endBinding()
	s.current = b
	s.setFlow(v.shard.scheduler.join(src, s.kind))
	s.waitKey = s.kind == "video" && len(backlog) == 0
	if len(backlog) > 0 {
		s.catchup = newCatchup(s, backlog)
		if v.live() {
			s.startBacklog(now)
		}
	}
	request = request && s.waitKey
	lostStart, replay := s.replays.start, request && s.replays.paused && s.takeReplay(now, true)
	s.replays.paused = b.keyframes != nil
	v.mu.Unlock()
	v.plane.returnBatch(out)
	if request {
		src.RequestKeyframe()
	}
	if replay {
		lostStart()
	}
}

// Offset returns the stream's timestamp minus its source's, modulo 2^32, or false if
// nothing from the source has been sent. It is 0 for the first source. It changes with
// each new source and when a catch-up skips to a keyframe.
func (s *Stream) Offset() (ticks uint32, ok bool) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	if s.current == nil || !s.current.open {
		return 0, false
	}
	return s.current.offset, true
}

// Hold abandons any catch-up. Call it when the source will write nothing until it is
// bound again. Sender reports continue.
func (s *Stream) Hold() {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	if s.catchup != nil {
		s.abandon()
	}
}

// Unbind stops sending from src; it does nothing when another source is bound.
func (s *Stream) Unbind(src packet.Source) {
	now := time.Now()
	var c sourceTimes
	c.read(src, now)
	v := s.viewer
	out := v.plane.borrowBatch(v)
	v.mu.Lock()
	if s.current != nil && s.current.source == src {
		s.flushQueue(out, now)
		s.current.times = c
		s.endBinding()
	}
	v.mu.Unlock()
	v.plane.returnBatch(out)
}

// endBinding ends the current binding. Viewer.mu must be held.
func (s *Stream) endBinding() {
	if s.current != nil {
		s.current.ended = s.viewer.age(time.Now())
		if b := s.current; b.open {
			s.lastMapping = timeMapping{b.times, b.offset, b.format.ClockRate}
		}
		s.setFlow(nil)
		s.viewer.shard.scheduler.leave(s.current.source)
		s.current = nil
	}
	s.catchup, s.repairs = nil, nil
}

// abandon ends a catch-up early. Video resumes at the next keyframe. Viewer.mu must be
// held.
func (s *Stream) abandon() {
	s.catchup = nil
	s.waitKey = s.kind == "video"
}

// forward sends a packet of the current binding for the first time, unless it must be
// dropped. Viewer.mu must be held and the keys set.
func (s *Stream) forward(out *batch, p *packet.Packet, now time.Time) {
	b := s.current
	if s.waitKey && (!p.Key || b.open && p.Seq <= b.newest) {
		return
	}
	if len(p.Payload) > maxPayload {
		s.viewer.plane.count.oversize.Add(1)
		return // a gap, as if it had been lost
	}
	isOmitted := len(p.Payload) == 0 || s.skipsOverdueAudio(p, now)
	switch {
	case !b.open && isOmitted:
		return
	case !b.open:
		s.openBinding(out, p, now)
	case s.waitKey: // after abandon
		s.jump(p)
	case !isOmitted:
		s.hurryOverdueVideo(p, now)
		b = s.current
	}
	var index uint64
	switch {
	case p.Seq > b.newest && isOmitted:
		s.advance(p)
		s.past.begin(b, p.Seq+1, s.next-1)
		s.next--
		return
	case p.Seq > b.newest:
		s.advance(p)
		index = s.next - 1
	default: // late: use the gap that it left
		var ok bool
		if index, ok = s.past.index(b, p.Seq); !ok {
			return
		}
	}
	s.send(out, p, index, now)
}

// jump maps p to the next outgoing index, without a gap.
func (s *Stream) jump(p *packet.Packet) {
	s.waitKey = false
	s.current.newest = p.Seq - 1
	s.past.begin(s.current, p.Seq, s.next)
}

// skip makes the next keyframe directly follow the last packet sent, in both sequence
// numbers and time. A timestamp jump over the dropped media would make the receiver
// delay the frame. The effect is that of a source change, except that earlier packets
// can still be retransmitted. Viewer.mu must be held.
func (s *Stream) skip(now time.Time) {
	before := s.current
	before.ended = s.viewer.age(now)
	s.current = &binding{source: before.source, format: before.format, times: before.times, keyframeDue: before.keyframeDue}
	s.lastAt = now // the last packet sent arrived long ago
	s.lastMapping, s.ahead = timeMapping{}, 0
}

// advance assigns the next index to p, the newest packet so far, and reserves indexes
// for the packets missing before it.
func (s *Stream) advance(p *packet.Packet) {
	b := s.current
	gap := p.Seq - b.newest
	// Gaps accumulate while only padding arrives, which is not sent. The receiver must
	// see a packet before half the number space has passed (RFC 3711 section 3.3.1).
	if gap > maxGap || s.next+gap > s.reached+maxGap {
		s.past.begin(b, p.Seq, s.next)
		gap = 1
	}
	b.newest = p.Seq
	s.next += gap
}

// send encrypts and sends p under index, unless that index has been used.
func (s *Stream) send(out *batch, p *packet.Packet, index uint64, now time.Time) {
	if !s.used.take(index) {
		return
	}
	s.reached = max(s.reached, index+1)
	v, b := s.viewer, s.current
	s.retime(p, now)
	h := s.header(b, p, index)
	if s.usesTransportCC(b) && s.sendLog() != nil {
		v.assignTransportSeq(&h)
	}
	blocks, onDemand := s.blocksFor(p, now)
	if b.format.NACK && !s.rtx(b) && !onDemand { // those blocks could not be repeated
		if s.checksums == nil {
			s.checksums = new(checksumLog)
		}
		s.checksums.record(p, h.timestamp, index, v.age(now))
	}
	if p.MarkerAdded {
		s.recordAddedMarker(index)
	}
	b.shift.observe(p)
	size := s.transmit(out, &h, b, p, blocks, index)
	if l := s.adaptedLink(); l != nil && h.hasTransport {
		l.rtxType = b.format.RTXPayloadType
	}
	s.account(&h, size, now)

	if !s.sent || int32(h.timestamp-s.last) > 0 {
		s.last, s.lastAt, s.frameStart = h.timestamp, arrivalOf(p, now).Add(b.movedBy(p)), index
		s.lastIDs.record(p, b.shift)
		s.sentAt, s.skipsUntil = v.age(now), 0
	}
	if p.Key { // its parameter sets may have gone ahead
		s.keyStart = max(s.keyStart, min(s.frameStart, index))
		s.replays.keyframe, s.replays.damaged = v.age(arrivalOf(p, now)), false
	}
	b.lastArrival = max(b.lastArrival, p.Arrived.UnixNano())
	s.sent = true
	s.packets++
	s.octets += uint32(len(p.Payload))
	v.spare.earn(len(p.Payload))
	v.stats.Packets++
	v.stats.Bytes += uint64(len(p.Payload))
	out.packets++
	out.bytes += uint64(len(p.Payload))
	if s.kind != "video" {
		s.sentAudio(out, p, blocks, onDemand)
		return
	}
	if index < s.next-1 { // the publisher has repaired it
		s.buffer.observe(s.lateness(b, p), now)
	}
	s.protect(out, &h, p, index, now)
	if s.repeats > 0 {
		s.repeats--
		s.retransmit(out, lookup{from: b, in: p.Seq, index: index}, p, now)
	}
	if p.Marker && s.frameStart == s.keyStart && h.timestamp == s.last {
		v.stats.Keyframes++
	}
	v.stats.Arrival.sent(len(p.Payload))
	if v.stats.FirstVideo.IsZero() {
		v.stats.FirstVideo = now
	}
}

// account records a packet that was sent for the stream, other than padding. Viewer.mu must be held.
func (s *Stream) account(h *header, size int, now time.Time) {
	if s.kind == "video" {
		s.useCredit(size, h.ssrc != s.ssrc)
	}
	switch l := s.adaptedLink(); {
	case !h.hasTransport:
	case l != nil:
		l.sent(h, size, now)
	default:
		s.catchup.log.sent(h.transportSeq, size, now)
	}
}

// header returns the RTP header for a packet of b at index. It is deterministic, so a
// retransmission has the same header. Only with RTX can the playout delay differ.
func (s *Stream) header(b *binding, p *packet.Packet, index uint64) header {
	return header{
		payloadType: b.format.PayloadType,
		marker:      p.Marker,
		seq:         uint16(index),
		timestamp:   b.timestamp(p),
		ssrc:        s.ssrc,
		mid:         s.mid,
		ids:         &s.ids,
		form:        s.form,
		forward:     p.Extensions,

		// On every packet, because the kernel splits only runs of equal size.
		playoutDelay: s.playoutElement(b, p),
	}
}

// transmit encrypts a packet into the batch and returns its size. It copies the shared
// payload first only if the picture IDs change.
func (s *Stream) transmit(out *batch, h *header, b *binding, p *packet.Packet, blocks []packet.Block, index uint64) (size int) {
	if len(blocks) > 0 {
		return s.transmitRED(out, h, b.format, blocks, p.Payload, index)
	}
	v := s.viewer
	buf := out.reserve()
	n, payload := h.put(buf), p.Payload
	if b.shift.changes(p) {
		payload = buf[n : n+b.shift.copyPayload(buf[n:], p)]
	}
	n = v.rtpOut.Encrypt(buf, n, payload, h.ssrc, index)
	out.add(v.to, n)
	return n
}

// arrivalOf returns p.Arrived, or now if that is unset.
func arrivalOf(p *packet.Packet, now time.Time) time.Time {
	if p.Arrived.IsZero() {
		return now
	}
	return p.Arrived
}
