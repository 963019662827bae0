package egress

import (
	"encoding/binary"
	"time"
)

const (
	// maxRetransmits limits the retransmissions of one packet. At 10% loss, three would
	// still lose one packet in ten thousand and freeze the video every few seconds.
	// repairBudget limits the total.
	maxRetransmits = 6
	// minRetransmitInterval is the minimum time between retransmissions of one packet.
	// Half the RTT is used if that is longer, and the delay of a standing queue is added.
	minRetransmitInterval = 10 * time.Millisecond
	// maxNACKs limits the sequence numbers handled per RTCP packet. A datagram could
	// list six thousand.
	maxNACKs = 512
	// maxNACKAge is how many packets old a NACKed sequence number may be.
	maxNACKAge = 1 << 14

	// burstLoss is the number of packets lost together that indicates a full queue
	// rather than radio loss.
	burstLoss = 3

	// The retransmission budget grows by a share of the bytes sent and by a small
	// amount per second.
	repairShare   = 0.25
	repairPerSec  = 16 << 10 // bytes
	repairReserve = 64 << 10 // bytes, at the start
	maxRepair     = 256 << 10
)

// repairBudget limits the bytes retransmitted to one viewer.
type repairBudget struct {
	bytes float64
	at    time.Time
}

func (r *repairBudget) start(now time.Time) { r.bytes, r.at = repairReserve, now }

// earn credits the budget for a packet sent.
func (r *repairBudget) earn(bytes int) {
	r.bytes = min(r.bytes+repairShare*float64(bytes), maxRepair)
}

// spend debits a retransmission. It returns false if the budget is insufficient.
func (r *repairBudget) spend(bytes int, now time.Time) bool {
	r.bytes = min(r.bytes+repairPerSec*now.Sub(r.at).Seconds(), maxRepair)
	r.at = now
	if r.bytes < float64(bytes) {
		return false
	}
	r.bytes -= float64(bytes)
	return true
}

// retransmitLog counts the retransmissions of recent packets by index. A stream has one
// only while packets are being lost, because it is most of the stream's memory.
type retransmitLog struct {
	last    time.Duration // time of the last NACK, since Viewer.start
	entries [256]retransmitEntry
}

// retransmitEntry records the retransmissions of one packet in 4 bytes, because each
// lossy viewer has hundreds. The entry's position and tag together cover 21 bits of the
// index, far more than maxNACKAge. The time wraps after a minute, long after the packet
// has expired.
type retransmitEntry struct {
	count uint16 // the count in the low retransmitBits; the index tag above them
	at    uint16 // low bits of the milliseconds since Viewer.start
}

// retransmitBits is wide enough for maxRetransmits.
const retransmitBits = 3

// attempts returns the retransmission count of a packet for which allow has just
// returned true.
func (a *retransmitLog) attempts(index uint64) int {
	return int(a.entries[index%uint64(len(a.entries))].count & (1<<retransmitBits - 1))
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
	from  *binding
	in    uint64
	index uint64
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
		if src := v.resend(media, batch[:n], now); src != nil {
			src.RequestKeyframe()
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

// resend fetches a batch of packets from their sources and retransmits them. It returns
// the source from which to request a keyframe, if any.
func (v *Viewer) resend(media uint32, batch []lookup, now time.Time) (keyframeSource Source) {
	if len(batch) == 0 {
		return nil
	}
	var packets [32]*Packet
	for i, l := range batch {
		packets[i] = l.from.source.Packet(l.in)
	}
	out := v.plane.borrowBatch(v)
	defer v.plane.returnBatch(out) // flushes, after Viewer.mu is released
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.streamOf(media)
	if s == nil || !v.live() {
		return nil
	}
	if c := s.catchup; c != nil && c.running && len(batch) >= burstLoss {
		c.control.onNACK(now)
	}
	for i, l := range batch {
		switch p := packets[i]; {
		case l.from.invalid, l.index < s.repairFrom: // it may have been invalidated since find
		case p == nil:
			if s.skipRepairs(l) {
				keyframeSource = l.from.source
			}
		case p.Seq == l.in && len(p.Payload) <= maxPayload:
			s.resendPacket(out, l, p, now)
		}
	}
	return keyframeSource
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
func (s *Stream) resendPacket(out *batch, l lookup, p *Packet, now time.Time) {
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
		var marked Packet
		p.CopyTo(&marked)
		marked.Marker, p = true, &marked
	}
	rtx := s.rtx(l.from)
	if !rtx && (s.checksums == nil || !s.checksums.match(p, l.index)) {
		return
	}
	gap := max(minRetransmitInterval, v.stats.RTT/2)
	if v.link != nil { // a copy of a packet that is still queued would only displace others
		gap += v.link.decision.Queue
	}
	if !s.retransmits.allow(l.index, now.Sub(v.start), gap) {
		return
	}
	if s.kind == "video" && s.retransmits.attempts(l.index) == stuckAfter {
		v.stats.Arrival.stuck(len(p.Payload))
	}
	s.retransmit(out, l, p, now)
	// A browser waits a noticeable 100 ms before it repeats a NACK. On a lossy link
	// with spare capacity, a second copy avoids that.
	if link := s.adaptedLink(); rtx && link != nil && link.decision.Lossy && v.repair.bytes > repairReserve {
		s.retransmit(out, l, p, now)
	}
}

// retransmit sends one retransmission if the budget allows it.
func (s *Stream) retransmit(out *batch, l lookup, p *Packet, now time.Time) {
	v := s.viewer
	if !v.repair.spend(len(p.Payload), now) {
		return
	}
	h := s.header(l.from, p, l.index)
	var size int
	if s.rtx(l.from) {
		h.payloadType, h.ssrc = l.from.format.RTXPayloadType, s.rtxSSRC
		link := s.adaptedLink()
		if link != nil && s.usesTransportCC(l.from) {
			v.assignTransportSeq(&h)
		}
		size = s.transmitRTX(out, &h, l.from, p)
		if h.hasTransport {
			link.sent(&h, size, now)
		}
	} else {
		size = s.transmit(out, &h, l.from, p, l.index)
	}
	if s.catchup != nil {
		s.catchup.credit -= float64(size)
	}
	v.stats.Retransmitted++
	out.retransmitted++
}

// transmitRTX sends a payload on the RTX SSRC, prefixed with its original sequence
// number (RFC 4588 section 4).
func (s *Stream) transmitRTX(out *batch, h *header, b *binding, p *Packet) (size int) {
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
