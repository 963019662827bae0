package dvr

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

// maxLastFrame is the longest that the last frame of a span lasts before the next span.
const maxLastFrame = 200 * time.Millisecond

// clipJoiner puts the clips of successive spans one after another. Players treat a hole in an MP4
// file differently, so it leaves none.
type clipJoiner struct {
	buffers *clipBuffers
	clip    *Clip // nil before the first

	// These are by track.
	counts  [2]int
	ends    [2]time.Duration
	formats [2]*frames.Track // of the last sample
}

// add appends a clip, unless it has other tracks or codecs than those before it.
func (j *clipJoiner) add(part *Clip) bool {
	next := part.movie
	if j.clip == nil {
		j.clip, j.formats = part, [2]*frames.Track{&next.Tracks[videoTrack], &next.Tracks[audioTrack]}
		j.note(next, 0)
		return true
	}
	m := j.clip.movie
	if !j.fits(next) {
		return false
	}
	skipRepetition(next, j.clip.To.Sub(part.From))
	shift := j.alignWith(next)
	for track := range next.Tracks {
		if format := &next.Tracks[track]; !isSameFormat(format, j.formats[track]) {
			m.Changes, j.formats[track] = append(m.Changes, frames.Change{Track: uint8(track), From: j.counts[track], To: format}), format
		}
	}
	for _, c := range next.Changes {
		c.From += j.counts[c.Track]
		m.Changes = append(m.Changes, c)
	}
	for _, s := range next.Samples {
		s.Time, s.Source = s.Time+shift, s.Source+uint16(len(m.Sources))
		m.Samples = append(m.Samples, s)
	}
	m.Sources = append(m.Sources, next.Sources...)
	j.note(next, shift)
	j.clip.To, j.clip.Grows, j.clip.generation = part.To, part.Grows, j.clip.generation+part.generation
	return true
}

// skipRepetition shortens the beginning of a movie, which the clip has already. A span begins with the keyframe
// before it, and its pictures depend on those since.
func skipRepetition(m *frames.Movie, length time.Duration) {
	const rushFactor = 400
	skipped := 0
	m.Samples = slices.DeleteFunc(m.Samples, func(s frames.Sample) bool {
		isRepeated := s.Track == audioTrack && s.Time < length
		if isRepeated {
			skipped++
		}
		return isRepeated
	})
	for i, s := range m.Samples {
		if s.Time < length {
			m.Samples[i].Time = length - (length-s.Time)/rushFactor
		}
	}
	for i, c := range m.Changes {
		if c.Track == audioTrack {
			m.Changes[i].From = max(0, c.From-skipped)
		}
	}
}

// alignWith returns the shift with which a movie follows the clip, and adds silence up to its audio.
func (j *clipJoiner) alignWith(next *frames.Movie) (shift time.Duration) {
	shift = math.MinInt64
	for _, s := range next.Samples {
		shift = max(shift, j.ends[s.Track]-s.Time)
	}
	i := slices.IndexFunc(next.Samples, func(s frames.Sample) bool { return s.Track == audioTrack })
	if i < 0 {
		return shift
	}
	m, silence, first := j.clip.movie, playout.Silence(j.formats[audioTrack]), next.Samples[i].Time
	m.Sources = append(m.Sources, bytes.NewReader(silence.Data))
	at := j.ends[audioTrack]
	for ; at < first+shift-time.Microsecond; at += silence.Duration {
		m.Samples = append(m.Samples, frames.Sample{Time: at, Size: uint32(len(silence.Data)), Source: uint16(len(m.Sources) - 1), Track: audioTrack, Key: true})
		j.counts[audioTrack]++
	}
	return at - first
}

func (j *clipJoiner) fits(next *frames.Movie) bool {
	m := j.clip.movie
	for track := range m.Tracks {
		if m.Tracks[track].Codec != next.Tracks[track].Codec {
			return false
		}
	}
	// An MP4 track has one time scale, which for audio is its sample rate.
	return m.Tracks[audioTrack].Rate == next.Tracks[audioTrack].Rate && len(m.Sources)+len(next.Sources) < math.MaxUint16
}

// note counts the samples of a movie that has been added, and finds where its tracks end.
func (j *clipJoiner) note(m *frames.Movie, shift time.Duration) {
	var counts [2]int
	var first, last [2]time.Duration
	for _, s := range m.Samples {
		if counts[s.Track] == 0 {
			first[s.Track] = s.Time
		}
		counts[s.Track], last[s.Track] = counts[s.Track]+1, max(last[s.Track], s.Time)
	}
	for track, count := range counts {
		if count == 0 {
			continue
		}
		interval := playout.SilenceDuration
		if count > 1 {
			interval = min((last[track]-first[track])/time.Duration(count-1), maxLastFrame)
		}
		j.counts[track], j.ends[track] = j.counts[track]+count, shift+last[track]+interval
	}
	for _, c := range m.Changes {
		j.formats[c.Track] = c.To
	}
}

// size returns the number of samples so far.
func (j *clipJoiner) size() int { return j.counts[videoTrack] + j.counts[audioTrack] }

func isSameFormat(a, b *frames.Track) bool { return formatDigest(*a) == formatDigest(*b) }

func (j *clipJoiner) finish() (_ *Clip, err error) {
	m := j.clip.movie
	m.Changes = slices.DeleteFunc(m.Changes, func(c frames.Change) bool { return c.From >= j.counts[c.Track] }) // its audio was a repetition
	m.Tracks[videoTrack].Rotation = dominantRotation(m, j.counts[videoTrack])
	j.clip.Size, err = mp4.Size(m)
	if err != nil {
		return nil, fmt.Errorf("dvr: lay out a clip: %w", err)
	}
	return j.clip, nil
}
