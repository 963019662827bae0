package links

import (
	"fmt"
	"slices"
	"time"
)

// result is what a viewer saw and heard.
type result struct {
	first, frozen, longest time.Duration // frozen sums the gaps over frozenAfter; longest is the longest gap
	delay                  time.Duration // from capture to display: the median of the last third
	lostAudio              float64
	traffic                float64 // in multiples of the stream's rate
}

// still returns the time without a moving picture.
func (r result) still() time.Duration { return r.first + r.frozen }

func (r result) String() string {
	return fmt.Sprintf("first %v, frozen %v, longest %v, delay %v, audio lost %.1f %%, traffic %.2f",
		r.first.Round(ms), r.frozen.Round(ms), r.longest.Round(ms), r.delay.Round(ms), 100*r.lostAudio, r.traffic)
}

func (p *player) result() result {
	w := p.w
	end := w.join + w.watch
	r := result{first: w.watch, traffic: 8 * float64(w.bytes) / w.watch.Seconds() / w.stream.wireRate()}
	var delays []time.Duration
	shown := append(slices.DeleteFunc(p.screen.shown, func(f shownFrame) bool { return f.at > end }), shownFrame{at: end})
	for i, f := range shown[:len(shown)-1] {
		r.first = min(r.first, f.at-w.join)
		gap := shown[i+1].at - f.at
		r.longest = max(r.longest, gap)
		if gap > frozenAfter {
			r.frozen += gap
		}
		if f.at > end-w.watch/3 {
			delays = append(delays, f.at-captureTime(f.number))
		}
	}
	if len(delays) > 0 {
		slices.Sort(delays)
		r.delay = delays[len(delays)/2]
	}
	from, to := uint32(w.join/audioTime)+1, uint32((end-second)/audioTime) // the last second may be under way
	for frame := from; frame < to; frame++ {
		if !p.heard[frame] {
			r.lostAudio += 1 / float64(to-from)
		}
	}
	return r
}
