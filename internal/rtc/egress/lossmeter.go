package egress

import "time"

const (
	// poorLoss is the loss fraction from which a link is poor: video freezes despite
	// retransmission.
	poorLoss = 0.05
	// WellLoss is the loss fraction below which a poor link counts as healthy again.
	WellLoss = 0.02
	// lossSamples is the number of consecutive samples needed to change the state, so
	// that a single burst does not.
	lossSamples = 3
	// minSampleInterval is the minimum time between samples. Callers sample about once
	// a second.
	minSampleInterval = 700 * time.Millisecond
)

// LossMeter distinguishes sustained packet loss from a single burst. The zero value is
// ready to use. It is not safe for concurrent use.
type LossMeter struct {
	lastSample time.Time
	streak     int8 // consecutive samples that contradict poor
	poor       bool
}

// Due reports whether it is time for another sample.
func (m *LossMeter) Due(now time.Time) bool { return now.Sub(m.lastSample) >= minSampleInterval }

// Observe records the recent loss fraction, from 0 to 1, and reports whether the link
// is poor. It ignores a sample that is not due.
func (m *LossMeter) Observe(now time.Time, share float64) (poor bool) {
	if !m.Due(now) {
		return m.poor
	}
	m.lastSample = now
	contradicts := !m.poor && share >= poorLoss || m.poor && share < WellLoss
	switch {
	case !contradicts:
		m.streak = 0
	case m.streak < lossSamples-1:
		m.streak++
	default:
		m.poor, m.streak = !m.poor, 0
	}
	return m.poor
}

// Poor returns the last result of Observe.
func (m *LossMeter) Poor() bool { return m.poor }
