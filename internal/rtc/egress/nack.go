package egress

import (
	"encoding/binary"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

const (
	// maxRetransmits limits the retransmissions of one packet. A browser asks ten times, and on a
	// full link it may need them all. spareCapacity limits the total.
	maxRetransmits = 10
	// minRetransmitInterval is the minimum time between retransmissions of one packet.
	// Half the RTT is used if that is longer, and the delay of a standing queue is added.
	minRetransmitInterval = 10 * time.Millisecond
	// maxRetransmitInterval limits half the RTT if a retransmission has no second copy. It is less
	// than a browser's interval between requests, each of which is then answered.
	maxRetransmitInterval = 80 * time.Millisecond
	// maxPlainInterval replaces it for video without RTX. GStreamer asks every 40 ms.
	maxPlainInterval = 20 * time.Millisecond
	// maxNACKs limits the sequence numbers handled per RTCP packet. A browser lists up to
	// a thousand after an outage, the oldest first, and a datagram could list six thousand.
	maxNACKs = 1024
	// maxNACKAge is how many packets old a NACKed sequence number may be.
	maxNACKAge = 1 << 14

	// burstLoss is the number of packets lost together that indicates a full queue
	// rather than radio loss.
	burstLoss = 3
	// Between these shares of loss in receiver reports, a link is taken to be lossy, but not full.
	minRadioLoss, maxRadioLoss = 0.01, 0.14
)

// retransmitLog counts the retransmissions of recent packets by index. A stream has one
// only while packets are being lost, because it is most of the stream's memory.
type retransmitLog struct {
	last    time.Duration // time of the last NACK, since Viewer.start
	entries [256]retransmitEntry
}

// retransmitEntry records the retransmissions of one packet in 4 bytes, because each
// lossy viewer has hundreds. The entry's position and tag together cover 20 bits of the
// index, far more than maxNACKAge. The time wraps after a minute, long after the packet
// has expired.
type retransmitEntry struct {
	count uint16 // the count in the low retransmitBits; the index tag above them
	at    uint16 // low bits of the milliseconds since Viewer.start
}

// retransmitBits is wide enough for maxRetransmits.
const retransmitBits = 4

// attempts returns the retransmission count of a packet for which allow has just
// returned true.
func (a *retransmitLog) attempts(index uint64) int {
	return int(a.entries[index%uint64(len(a.entries))].count & (1<<retransmitBits - 1))
}

// isRecent reports whether a packet was retransmitted less than gap ago.
func (a *retransmitLog) isRecent(index uint64, at, gap time.Duration) bool {
	e := &a.entries[index%uint64(len(a.entries))]
	count, packet := e.count&(1<<retransmitBits-1), uint16(index/uint64(len(a.entries)))<<retransmitBits
	return count > 0 && e.count-count == packet && time.Duration(uint16(at.Milliseconds())-e.at)*time.Millisecond < gap
}

// keepRetransmitLog is how long after the last NACK a stream keeps its retransmitLog.
// It is far longer than any packet is requested for.
const keepRetransmitLog = 10 * time.Second

// allow reports whether a packet may be retransmitted, and counts it if so.
func (a *retransmitLog) allow(index uint64, at, gap time.Duration) bool {
	a.last = at
	e := &a.entries[index%uint64(len(a.entries))]
	ms := uint16(at.Milliseconds())
	packet := uint16(index/uint64(len(a.entries))) << retransmitBits
	count := e.count & (1<<retransmitBits - 1)
	if count == 0 || e.count-count != packet {
		*e = retransmitEntry{count: packet | 1, at: ms}
		return true
	}
	if count >= maxRetransmits || time.Duration(ms-e.at)*time.Millisecond < gap {
		return false
	}
	e.at = ms
	e.count++
	return true
}

// lookup identifies a NACKed packet by its source and its outgoing index.
type lookup struct {
	from     *binding
	in       uint64
	index    uint64
	isolated bool // few other packets were requested with it
}

// handleNACK retransmits the packets that a NACK requests (RFC 4585 section 6.2.1).
func (v *Viewer) handleNACK(media uint32, lost nackPairs, now time.Time) {
	var batch [32]lookup
	for left, more := maxNACKs, true; more && left > 0; {
		n := 0
		v.mu.Lock()
		for more && left > 0 && n < len(batch) {
			var seq uint16
			seq, more = lost.next()
			if !more {
				break
			}
			left--
			if l, ok := v.find(media, seq); ok {
				batch[n] = l
				n++
			}
		}
		v.mu.Unlock()
		if v.resend(media, batch[:n], now) {
			v.RequestKeyframe()
		}
	}
}

// find maps an outgoing sequence number to its source packet. Viewer.mu must be held.
func (v *Viewer) find(media uint32, seq uint16) (lookup, bool) {
	s := v.streamOf(media)
	if s == nil {
		return lookup{}, false
	}
	v.stats.NACKs++
	newest := s.next - 1
	age := uint64(uint16(newest) - seq)
	if age > maxNACKAge || age > newest {
		return lookup{}, false
	}
	from, in, ok := s.past.source(newest - age)
	if !ok || from.invalid || !from.format.NACK && !s.rtx(from) {
		return lookup{}, false
	}
	return lookup{from: from, in: in, index: newest - age}, true
}

// resend fetches a batch of packets from their sources and retransmits them. It reports
// whether the viewer needs a keyframe instead.
func (v *Viewer) resend(media uint32, batch []lookup, now time.Time) (needsKeyframe bool) {
	if len(batch) == 0 {
		return false
	}
	var packets [32]*packet.Packet
	for i, l := range batch {
		packets[i] = l.from.source.Packet(l.in)
	}
	out := v.plane.borrowBatch(v)
	defer v.plane.returnBatch(out) // flushes, after Viewer.mu is released
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.streamOf(media)
	if s == nil || !v.live() {
		return false
	}
	s.slowBlindStart(batch, now)
	s.fillCredit(now)
	for i, l := range batch {
		l.isolated = len(batch) <= burstLoss
		switch p := packets[i]; {
		case l.from.invalid, l.index < s.repairFrom: // it may have been invalidated since find
		case p == nil:
			if !s.hasSent(l.index) {
				v.stats.UnsentNACKs++
			}
			needsKeyframe = s.skipRepairs(l) || needsKeyframe
		case p.Seq != l.in || len(p.Payload) > maxPayload:
		case s.mustDeferRepair():
			s.deferRepair(l, p, now)
		default:
			s.resendPacket(out, l, p, now)
		}
	}
	return needsKeyframe
}

// skipRepairs handles a NACK for a packet that its source does not have. If that is video
// which has expired, as after an outage, the frames up to the next keyframe cannot be decoded.
// Retransmitting them would only displace that keyframe and spend the budget for its repair.
// skipRepairs reports whether the keyframe must be requested. Viewer.mu must be held.
func (s *Stream) skipRepairs(l lookup) (request bool) {
	switch {
	case s.kind != "video", !s.hasSent(l.index): // the source may still receive it
		return false
	case l.index < s.keyStart:
		s.repairFrom = s.keyStart
		return false
	}
	s.repairFrom = s.next
	return l.from == s.current
}

// hasSent reports whether a packet has been sent under index. Viewer.mu must be held.
func (s *Stream) hasSent(index uint64) bool { return index <= s.used.high && s.used.has(index) }

// recordAddedMarker makes retransmissions of index keep its marker. Viewer.mu must be held.
func (s *Stream) recordAddedMarker(index uint64) {
	if s.addedMarkers == nil {
		s.addedMarkers = new(indexWindow)
	}
	s.addedMarkers.take(index)
}

// rtx reports whether lost packets of b are retransmitted on the RTX SSRC.
func (s *Stream) rtx(b *binding) bool {
	return b.format.RTXPayloadType != 0 && s.rtxSSRC != 0
}

// repeatAtCodecChange has the first packets of b sent twice if b changes the codec. Chromium decodes
// an H264 keyframe without waiting for the lost packets before its first slice. A new decoder then
// lacks the parameter sets, and the video freezes until the next keyframe.
func (s *Stream) repeatAtCodecChange(b *binding) {
	const beforeFirstSlice = 3 // SPS, PPS and SEI
	s.repeats = 0
	if s.sent && s.payloadType != b.format.PayloadType && s.rtx(b) {
		s.repeats = beforeFirstSlice
	}
	s.payloadType = b.format.PayloadType
}

// resendPacket handles the NACK of one packet. Viewer.mu must be held and the keys set.
func (s *Stream) resendPacket(out *batch, l lookup, p *packet.Packet, now time.Time) {
	v := s.viewer
	if s.retransmits == nil {
		s.retransmits = new(retransmitLog)
	}
	if !s.hasSent(l.index) {
		// The packet was never sent, because it arrived late or was filtered out. This
		// is its first transmission.
		if l.from == s.current {
			s.send(out, p, l.index, now)
		}
		return
	}
	if p.Arrived.UnixNano() > l.from.lastArrival {
		return // not the packet that was sent: its source has restarted its sequence numbers
	}
	if w := s.addedMarkers; w != nil && w.high-l.index < windowSize && w.has(l.index) {
		var marked packet.Packet
		p.CopyTo(&marked)
		marked.Marker, p = true, &marked
	}
	rtx := s.rtx(l.from)
	if !rtx && (s.checksums == nil || !s.checksums.match(p, l.from.timestamp(p), l.index)) {
		return
	}
	gap, twice := max(minRetransmitInterval, v.stats.RTT/2), rtx && s.sendsSecondCopy(l)
	switch {
	case !rtx && s.kind == "video":
		gap = min(gap, maxPlainInterval)
	case !twice:
		gap = min(gap, maxRetransmitInterval)
	}
	if v.link != nil { // a copy of a packet that is still queued would only displace others
		gap += v.link.decision.Queue
	}
	if !s.retransmits.allow(l.index, now.Sub(v.start), gap) {
		return
	}
	if s.kind == "video" {
		s.noteRepair(l, p, gap, now)
	}
	s.retransmit(out, l, p, now)
	if twice && v.spare.allowance > repairReserve && !v.spare.isFull(0) {
		s.retransmit(out, l, p, now)
	}
}

// sendsSecondCopy reports whether the link loses packets although it has room. A browser waits a
// noticeable 100 ms before it repeats a NACK, which a second copy avoids. Viewer.mu must be held.
func (s *Stream) sendsSecondCopy(l lookup) bool {
	v, link := s.viewer, s.adaptedLink()
	switch {
	case link == nil:
		return false
	case link.decision.Feedback == adapt.TransportCC:
		return link.decision.Lossy
	}
	return l.isolated && v.spare.rate == 0 && v.stats.LossFraction >= minRadioLoss && v.stats.LossFraction < maxRadioLoss
}

// noteRepair records what a retransmission of video says about the viewer. gap is the time since
// an earlier one. Viewer.mu must be held.
func (s *Stream) noteRepair(l lookup, p *packet.Packet, gap time.Duration, now time.Time) {
	switch attempts := s.retransmits.attempts(l.index); {
	case attempts == 1 && !s.viewer.sendsFEC():
		s.buffer.observe(s.lateness(l.from, p), now)
	case attempts == 2 && s.viewer.sendsFEC(): // the first request did not wait for FlexFEC
		s.buffer.observe(s.lateness(l.from, p)-gap, now)
	case attempts == stuckAfter:
		s.viewer.stats.Arrival.stuck(len(p.Payload))
		s.noteDamage(l.index)
	}
}

// retransmit sends one retransmission if the allowance covers it.
func (s *Stream) retransmit(out *batch, l lookup, p *packet.Packet, now time.Time) {
	v := s.viewer
	if !v.spare.spend(len(p.Payload), 0, v.age(now)) {
		s.noteDamage(l.index)
		return
	}
	h := s.header(l.from, p, l.index)
	var size int
	if s.rtx(l.from) {
		h.payloadType, h.ssrc = l.from.format.RTXPayloadType, s.rtxSSRC
		if s.adaptedLink() != nil && s.usesTransportCC(l.from) {
			v.assignTransportSeq(&h)
		}
		size = s.transmitRTX(out, &h, l.from, p)
	} else {
		size = s.transmit(out, &h, l.from, p, l.from.redundant(p, p.Redundant), l.index)
	}
	s.account(&h, size, now)
	v.stats.Retransmitted++
	out.retransmitted++
}

// transmitRTX sends a payload on the RTX SSRC, prefixed with its original sequence
// number (RFC 4588 section 4).
func (s *Stream) transmitRTX(out *batch, h *header, b *binding, p *packet.Packet) (size int) {
	v := s.viewer
	original, index := h.seq, s.rtxNext
	s.rtxNext++
	h.seq = uint16(index)
	buf := out.reserve()
	n := h.put(buf)
	binary.BigEndian.PutUint16(buf[n:], original)
	end := n + 2 + b.shift.copyPayload(buf[n+2:], p)
	size = v.rtpOut.Encrypt(buf, n, buf[n:end], h.ssrc, index)
	out.add(v.to, size)
	return size
}
