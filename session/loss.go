package session

import (
	"time"

	"github.com/sluicemedia/sluice/egress"
)

// lossMonitor watches how much of what is sent to a viewer is lost on the way. Its
// reports alone do not tell: browsers leave out of them what came in a second try,
// but each such packet had to be asked for.
type lossMonitor struct {
	meter          egress.LossMeter
	packets, nacks uint64         // at the last look
	arrival        egress.Arrival // at the last look
	baseline       egress.Arrival // at the last one at which little was lost
	unacked        int8           // looks in a row since whose beginning nothing arrives
}

const (
	// blockedSamples is how many make sure that nothing arrives.
	blockedSamples = 3
	// minStuckPackets is how many packets tell what they have in common.
	minStuckPackets = 10
)

// sample names what is wrong with the way to the viewer, "" for nothing. It is called
// by the sweeper alone.
func (w *lossMonitor) sample(now time.Time, s egress.ViewerStats) Cause {
	if w.meter.Due(now) {
		w.countUnacked(s)
	}
	poor := w.isPoor(now, s)
	switch {
	case w.unacked >= blockedSamples:
		return CauseMediaBlocked
	case poor && w.losesLargePackets(s.Arrival):
		return CausePathMTU
	case poor:
		return CausePoorLink
	}
	return ""
}

// countUnacked counts the looks since which media was sent and reports came that
// acknowledge none of it.
func (w *lossMonitor) countUnacked(s egress.ViewerStats) {
	switch a := s.Arrival; {
	case a.Progress != w.arrival.Progress || s.Packets == w.packets:
		w.unacked = 0
	case a.Reports != w.arrival.Reports && w.unacked < blockedSamples:
		w.unacked++
	}
	w.arrival = s.Arrival
}

// losesLargePackets tells whether it is large packets that do not get through, however often
// they are sent. Were it chance, small ones would be among them as they are among
// all.
func (w *lossMonitor) losesLargePackets(a egress.Arrival) bool {
	large, small := a.Large-w.baseline.Large, a.Small-w.baseline.Small
	stuck, chance := a.StuckLarge-w.baseline.StuckLarge, a.StuckSmall-w.baseline.StuckSmall
	return stuck >= minStuckPackets && stuck*small >= 3*large && 5*chance*large <= stuck*small
}

func (w *lossMonitor) isPoor(now time.Time, s egress.ViewerStats) bool {
	if !w.meter.Due(now) {
		return w.meter.Poor()
	}
	share := s.LossFraction
	if sent := s.Packets - w.packets; sent > 0 {
		share = max(share, float64(s.NACKs-w.nacks)/float64(sent))
	}
	if share < egress.WellLoss {
		w.baseline = s.Arrival
	}
	w.packets, w.nacks = s.Packets, s.NACKs
	return w.meter.Observe(now, share)
}
