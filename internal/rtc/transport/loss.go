package transport

import (
	"math/bits"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// lossMonitor estimates the packet loss on the path to a viewer. Receiver reports alone
// understate it, because browsers do not count packets that were recovered by
// retransmission, so NACKs are counted too.
type lossMonitor struct {
	meter          egress.LossMeter
	packets, nacks uint64         // at the last sample
	arrival        egress.Arrival // at the last sample
	baseline       egress.Arrival // at the last sample that ruled out a small MTU
	previous       largeSample    // between the last two samples
	heavy          uint32         // one bit for each recent sample that lost heavyLoss, the newest lowest
	unacked        int8           // consecutive samples in which no media was acknowledged
	unackedVideo   int8           // those of them in which video was sent
}

// largeSample counts the large packets sent and stuck, and all NACKs, between two samples.
type largeSample struct{ sent, stuck, nacks uint64 }

const (
	// blockedVideoSamples is the number of unacknowledged samples with video after which media
	// counts as blocked. Audio alone takes blockedSamples, because its reports may be 7.5 s apart.
	blockedVideoSamples, blockedSamples = 3, 10
	// minStuckPackets is the number of undeliverable large packets needed to suspect
	// the MTU.
	minStuckPackets = 10
	// minStuckNACKs is how often a viewer at least requests a packet that never arrives.
	minStuckNACKs = 3
	// A link is also poor if it has had minDropouts separate periods of heavyLoss within dropoutSamples,
	// the last within half of them.
	heavyLoss, minDropouts, dropoutSamples = 0.15, 3, 20
)

// sample updates the estimate and returns the problem with the path to the viewer, or
// "" if there is none. Only the sweeper calls it.
func (w *lossMonitor) sample(now time.Time, s egress.ViewerStats) diagnosis.Cause {
	s.NACKs = max(w.nacks, s.NACKs-s.UnsentNACKs) // some players never stop asking for what the publisher's link has lost
	if w.meter.Due(now) {
		w.checkLargeArrived(s)
		w.countUnacked(s)
	}
	poor := w.isPoor(now, s)
	switch {
	case w.unackedVideo >= blockedVideoSamples || w.unacked >= blockedSamples:
		return diagnosis.CauseMediaBlocked
	case poor && w.losesLargePackets(s.Arrival):
		return diagnosis.CausePathMTU
	case poor:
		return diagnosis.CausePoorLink
	}
	return ""
}

// checkLargeArrived discards the evidence for a small MTU if large packets of the previous
// sample got through. A full queue also favors small packets, but only a small MTU stops
// every large one.
func (w *lossMonitor) checkLargeArrived(s egress.ViewerStats) {
	p, latest := w.previous, largeSample{s.Arrival.Large - w.arrival.Large, s.Arrival.StuckLarge - w.arrival.StuckLarge, s.NACKs - w.nacks}
	if p.sent > 0 && (p.stuck+latest.stuck == 0 || p.nacks+latest.nacks < minStuckNACKs*p.sent) {
		w.baseline = s.Arrival
	}
	w.previous = latest
}

// countUnacked counts consecutive samples in which media was sent and the viewer's
// reports acknowledged none of it.
func (w *lossMonitor) countUnacked(s egress.ViewerStats) {
	switch a := s.Arrival; {
	case a.Progress != w.arrival.Progress || s.Packets == w.packets:
		w.unacked, w.unackedVideo = 0, 0
	case a.Reports != w.arrival.Reports && w.unacked < blockedSamples:
		w.unacked++
		if a.Large+a.Small != w.arrival.Large+w.arrival.Small {
			w.unackedVideo++
		}
	}
	w.arrival = s.Arrival
}

// losesLargePackets reports whether the packets that never arrive, even when
// retransmitted, are mostly large. With random loss, small packets would have the same
// share among them as among all packets.
func (w *lossMonitor) losesLargePackets(a egress.Arrival) bool {
	large, small := a.Large-w.baseline.Large, a.Small-w.baseline.Small
	stuck, chance := a.StuckLarge-w.baseline.StuckLarge, a.StuckSmall-w.baseline.StuckSmall
	return stuck >= minStuckPackets && stuck*small >= 3*large && 5*chance*large <= stuck*small
}

func (w *lossMonitor) isPoor(now time.Time, s egress.ViewerStats) bool {
	if !w.meter.Due(now) {
		return w.meter.Poor() || w.keepsDroppingOut()
	}
	share := s.LossFraction
	if sent := s.Packets - w.packets; sent > 0 {
		share = max(share, float64(s.NACKs-w.nacks)/float64(sent))
	}
	if share < egress.WellLoss {
		w.baseline = s.Arrival
	}
	w.packets, w.nacks = s.Packets, s.NACKs
	w.heavy = w.heavy << 1 & (1<<dropoutSamples - 1)
	if share >= heavyLoss {
		w.heavy |= 1
	}
	return w.meter.Observe(now, share) || w.keepsDroppingOut()
}

func (w *lossMonitor) keepsDroppingOut() bool {
	beginnings := w.heavy &^ (w.heavy >> 1)
	return bits.OnesCount32(beginnings) >= minDropouts && bits.TrailingZeros32(w.heavy) < dropoutSamples/2
}
