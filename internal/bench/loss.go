package bench

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/pion/rtcp"
)

// lossyRoundTrip is the round-trip time that a lossy viewer reports. Servers add redundancy only if
// a retransmission would be late.
const lossyRoundTrip = 100 * time.Millisecond

// lossyLink makes a viewer look to the server like one on a bad link. It is guarded by fleet.mu.
type lossyLink struct {
	share  float64
	random *rand.Rand

	lastReport   uint32 // the middle of the newest sender report's NTP time; 0 if there was none
	lastReportAt time.Time
}

// newLossyLink returns nil for no loss.
func newLossyLink(percent float64, viewer int) *lossyLink {
	if percent == 0 {
		return nil
	}
	return &lossyLink{share: percent / 100, random: rand.New(rand.NewPCG(uint64(viewer), 0))} //nolint:gosec // G404: repeatable on purpose
}

// loses decides the fate of the next RTP packet.
func (l *lossyLink) loses() bool { return l != nil && l.random.Float64() < l.share }

// handleRTCP notes a sender report for reportRoundTrip.
func (v *viewer) handleRTCP(b []byte, now time.Time) {
	if v.link == nil || !v.connected || b[1] != byte(rtcp.TypeSenderReport) {
		return
	}
	if plain, err := v.in.DecryptRTCP(nil, b, nil); err == nil && len(plain) >= 14 {
		v.link.lastReport, v.link.lastReportAt = binary.BigEndian.Uint32(plain[10:]), now
	}
}

// reportRoundTrip understates how long the viewer has held the last sender report (RFC 3550
// section 6.4.1).
func (l *lossyLink) reportRoundTrip(r *rtcp.ReceptionReport, now time.Time) {
	if l == nil || l.lastReport == 0 {
		return
	}
	if held := now.Sub(l.lastReportAt) - lossyRoundTrip; held >= 0 {
		r.LastSenderReport, r.Delay = l.lastReport, uint32(held<<16/time.Second)
	}
}
