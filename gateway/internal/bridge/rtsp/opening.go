package rtsp

import (
	"slices"
	"sort"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const (
	// maxEarlyFrames covers 5 s between the first two pictures.
	maxEarlyFrames, maxEarlySize = 256, 2 << 10
	maxEarlyPictures             = 3
	// earlyMargin is how long before the first picture its audio may begin.
	earlyMargin = 50 * time.Millisecond
	// maxAudioAhead keeps the audio that is delivered before that picture below the node's wait for video.
	maxAudioAhead = 200 * time.Millisecond
)

// opening keeps the audio of a stream's first picture, which is complete only with the second. Both wait
// for the next audio, because the node sets its clock by the frames with which a stream begins.
type opening struct {
	audio    []bridge.Frame
	pictures []bridge.Frame
}

func (o *opening) size() int {
	size := len(o.audio) * maxEarlySize
	for _, f := range o.pictures {
		size += len(f.Data)
	}
	return size
}

// keepAudio takes a frame that precedes the first picture.
func (o *opening) keepAudio(f bridge.Frame) {
	if len(f.Data) <= maxEarlySize {
		o.audio = append(slices.Delete(o.audio, 0, len(o.audio)/maxEarlyFrames), f)
	}
}

// appendReady takes any later frame, and appends those that need not wait.
func (o *opening) appendReady(ready []bridge.Frame, f bridge.Frame) []bridge.Frame {
	if len(o.pictures) == 0 {
		o.audio = slices.DeleteFunc(o.audio, func(a bridge.Frame) bool { return !f.Format.Video || a.PTS+earlyMargin < f.PTS })
	}
	switch {
	case len(o.audio) == 0:
		return append(ready, f)
	case f.Format.Video:
		o.pictures = append(o.pictures, f)
		if len(o.pictures) <= maxEarlyPictures {
			return ready
		}
	default:
		o.audio = append(o.audio, f)
	}
	before := sort.Search(len(o.audio), func(i int) bool { return o.audio[i].PTS > o.pictures[0].PTS+maxAudioAhead })
	ready = append(ready, slices.Insert(o.audio, before, o.pictures...)...)
	*o = opening{}
	return ready
}
