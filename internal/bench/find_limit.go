package bench

import (
	"context"
	"fmt"
	"time"
)

// maxLoss is the highest loss, in percent, of a healthy step.
const maxLoss = 0.1

// measurer runs one step. It is a generator, or a fake in tests.
type measurer interface {
	measure(ctx context.Context, viewers int) (Step, error)
}

// findLimit measures the given steps that increase, and then ever larger ones until a
// step fails. It then bisects between the last good and the first bad count. It passes
// every step to onStep.
func findLimit(ctx context.Context, g measurer, steps []int, maxLatency time.Duration, onStep func(Step)) (*Limit, error) {
	limit := &Limit{}
	good, bad := 0, 0
	for n := max(1, steps[0]); bad == 0 || bad-good > max(1, good/25); {
		s, err := g.measure(ctx, n)
		if err != nil {
			return nil, err
		}
		onStep(s)
		if reason, byGenerator := s.failure(maxLatency); reason == "" {
			good = n
		} else {
			bad = n
			limit.Reason, limit.Generator = reason, byGenerator
			if s.Viewers.Refused > 0 {
				// The admitted viewers are the server's own limit.
				if s.degradation(maxLatency) == "" && s.Viewers.Connected > good {
					good, bad = s.Viewers.Connected, s.Viewers.Connected+1
				}
			}
		}
		if bad == 0 {
			if n == maxViewers {
				limit.Reason, limit.Generator = "the generator has no more ports", true
				break
			}
			n = nextStep(steps, n)
		} else {
			n = good + (bad-good)/2
		}
	}
	limit.Viewers = good
	return limit, nil
}

// nextStep returns the number of viewers to try after n were served.
func nextStep(steps []int, n int) int {
	for _, step := range steps {
		if step > n {
			return step
		}
	}
	return min(n+max(n/2, 10), maxViewers)
}

// failure returns the reason why the step failed, or "", and whether the generator may
// be the cause. A saturated generator does not fail an otherwise healthy step, and
// cannot cause refusals.
func (s *Step) failure(maxLatency time.Duration) (reason string, byGenerator bool) {
	if v := s.Viewers; v.Refused > 0 {
		return fmt.Sprintf("the server refused %d of %d viewers", v.Refused, v.Asked), false
	}
	reason = s.degradation(maxLatency)
	if reason != "" && s.Generator.Limit != "" {
		return s.Generator.Limit, true
	}
	return reason, false
}

// degradation describes the first problem of the admitted viewers, or returns "".
func (s *Step) degradation(maxLatency time.Duration) string {
	v, m := s.Viewers, s.Media
	switch {
	case v.Failed > 0:
		return fmt.Sprintf("%d of %d viewers could not join", v.Failed, v.Asked)
	case v.Connected == 0:
		return "no viewer was connected"
	case v.Closed > 0:
		return fmt.Sprintf("the server ended %d sessions", v.Closed)
	case v.Silent > 0:
		return fmt.Sprintf("%d of %d viewers received nothing", v.Silent, v.Connected)
	case m.Loss > maxLoss:
		return fmt.Sprintf("%.2f %% of the packets were lost", m.Loss)
	case m.StampLoss != nil && *m.StampLoss > maxLoss:
		return fmt.Sprintf("%.2f %% of the published packets did not arrive", *m.StampLoss)
	case m.Latency != nil && m.Latency.P99 > ms(maxLatency):
		return fmt.Sprintf("the p99 latency was %.0f ms", m.Latency.P99)
	}
	return ""
}
