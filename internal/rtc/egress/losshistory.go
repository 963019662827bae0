package egress

import (
	"math"
	"time"
)

const (
	// lossMemory is the time after which a packet counts 1/e in a lossHistory.
	lossMemory = 6 * time.Second
	// longestBurst is how many packets of one burst count as lost. No redundancy covers an outage.
	longestBurst = 8
)

// lossHistory holds the recent loss of a link, as counts that fade with time.
type lossHistory struct {
	at            time.Duration // of the last decay
	packets, lost float32
	bursts        float32 // runs of lost packets, including single ones
	run           int     // packets lost in a row so far

	fecPackets, fecLost float32 // not part of the counts above
}

func (h *lossHistory) decay(now time.Duration) {
	if h.lost == 0 && h.fecPackets == 0 && now-h.at < time.Second { // spares a clean link the work
		return
	}
	keep := float32(math.Exp(-float64(max(0, now-h.at)) / float64(lossMemory)))
	h.at, h.packets, h.lost, h.bursts = now, keep*h.packets, keep*h.lost, keep*h.bursts
	h.fecPackets, h.fecLost = keep*h.fecPackets, keep*h.fecLost
}

// add counts the next packet.
func (h *lossHistory) add(lost, isFEC bool) {
	if lost {
		h.run++
	} else {
		h.run = 0
	}
	switch {
	case h.run > longestBurst:
	case isFEC:
		h.fecPackets++
		h.fecLost += float32(min(h.run, 1))
	default:
		h.packets++
		h.lost += float32(min(h.run, 1))
		if h.run == 1 {
			h.bursts++
		}
	}
}

// addReport counts the packets of a receiver report, which does not tell bursts from single losses.
func (h *lossHistory) addReport(expected, lost int32, now time.Duration) {
	if expected <= 0 {
		return
	}
	h.decay(now)
	n := float32(min(max(0, lost), expected))
	h.packets, h.lost, h.bursts = h.packets+float32(expected), h.lost+n, h.bursts+n
}

// share returns the part of the packets that were lost.
func (h *lossHistory) share() float64 { return float64(h.lost / max(1, h.packets)) }

// isBursty reports whether most losses come in runs.
func (h *lossHistory) isBursty() bool { return h.lost > 3*h.bursts }

// losesFEC reports whether FlexFEC is lost far more often than media. It is last in its frame and
// larger, so a policer, a short queue or a small MTU drops it first.
func (h *lossHistory) losesFEC() bool {
	const enough = 30 // packets
	return h.fecPackets >= enough && float64(h.fecLost/h.fecPackets) > 2*h.share()+0.15
}
