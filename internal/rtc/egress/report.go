package egress

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	// keepPast is how long an unbound source's packets remain available for
	// retransmission.
	keepPast = 3 * time.Second
	// maxRTT is the longest round-trip time that is accepted as valid.
	maxRTT = 10 * time.Second
)

// report sends the sender reports of the viewer's streams in one datagram. It returns
// false if the viewer has stopped.
func (v *Viewer) report(out *batch, now time.Time) (active bool) {
	type report struct {
		s           *Stream
		from        *binding
		clock       clockSample
		keyframeDue int64
	}
	var all [maxStreams]report
	due := all[:0]
	v.mu.Lock()
	for _, s := range v.streams {
		s.prune(now)
		s.buffer.adjust(now)
		if b := s.current; b != nil && b.open && len(due) < maxStreams {
			due = append(due, report{s: s, from: b})
		}
	}
	active = !v.stopped
	notify := v.step(now) // a viewer with paused video sends no feedback to trigger a step
	v.mu.Unlock()
	if notify != nil {
		notify.Reconsider()
	}
	for i := range due {
		due[i].clock.read(due[i].from.source, now)
		due[i].keyframeDue = nextKeyframe(due[i].from.source)
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	due = slices.DeleteFunc(due, func(r report) bool { return r.from != r.s.current || !r.clock.ok })
	if len(due) == 0 || !v.live() {
		return active
	}
	var ssrcBuf [maxStreams]uint32
	ssrcs := ssrcBuf[:0]
	for _, r := range due {
		ssrcs = append(ssrcs, r.s.ssrc)
		r.from.keyframeDue = r.keyframeDue
		r.from.times.clock = r.clock // or the next binding would take the drift for elapsed time
	}
	// GStreamer synchronizes only by a datagram's first report, so the streams take turns.
	turn := int(v.reports) % len(due)
	due[0], due[turn] = due[turn], due[0]
	v.reports++
	// Put the SDES after the first sender report and before the others (RFC 3550
	// section 6.1, RFC 8108 section 5.3.1). Some receivers allow only receiver reports
	// between the first packet and the CNAME.
	first := due[0]
	b := appendSenderReport(out.reserve()[:0], first.s.senderReport(first.from, first.clock, now))
	b = appendSDES(b, v.cname, ssrcs)
	for _, r := range due[1:] {
		b = appendSenderReport(b, r.s.senderReport(r.from, r.clock, now))
	}
	first.s.sendRTCP(out, b)
	return active
}

// prune frees retransmission state that is no longer needed. Viewer.mu must be held.
func (s *Stream) prune(now time.Time) {
	s.past.forget(func(b *binding) bool {
		return b != s.current && s.viewer.age(now)-b.ended > keepPast
	})
	if s.retransmits != nil && now.Sub(s.viewer.start)-s.retransmits.last > keepRetransmitLog {
		s.retransmits = nil
	}
	s.idle = nil
	s.forgetRetiming(now)
}

// sendReport sends a sender report for this stream alone if the clock sample is valid.
// Viewer.mu must be held, and the keys and the binding's timestamp offset must be set.
func (s *Stream) sendReport(out *batch, b *binding, c clockSample, now time.Time) {
	if !c.ok {
		return
	}
	plain := appendSenderReport(out.reserve()[:0], s.senderReport(b, c, now))
	s.sendRTCP(out, appendSDES(plain, s.viewer.cname, []uint32{s.ssrc}))
}

// senderReport returns the stream's sender report at now. Viewer.mu must be held.
func (s *Stream) senderReport(b *binding, c clockSample, now time.Time) senderReport {
	elapsed := now.Sub(c.at).Seconds() * float64(b.format.ClockRate)
	return senderReport{
		ssrc:      s.ssrc,
		ntp:       rtptime.NTP(now),
		timestamp: c.timestamp + uint32(int64(elapsed)) + b.offset,
		packets:   s.packets,
		octets:    s.octets,
	}
}

// bye sends an RTCP BYE for the streams that have sent packets (RFC 3550 section 6.6).
// Viewer.mu must be held and the keys set.
func (v *Viewer) bye(out *batch) {
	var (
		first *Stream
		ended [maxStreams]uint32
		n     int
	)
	for _, s := range v.streams {
		if s.sent && n < maxStreams {
			ended[n], first = s.ssrc, s
			n++
		}
	}
	if first == nil {
		return
	}
	b := appendEmptyReport(out.reserve()[:0], first.ssrc) // a compound packet begins with a report
	b = appendSDES(b, v.cname, []uint32{first.ssrc})
	first.sendRTCP(out, appendBye(b, ended[:n]))
}

// sendRTCP encrypts and sends a compound packet from the stream. plain must be in the
// batch's reserved buffer. Viewer.mu must be held and the keys set.
func (s *Stream) sendRTCP(out *batch, plain []byte) {
	// At one report per second, the 31-bit index (RFC 3711 section 3.4) lasts 68 years.
	s.rtcpIndex++
	v := s.viewer
	out.add(v.to, len(v.rtcpOut.EncryptRTCP(plain, s.rtcpIndex)))
}

// handleReport updates the statistics from a reception report. Viewer.mu must be held.
func (v *Viewer) handleReport(r receptionReport, now time.Time) {
	s := v.streamOf(r.ssrc)
	if s == nil {
		return
	}
	if s.kind == "audio" && s.highestReported != 0 {
		v.addReportedLoss(int32(r.highest-s.highestReported), int32((r.lost-s.lost)<<8)>>8, now)
	}
	if r.lost < 1<<23 { // 24 bits, signed: duplicates can make it negative
		s.lost = r.lost
	}
	if r.highest != s.highestReported {
		s.highestReported = r.highest
		v.stats.Arrival.Progress++
	}
	if rtt, ok := roundTrip(r, now); ok {
		v.stats.RTT = rtt
	}
	if s.kind != "video" {
		return
	}
	if loss, ok := v.loss.add(r, now.Sub(v.start)); ok {
		v.stats.LossFraction = loss
		if l := v.link; l != nil {
			l.input.Reported, l.input.Loss = true, int64(loss*1000)
		}
	}
	if s.current != nil && s.current.format.ClockRate > 0 {
		v.stats.Jitter = rtptime.Duration32(r.jitter, s.current.format.ClockRate)
	}
}

// roundTrip returns the time since our sender report minus the viewer's delay (RFC 3550
// section 6.4.1, figure 2), or false if it is unknown.
func roundTrip(r receptionReport, now time.Time) (time.Duration, bool) {
	if r.lastReport == 0 {
		return 0, false
	}
	units := uint32(rtptime.NTP(now)>>16) - r.lastReport - r.delay
	rtt := time.Duration(units) * time.Second >> 16
	if rtt <= 0 || rtt > maxRTT { // a negative value wraps to hours
		return 0, false
	}
	return rtt, true
}
