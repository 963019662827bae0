package egress

import (
	"slices"
	"time"
)

const (
	// pairGap is the time within which two packets count as sent together.
	pairGap = 100 * time.Microsecond
	// arrivalResolution is that of transport-wide feedback.
	arrivalResolution = 250 * time.Microsecond
	// A sample covers at least sampleBytes, except that the first is needed sooner.
	sampleBytes, firstSampleBytes = 6000, 2000
	// capacityTTL is how long a measurement is valid without a new sample.
	capacityTTL = 10 * time.Second
)

// capacityMeter measures the rate of a link's bottleneck, which spaces packets that were sent
// together by the time that it takes to send them. Unlike package adapt, it needs no full link. But
// it overestimates a shaper that lets bursts pass, so it can only lower a rate.
type capacityMeter struct {
	// The packet that was last reported.
	seq           uint16
	sent, arrived time.Duration

	// The sample being taken.
	bytes int
	span  time.Duration

	samples [5]float32 // bit/s, the newest first
	count   int
	median  float64
	at      time.Duration // of the newest sample
}

// add takes the next packet of a report.
func (m *capacityMeter) add(seq uint16, sent, arrived time.Duration, size int) {
	if seq == m.seq+1 && sent-m.sent < pairGap {
		m.bytes, m.span = m.bytes+size, m.span+arrived-m.arrived
	}
	m.seq, m.sent, m.arrived = seq, sent, arrived
}

// endReport completes a sample if there are enough pairs. The median ignores a pair that a stall
// has parted, and the burst after it.
func (m *capacityMeter) endReport(now time.Duration) {
	if now-m.at > capacityTTL {
		m.count, m.median = 0, 0
	}
	if m.bytes < firstSampleBytes || m.count > 0 && m.bytes < sampleBytes {
		return
	}
	copy(m.samples[1:], m.samples[:])
	m.samples[0] = float32(float64(8*m.bytes) / max(m.span, arrivalResolution).Seconds())
	m.bytes, m.span, m.count, m.at = 0, 0, min(m.count+1, len(m.samples)), now
	sorted := m.samples
	slices.Sort(sorted[:m.count])
	m.median = float64(sorted[m.count/2])
}

// rate returns the capacity in bit/s, for audio and video with their headers, or 0 if it is unknown.
func (m *capacityMeter) rate() float64 { return m.median }
