package egress

import "time"

// minLossPeriod is the shortest time over which loss is measured. Periodic receiver reports are
// further apart than this.
const minLossPeriod = 500 * time.Millisecond

// reportedLoss measures loss from a viewer's receiver reports.
//
// Chromium adds a report to each NACK. Such a report covers only a few packets, of which one is
// always missing, and its fraction is never corrected for packets that were merely late. The
// cumulative counts are, so they are used if a period has several reports.
type reportedLoss struct {
	due           time.Duration // end of the period, since Viewer.start
	lost, highest uint32        // of the report that began the period
	merged        bool          // a report has arrived within the period
}

// add returns the fraction of packets lost in the period that r ends, or false if it ends none.
func (l *reportedLoss) add(r receptionReport, at time.Duration) (fraction float64, ok bool) {
	if at < l.due {
		l.merged = true
		return 0, false
	}
	fraction = float64(r.fractionLost) / 256
	if expected := int32(r.highest - l.highest); l.merged && expected > 0 {
		lost := int32((r.lost-l.lost)<<8) >> 8 // 24 bits, signed
		fraction = float64(min(max(0, lost), expected)) / float64(expected)
	}
	*l = reportedLoss{due: at + minLossPeriod, lost: r.lost, highest: r.highest}
	return fraction, true
}
