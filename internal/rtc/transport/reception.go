package transport

import (
	"math"
	"sync"
	"time"

	"github.com/pion/rtcp"
)

// reception keeps the statistics of one RTP stream for receiver reports (RFC 3550
// section 6.4.1 and appendix A). It does not count RTX packets (RFC 4588).
type reception struct {
	ssrc      uint32
	clockRate float64

	mu            sync.Mutex // guards the fields below
	started       bool
	base, highest uint32 // extended sequence numbers
	received      uint32
	priorExpected uint32
	priorReceived uint32
	transit       float64 // of the last packet, in units of the clock rate
	jitter        float64
	reportNTP     uint32    // middle 32 bits of the last sender report's NTP time
	reportAt      time.Time // arrival time of that report
}

// maxDropout is the largest jump in sequence numbers that counts as loss rather than as
// a restart (RFC 3550 appendix A.1).
const maxDropout = 3000

// packet records a packet that arrived at now. It returns the change in the number of
// lost packets, which is -1 for a late one.
func (r *reception) packet(seq uint16, timestamp uint32, now time.Time) (lost int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	step := int32(int16(seq - uint16(r.highest)))
	switch {
	case !r.started, step > maxDropout, step < -maxDropout:
		r.started = true
		r.base = uint32(seq)
		r.highest = r.base
		r.received, r.priorExpected, r.priorReceived = 0, 0, 0
		r.transit, r.jitter = r.arrival(now)-float64(timestamp), 0
	case step > 0:
		r.highest += uint32(step)
		lost = int(step) - 1
	default:
		lost = -1
	}
	r.received++
	transit := r.arrival(now) - float64(timestamp)
	d := math.Abs(transit - r.transit)
	r.transit = transit
	if d < r.clockRate*10 { // otherwise the timestamps wrapped or restarted
		r.jitter += (d - r.jitter) / 16
	}
	return lost
}

func (r *reception) arrival(now time.Time) float64 {
	return float64(now.UnixMicro()) / 1e6 * r.clockRate
}

// senderReport records a sender report that arrived at now.
func (r *reception) senderReport(ntp uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reportNTP = uint32(ntp >> 16)
	r.reportAt = now
}

// report returns the block for the next receiver report, and false if no packet has
// arrived yet.
func (r *reception) report(now time.Time) (rtcp.ReceptionReport, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.started {
		return rtcp.ReceptionReport{}, false
	}
	expected := r.highest - r.base + 1
	lost := int64(expected) - int64(r.received)
	lostInInterval := int64(expected-r.priorExpected) - int64(r.received-r.priorReceived)
	var fraction uint8
	if interval := int64(expected - r.priorExpected); interval > 0 && lostInInterval > 0 {
		fraction = uint8(min(lostInInterval*256/interval, 255))
	}
	r.priorExpected, r.priorReceived = expected, r.received
	block := rtcp.ReceptionReport{
		SSRC:               r.ssrc,
		FractionLost:       fraction,
		TotalLost:          uint32(min(max(lost, 0), 1<<23-1)),
		LastSequenceNumber: r.highest,
		Jitter:             uint32(r.jitter),
		LastSenderReport:   r.reportNTP,
	}
	if !r.reportAt.IsZero() {
		block.Delay = uint32(now.Sub(r.reportAt).Seconds() * 65536)
	}
	return block, true
}
