package segmenter

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// storedAudio is a frame in its stored format.
type storedAudio struct {
	playout.AudioFrame
	format   *cmaf.Format
	unlisted bool // it is silence that clips leave out
}

// audioQueue holds the audio that has not been written. It has holes only at its start, and where
// the converter has failed.
type audioQueue struct {
	frames  []storedAudio
	bytes   int
	end     time.Duration // of the last frame
	written time.Duration // the end of what has been taken; 0 before that
	format  *cmaf.Format  // of that
}

func (q *audioQueue) push(f storedAudio) {
	q.frames, q.bytes, q.end = append(q.frames, f), q.bytes+frameOverhead+len(f.Data), f.At+f.Duration
}

// nextChange returns the time at which the format changes, or 0.
func (q *audioQueue) nextChange() time.Duration {
	for _, f := range q.frames {
		if f.format != q.frames[0].format {
			return f.At
		}
	}
	return 0
}

// take removes the frames of a piece, up to any change of format, and returns them or nil. With pad,
// it adds silence in the format current for frames that are missing at the end.
func (q *audioQueue) take(start, end time.Duration, current *cmaf.Format, pad bool) *mediaBuilder {
	q.format = current
	if len(q.frames) > 0 {
		q.format = q.frames[0].format
	}
	silence, rate := playout.Silence(&q.format.Track), int64(q.format.Track.Rate)
	if q.written == 0 && len(q.frames) > 0 {
		first := q.frames[0].At
		q.written = first - max(0, first-start).Truncate(silence.Duration)
	}
	q.written = cmp.Or(q.written, start)
	b := &mediaBuilder{rendition: Audio, format: q.format, end: rtptime.NearestTicks(q.written, rate)}
	used := 0
	for q.written < end || b.count == 0 {
		f := storedAudio{AudioFrame: silence}
		if used == len(q.frames) && !pad || used < len(q.frames) && q.frames[used].format != q.format {
			break
		}
		if tolerance := silence.Duration * 3 / 5; used < len(q.frames) && q.frames[used].At <= q.written+tolerance {
			f = q.frames[used]
			used, q.bytes = used+1, q.bytes-frameOverhead-len(f.Data)
			if f.At < q.written-tolerance {
				continue
			}
		}
		shown := b.end
		if f.unlisted {
			shown = -1
		}
		b.add(cmaf.Sample{Duration: uint32(rtptime.NearestTicks(f.Duration, rate)), Key: true, Data: f.Data}, shown)
		if (f.At - q.written).Abs() < time.Microsecond { // so that rounding does not add up
			q.written = f.At
		}
		q.written += f.Duration
	}
	q.frames = slices.Delete(q.frames, 0, used)
	if b.count == 0 {
		return nil
	}
	return b
}
