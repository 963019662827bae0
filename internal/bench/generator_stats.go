package bench

import (
	"fmt"
	"runtime"
	"time"
)

const (
	// maxCPUShare is the share of its processors above which the generator counts as
	// saturated.
	maxCPUShare = 0.9
	// maxPublisherDelay is the highest acceptable p95 delay of the publisher's frames.
	maxPublisherDelay = 20 * time.Millisecond
)

// generatorStats returns the generator's resource usage between a and b, with Limit set
// if it was saturated.
func (g *generator) generatorStats(a, b sample, got totals) Generator {
	r := Generator{
		Cores:   rounded((b.self-a.self).Seconds()/b.at.Sub(a.at).Seconds(), 3),
		CPUs:    runtime.NumCPU(),
		Dropped: got.drops,
	}
	var late time.Duration
	if g.publishers != nil {
		h := g.publishers.lateness()
		late = h.quantile(.95)
		r.Late = h.quantiles()
	}
	switch {
	case got.drops > 0:
		r.Limit = fmt.Sprintf("the generator was too slow to read %d packets", got.drops)
	case r.Cores > maxCPUShare*float64(r.CPUs):
		r.Limit = fmt.Sprintf("the generator used %.2f of %d processors", r.Cores, r.CPUs)
	case late > maxPublisherDelay:
		r.Limit = fmt.Sprintf("the publisher's p95 frame delay was %.0f ms", ms(late))
	}
	return r
}
