package fidelity

import (
	"bytes"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/recording/frames"
)

const (
	maxOffset, maxRepairedOffset = 45 * time.Millisecond, 100 * time.Millisecond
	// muteMargin covers the frames that are on their way when a mute begins or ends.
	muteMargin = 300 * time.Millisecond
	// moveTime is how long a room takes to reach its next owner.
	moveTime = 2 * time.Second
)

// rules says in what an output may differ from the script.
type rules struct {
	*script
	output string
	causes []string // of the destination
}

func (f *frame) isBetween(from, to time.Duration) bool { return f.pts >= from && f.pts < to }

func (r rules) tolerance() time.Duration {
	if r.incident == wrongClock {
		return maxRepairedOffset
	}
	return maxOffset
}

// isUnchanged allows H265 without its parameter sets, which hvc1 keeps in the sample entry.
func (r rules) isUnchanged(f *frame, data []byte) bool {
	codec := r.codec[f.kind]
	return bytes.Equal(data, join(codec, f.units)) || codec == frames.H265 && bytes.Equal(data, join(codec, [][]byte{f.body()}))
}

func (r rules) isMuted(f *frame) bool {
	return r.incident == mute && f.kind == r.track && f.dts >= r.at+muteMargin && f.dts < r.at+r.lasts-muteMargin
}

// isInterrupted reports whether a frame is in a period, or is video that depends on such a frame.
func (r rules) isInterrupted(f *frame, from, to time.Duration) bool {
	if f.kind == video {
		_, to = r.keyframesAround(to)
	}
	return f.isBetween(from, to)
}

func (r rules) mayLack(f *frame) bool {
	switch {
	case r.needsFFmpeg(f):
		return true
	case r.incident == mute && f.kind == r.track:
		return r.isInterrupted(f, r.at-muteMargin, r.at+r.lasts+muteMargin)
	case r.incident == wrongClock: // until the repair, frames of audio overlap
		return f.kind == audio && r.track == audio && f.pts < r.settled
	case r.incident == move && r.output == destination: // it connects again, and begins with a keyframe
		_, resumed := r.keyframesAround(r.at + moveTime)
		return f.isBetween(r.at-muteMargin, resumed+frameInterval)
	}
	return false
}

// needsFFmpeg reports whether the output must convert a frame. No child process runs in virtual time,
// so a destination has to name the cause.
func (r rules) needsFFmpeg(f *frame) bool {
	switch {
	case r.output != destination:
		return r.output != recording && isG711(r.codec[f.kind])
	case r.codec[video] != frames.H264:
		return slices.Contains(r.causes, "video-codec")
	}
	return f.kind == audio && (r.codec[audio] != frames.AAC || f.rate != r.audioRate(0)) && slices.Contains(r.causes, "audio-codec")
}

// mayRepeat allows the pictures since the last keyframe at the start of a file, and on a new owner.
func (r rules) mayRepeat(f *frame, inAnotherFile bool) bool {
	keyframe, _ := r.keyframesAround(r.at)
	return f.kind == video && (inAnotherFile || r.incident == move && f.isBetween(keyframe, r.at+moveTime))
}

// isTimed reports whether a frame must be in its place.
func (r rules) isTimed(f *frame) bool { return f.pts >= r.settled }
