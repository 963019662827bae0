package mp4

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// track is a track with the times of its samples on its own clock.
type track struct {
	frames.Track
	number int // index in Movie.Tracks, for errors
	all    []frames.Sample
	index  []uint32 // indexes of the track's samples in all, in decoding order

	entries []*frames.Track // its sample entries; Width and Height of Track are those of the track header
	uses    []entryUse      // in order; the first is from sample 0

	begin int64 // presentation time of the first sample, in the movie's timescale
	// pts and dts are presentation and decoding times in ticks from the first frame.
	// They share one slice if frames are not reordered.
	pts, dts []int64
	delay    int64 // smallest offset that keeps each pts at or after its dts, in ticks
	last     int64 // duration of the last sample
}

// sample returns the track's ith sample in decoding order.
func (t *track) sample(i int) *frames.Sample { return &t.all[t.index[i]] }

// split finds the samples of each track. Tracks without any are left out.
func split(m *frames.Movie) ([]*track, error) {
	counts := make([]int, len(m.Tracks))
	for i := range m.Samples {
		if err := check(m, i); err != nil {
			return nil, err
		}
		counts[m.Samples[i].Track]++
	}
	tracks := make([]*track, len(m.Tracks))
	for i := range tracks {
		tracks[i] = &track{Track: m.Tracks[i], number: i, all: m.Samples, index: make([]uint32, 0, counts[i])}
	}
	for i := range m.Samples {
		t := tracks[m.Samples[i].Track]
		t.index = append(t.index, uint32(i))
	}
	tracks = slices.DeleteFunc(tracks, func(t *track) bool { return len(t.index) == 0 })
	if len(tracks) == 0 {
		return nil, fmt.Errorf("mp4: movie has no samples")
	}
	for _, t := range tracks {
		if err := t.setTimes(); err != nil {
			return nil, err
		}
		if err := t.findEntries(m.Changes); err != nil {
			return nil, err
		}
	}
	return tracks, nil
}

func check(m *frames.Movie, i int) error {
	s := &m.Samples[i]
	switch {
	case i > math.MaxUint32-1:
		return fmt.Errorf("mp4: more than %d samples", i)
	case int(s.Track) >= len(m.Tracks):
		return fmt.Errorf("mp4: sample %d: no track %d", i, s.Track)
	case int(s.Source) >= len(m.Sources):
		return fmt.Errorf("mp4: sample %d: no source %d", i, s.Source)
	case s.Offset < 0 || s.Offset > math.MaxInt64-int64(s.Size):
		return fmt.Errorf("mp4: sample %d: invalid offset %d", i, s.Offset)
	case s.Time < 0 || s.Time > maxDuration:
		return fmt.Errorf("mp4: sample %d: its time %v is not between 0 and %v", i, s.Time, maxDuration)
	}
	return nil
}

// setTimes converts the sample times to the track's clock. It counts from the first
// frame, so that a constant frame rate stays constant wherever the track begins.
func (t *track) setTimes() error {
	if t.Rate == 0 || t.Rate > maxRate {
		return fmt.Errorf("mp4: track %d: invalid clock rate %d Hz", t.number, t.Rate)
	}
	order := make([]uint32, len(t.index))
	for i := range order {
		order[i] = uint32(i)
	}
	slices.SortStableFunc(order, func(a, b uint32) int { return cmp.Compare(t.sample(int(a)).Time, t.sample(int(b)).Time) })
	first := t.sample(int(order[0])).Time
	t.begin = ticks(first, movieRate)
	t.pts = make([]int64, len(order))
	t.dts = t.pts
	if !slices.IsSorted(order) {
		t.dts = make([]int64, len(order))
	}
	for !t.place(order, first) {
		t.Rate /= 2 // at 90 kHz, for a pause of more than 6.6 hours
	}
	t.last = t.typicalDuration()
	return nil
}

// place gives each sample a distinct tick, in presentation order. The nth decoding time
// equals the nth presentation time, which preserves a constant frame rate. place
// returns false if a duration or a composition offset needs more than 31 bits, because
// players read them as signed.
func (t *track) place(order []uint32, first time.Duration) bool {
	var step, ahead int64
	last := int64(-1)
	for n, i := range order {
		at := max(ticks(t.sample(int(i)).Time-first, t.Rate), last+1)
		t.pts[i], t.dts[n] = at, at
		step, last = max(step, at-last), at
	}
	t.delay = 0
	for i, d := range t.dts {
		t.delay, ahead = max(t.delay, d-t.pts[i]), max(ahead, t.pts[i]-d)
	}
	return max(step, t.delay+ahead) <= math.MaxInt32
}

// typicalDuration estimates the duration of the last sample as the median of the
// preceding few. A single sample gets 20 ms, like an Opus packet.
func (t *track) typicalDuration() int64 {
	end := len(t.dts)
	var recent []int64
	for i := max(1, end-9); i < end; i++ {
		recent = append(recent, t.dts[i]-t.dts[i-1])
	}
	if len(recent) == 0 {
		return max(1, ticks(20*time.Millisecond, t.Rate))
	}
	slices.SortFunc(recent, cmp.Compare[int64])
	return recent[len(recent)/2]
}

// length returns the duration of the track in its own ticks.
func (t *track) length() int64 { return t.dts[len(t.dts)-1] + t.last }

// end returns the end time of the track in the movie's timescale.
func (t *track) end() int64 { return t.begin + t.movieLength() }

// movieLength returns length in the movie's timescale. It rounds up, because players
// drop any samples beyond it.
func (t *track) movieLength() int64 {
	rate := int64(t.Rate)
	n := t.length()
	return n/rate*movieRate + (n%rate*movieRate+rate-1)/rate
}

// duration returns the duration of sample i in ticks.
func (t *track) duration(i int) int64 {
	if i == len(t.dts)-1 {
		return t.last
	}
	return t.dts[i+1] - t.dts[i]
}
