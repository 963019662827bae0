package dvr

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Within a span, the stored audio changes its format only on a node without ffmpeg.

// timedFormat is the format of a clip's audio from a time on.
type timedFormat struct {
	from  time.Duration
	track *frames.Track
}

func (b *clipBuilder) firstAudioTime(e entry, m *media) time.Duration {
	for f := range m.frames {
		sample, _ := b.sample(e, m, f, audioTrack)
		return sample.Time
	}
	return e.Position
}

// changesAudioCodec reports whether a piece has audio in another codec than the last one.
func (b *clipBuilder) changesAudioCodec(e entry) bool {
	m, n := e.find(b.renditions[audioTrack]), len(b.audioFormats)
	return m != nil && m.Frames > 0 && n > 0 && e.format(m).Track.Codec != b.audioFormats[n-1].track.Codec
}

// describeAudio gives the samples of the audio their formats. It removes those in another codec than
// the last, which precede the requested range.
func (b *clipBuilder) describeAudio() {
	m, formats := &b.movie, b.audioFormats
	for i, f := range slices.Backward(formats) {
		if f.track.Codec != formats[len(formats)-1].track.Codec {
			formats = formats[i+1:]
			m.Samples = slices.DeleteFunc(m.Samples, func(s frames.Sample) bool { return s.Track == audioTrack && s.Time < formats[0].from })
			break
		}
	}
	var current *frames.Track
	count := 0
	for _, s := range m.Samples {
		if s.Track != audioTrack {
			continue
		}
		for len(formats) > 1 && formats[1].from <= s.Time {
			formats = formats[1:]
		}
		if current == nil {
			m.Tracks[audioTrack] = *formats[0].track
		} else if formats[0].track != current {
			m.Changes = append(m.Changes, frames.Change{Track: audioTrack, From: count, To: formats[0].track})
		}
		current, count = formats[0].track, count+1
	}
}
