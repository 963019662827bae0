package uplink

import "math"

// limitRedundancy gives viewers' redundancy the spare rate. Admission does not count it, so it
// gives way to every new viewer. The caller holds mu.
func (l *Link) limitRedundancy() {
	switch {
	case l.cfg.LimitRedundancy == nil:
	case l.isNodeBusy:
		l.cfg.LimitRedundancy(0)
	case l.limit == 0:
		l.cfg.LimitRedundancy(math.MaxInt64)
	default:
		l.cfg.LimitRedundancy(max(0, l.spare()))
	}
}

// isBusy reports whether a node is too close to refusing viewers to afford redundancy. The gap
// between the two thresholds allows for the load that the redundancy itself causes.
func (t Traffic) isBusy(wasBusy bool) bool {
	if wasBusy {
		return t.Room <= t.Viewers/2
	}
	return t.Room <= t.Viewers/10
}
