package transport

import (
	"time"

	"github.com/pion/rtcp"
)

// maxReportLead is how far a sender report may be from the first packet of its stream, which it
// precedes. Beyond that, the stream's clock may not have been running yet.
const maxReportLead = time.Second

// maxEncoderDelay is how long before a report its stream's first frame may have been captured. The
// lookahead of x264 holds back 40 frames by default.
const maxEncoderDelay = 10 * time.Second

// senderReport ties an RTP timestamp to the publisher's time (RFC 3550 section 6.4.1).
type senderReport struct {
	ntp       uint64
	timestamp uint32
	arrived   time.Time // zero if there is no report
}

// isNear reports whether r belongs to a packet that has just arrived, by both clocks.
func (r senderReport) isNear(timestamp, rate uint32) bool {
	lead := time.Duration(int32(timestamp-r.timestamp)) * time.Second / time.Duration(max(rate, 1))
	return lead >= -maxEncoderDelay && max(lead, time.Since(r.arrived)) <= maxReportLead
}

func (r senderReport) deliver(t *IncomingTrack) {
	t.reception.senderReport(r.ntp, r.arrived)
	if t.OnSenderReport != nil {
		t.OnSenderReport(r.ntp, r.timestamp, r.arrived)
	}
}

// handleRTCP handles one decrypted RTCP packet.
func (in *inbound) handleRTCP(p []byte, now time.Time) {
	packets, err := rtcp.Unmarshal(p)
	if err != nil {
		return
	}
	for _, packet := range packets {
		if sr, ok := packet.(*rtcp.SenderReport); ok && sr.SSRC != 0 {
			in.handleSenderReport(sr.SSRC, senderReport{sr.NTPTime, sr.RTPTime, now})
		}
	}
}

// handleSenderReport passes a report to its track. It keeps one that precedes an announced stream,
// because the next may take several seconds.
func (in *inbound) handleSenderReport(ssrc uint32, r senderReport) {
	in.mu.Lock()
	t := in.tracks[ssrc]
	in.mu.Unlock()
	if t != nil {
		r.deliver(t)
		return
	}
	for _, s := range in.sections {
		for _, l := range s.layers {
			if l.ssrc == ssrc {
				l.early = r
			}
		}
	}
}
