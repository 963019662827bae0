package health

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/load"
)

const (
	// maxUtilization is above the load at which a node refuses viewers, which is not yet a fault.
	maxUtilization = 0.95
	// maxStall is how long the process may wait for a processor between two samples.
	// A wait of longStall is a freeze, and counts as two samples.
	maxStall, longStall = 300 * time.Millisecond, 500 * time.Millisecond
	// overloadSamples is how many samples within overloadWindow make an overload.
	overloadSamples, overloadWindow = 4, 20 * time.Second
	// overloadMemory is how long it then counts: as long as the gaps that it has caused.
	overloadMemory = 20 * time.Second

	waitsForProcessor = "has to wait for a processor, which other programs may be using"
	fillsLink         = "sends more than its network link carries"
)

// symptoms are the ends of sentences that begin with the node.
var symptoms = map[load.Reason]string{
	load.ReasonSendDrops: fillsLink,
	load.ReasonRecvDrops: "does not read its media port fast enough",
	load.ReasonThrottled: "uses up its processor quota",
	load.ReasonDelay:     waitsForProcessor,
	load.ReasonSched:     waitsForProcessor,
}

// overloadMeter tells an overload of the node from a brief peak.
type overloadMeter struct {
	stalled  time.Duration              // at the last sample
	signs    [overloadSamples]time.Time // the last samples with a symptom, the newest first
	sentence string
	until    time.Time
}

// observe takes a sample, and returns the end of a sentence that begins with the node, or "".
func (o *overloadMeter) observe(s load.Status, now time.Time) string {
	if sentence := o.describe(s, now); sentence != "" {
		o.addSign(now)
		if s.Stalled-o.stalled >= longStall {
			o.addSign(now)
		}
		if now.Sub(o.signs[overloadSamples-1]) < overloadWindow {
			o.sentence, o.until = sentence, now.Add(overloadMemory)
		}
	}
	o.stalled = s.Stalled
	if now.Before(o.until) {
		return o.sentence
	}
	return ""
}

func (o *overloadMeter) addSign(now time.Time) {
	copy(o.signs[1:], o.signs[:])
	o.signs[0] = now
}

func (o *overloadMeter) describe(s load.Status, now time.Time) string {
	switch {
	case max(s.CPU, s.Shards) >= maxUtilization:
		return "has no processor time left"
	case s.Stalled-o.stalled > maxStall:
		return waitsForProcessor
	case now.Sub(s.LinkFullAt) <= sampleInterval:
		return fillsLink
	}
	return symptoms[s.Symptom]
}
