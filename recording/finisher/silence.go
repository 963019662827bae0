package finisher

import (
	"bytes"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// silenceDuration is the duration of frames.Silence.
	silenceDuration = 20 * time.Millisecond
	// maxSilence limits the silence inserted into a part, regardless of the spool
	// files' notes.
	maxSilence = 25 * time.Hour
	// maxOverlap is how far audio packets may overlap and still shorten the next gap.
	maxOverlap = 120 * time.Millisecond
)

// silence returns the duration of a frame of silence in an audio segment.
func (s *segment) silence() time.Duration {
	if s.Track.Codec == frames.AAC {
		return s.Track.Duration(nil)
	}
	return silenceDuration
}

// silenceFiller inserts silence into the gaps of an audio track. Without it, players
// that count samples would run ahead of the video.
type silenceFiller struct {
	whole, half frames.Sample
	duration    time.Duration // of whole
	left        int           // samples that may still be added
	end         time.Duration // end of the audio so far
}

// newSilenceFiller returns a filler for the next track, which begins at the given time. It adds nothing to
// video, and to audio no more than the time that passed on the node, whatever the timestamps say.
func (a *assembly) newSilenceFiller(desc *frames.Track, begin time.Duration) *silenceFiller {
	if desc.Kind != spool.Audio {
		return &silenceFiller{duration: silenceDuration}
	}
	sample := func(data []byte) frames.Sample {
		a.movie.Sources = append(a.movie.Sources, bytes.NewReader(data))
		return frames.Sample{Track: uint8(len(a.movie.Tracks)), Source: uint16(len(a.movie.Sources) - 1), Size: uint32(len(data)), Key: true}
	}
	var f silenceFiller
	if desc.Codec == frames.AAC { // all its frames have one length
		f = silenceFiller{whole: sample(aac.Format{Channels: desc.Channels}.Silence()), duration: desc.Duration(nil)}
	} else {
		f = silenceFiller{whole: sample(frames.Silence(desc.Codec)), half: sample(frames.HalfSilence(desc.Codec)), duration: silenceDuration}
	}
	f.left, f.end = int(min(a.elapsed+time.Minute, maxSilence)/f.duration), begin%f.duration
	return &f
}

// fill appends the silence that belongs before a packet with the given time and length.
func (f *silenceFiller) fill(samples []frames.Sample, at, length time.Duration) []frames.Sample {
	add := func(silence frames.Sample, d time.Duration) {
		// Three quarters of a frame count as one: timestamps may jitter.
		for ; f.left > 0 && f.end+d*3/4 <= at; f.end, f.left = f.end+d, f.left-1 {
			silence.Time = f.end
			samples = append(samples, silence)
		}
	}
	add(f.whole, f.duration)
	if f.half.Size > 0 && length%silenceDuration != 0 { // otherwise a shorter gap is jitter of the timestamps
		add(f.half, silenceDuration/2)
	}
	f.end = min(max(f.end, at), at+maxOverlap) + length
	return samples
}
