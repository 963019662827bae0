package adapt

// Loss thresholds for receiver reports, in thousandths.
const (
	heavyLoss = 250
	lightLoss = 50
)

// reportEstimator detects limits from REMB and receiver reports, for viewers without
// transport-wide feedback.
type reportEstimator struct {
	remb int64 // the last REMB; 0 if none
	loss int64 // of the last receiver report
}

// observe processes feedback for video sent at the rate sending.
func (r *reportEstimator) observe(in *Input, sending int64) (found limit) {
	if in.Reported {
		if sustained := min(in.Loss, r.loss); sustained >= heavyLoss { // require two reports: one may be an outage
			found = limit{sending * (1000 - sustained) / 1000, Loss, true}
		}
		r.loss = in.Loss
	}
	if in.REMB > 0 {
		// A receiver's estimate starts low and follows the sending rate, so only a
		// decrease is meaningful. It is then 85% of the receive rate
		// (draft-ietf-rmcat-gcc-02 section 5.5).
		if in.REMB < percent(r.remb, 95) && in.REMB < percent(sending, 75) {
			found = limit{in.REMB * 100 / 85, Congestion, in.REMB < sending/2}
		}
		r.remb = in.REMB
	}
	return found
}

// allowsIncrease reports whether the feedback permits trying a higher rate.
func (r *reportEstimator) allowsIncrease(sending int64) bool {
	return r.loss < lightLoss && (r.remb == 0 || r.remb >= sending)
}
