package dvr

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

// maxDateLead is how far in the future a publisher that sends faster than real time can date its video.
// Later dates come from a wrong clock.
const maxDateLead = time.Minute

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func (gs *generations) noteAhead(name string, date time.Time) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.ahead[name] = latest(gs.ahead[name], date)
}

func (gs *generations) aheadOf(name string) time.Time {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return gs.ahead[name]
}

// earliestDate returns a segmenter.Config.Earliest. Video before it would be hidden by the span of a burst, or by its erasure.
func (gs *generations) earliestDate(name string) time.Time {
	date := latest(gs.aheadOf(name), gs.settings(name).Erased.Add(time.Millisecond))
	if lead := time.Until(date); lead <= time.Millisecond || lead > maxDateLead {
		return time.Time{}
	}
	return date
}

// DatedUntil returns the time up to which an erasure covers all that a room with dvr has received. That is
// the present, unless a publisher has sent faster than real time.
func (s *Service) DatedUntil(ctx context.Context, room cluster.Room) time.Time {
	v := s.View(room, Sight{true, true, true}, func(int) error { return nil })
	until := latest(time.Now(), s.generations.aheadOf(room.Name))
	spans, _, _ := v.spans(ctx, v.now.add(-maxDateLead), v.now, nil) // of earlier owners and runs; an erasure must not fail for them
	for _, span := range spans {
		for _, c := range span.chunks {
			if c.last.sub(v.now) <= maxDateLead {
				until = latest(until, (c.last + 1).time())
			}
		}
	}
	return until
}
