package matroska

import "github.com/sluicemedia/sluice/internal/media/frames"

// order iterates over a movie's samples by time, while keeping the samples of each
// track in decoding order.
type order struct {
	samples []frames.Sample
	next    []int // by track
}

func newOrder(m *frames.Movie) *order {
	o := &order{samples: m.Samples, next: make([]int, len(m.Tracks))}
	for track := range o.next {
		o.find(track, 0)
	}
	return o
}

// find advances a track to its next sample at index i or later.
func (o *order) find(track, i int) {
	for i < len(o.samples) && int(o.samples[i].Track) != track {
		i++
	}
	o.next[track] = i
}

// pop returns the next sample, or nil after the last.
func (o *order) pop() *frames.Sample {
	first := -1
	for track, i := range o.next {
		if i < len(o.samples) && (first < 0 || o.samples[i].Time < o.samples[o.next[first]].Time) {
			first = track
		}
	}
	if first < 0 {
		return nil
	}
	s := &o.samples[o.next[first]]
	o.find(first, o.next[first]+1)
	return s
}
