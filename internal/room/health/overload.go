package health

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/load"
)

const (
	// maxUtilization is above the load at which a node refuses viewers, which is not yet a fault.
	maxUtilization = 0.95
	// maxDelay exceeds the duration of a frame.
	maxDelay = 50 * time.Millisecond
	// overloadSamples is how many samples in a row make an overload, which then counts for overloadMemory.
	overloadSamples, overloadMemory = 3, 10 * time.Second
)

// overloadMeter tells an overload of the node from a brief peak.
type overloadMeter struct {
	drops    uint64 // at the last sample
	streak   int
	sentence string
	until    time.Time
}

// observe takes a sample, and returns the end of a sentence that begins with the node, or "".
func (o *overloadMeter) observe(s load.Status, now time.Time) string {
	sentence := o.describe(s, now)
	o.drops = s.RecvDrops
	o.streak++
	if sentence == "" {
		o.streak = 0
	}
	if o.streak >= overloadSamples {
		o.sentence, o.until = sentence, now.Add(overloadMemory)
	}
	if now.Before(o.until) {
		return o.sentence
	}
	return ""
}

func (o *overloadMeter) describe(s load.Status, now time.Time) string {
	switch {
	case max(s.CPU, s.Shards) >= maxUtilization:
		return "has no processor time left"
	case max(s.Delay, s.Sched) > maxDelay:
		return "makes packets wait for a processor"
	case s.RecvDrops > o.drops:
		return "does not read its media port fast enough"
	case now.Sub(s.LinkFullAt) <= sampleInterval:
		return "sends more than its network link carries"
	}
	return ""
}
