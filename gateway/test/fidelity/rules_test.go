package fidelity

import (
	"bytes"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	maxOffset, maxRepairedOffset = 45 * time.Millisecond, 100 * time.Millisecond
	// muteMargin covers the frames that are on their way when a mute begins or ends.
	muteMargin = 300 * time.Millisecond
	// joinTime covers the longest interval of pictures, and the time in which a live output notices a track.
	joinTime = 300 * time.Millisecond
	// audioWait is how long a destination waits for audio before it connects.
	audioWait = time.Second
	// handoverWait is how long an encoder's move waits for a keyframe. The rest of that GOP is lost.
	handoverWait = 12 * time.Second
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

// tolerance returns how far a frame may be from its time, relative to the frame before it or to its audio.
func (r rules) tolerance(f *frame) time.Duration {
	switch {
	case r.incident == wrongClock:
		return maxRepairedOffset
	case r.bFrames && r.joining != nil && f.kind == video && f.dts >= r.joining.dts && f.dts < r.joining.dts+reportInterval+joinTime:
		// Before the sender reports, only arrivals tie a camera's tracks together. With B-frames, a picture is sent
		// when the one before it is captured, and a new client cannot know how long ago that was.
		return maxOffset + r.intervalBefore(r.joining)
	}
	return maxOffset
}

// intervalBefore returns the time since the picture that is shown before another.
func (r rules) intervalBefore(f *frame) time.Duration {
	var previous time.Duration
	for _, other := range r.tracks[video] {
		if other.pts < f.pts {
			previous = max(previous, other.pts)
		}
	}
	return f.pts - previous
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
	case r.needsFFmpeg(f), r.precedesStart(f):
		return true
	case r.output == destination && r.slow.interval > bridge.SilenceTimeout: // black lasts until a keyframe
		return f.kind == video && r.isInterrupted(f, r.slow.to, r.slow.to)
	case r.incident == mute && f.kind == r.track:
		return r.isInterrupted(f, r.at-muteMargin, r.at+r.lasts+muteMargin)
	case r.incident == wrongClock: // until the repair, audio overlaps itself, or the silence that a destination has sent
		return f.kind == audio && f.pts < r.settled && (r.track == audio || r.output == destination && r.change[audio] == beginsLate)
	case r.incident == move && (r.output == destination || r.protocol == bridge.RTSP): // the new owner connects, and waits for a keyframe
		_, resumed := r.keyframesAround(r.at + moveTime)
		if r.output == destination && r.hasChanged(audio, endsEarly, r.at) { // the last pictures were waiting for audio
			return f.isBetween(r.at-playout.AudioGrace-muteMargin, resumed+joinTime)
		}
		return f.isBetween(r.at-muteMargin, resumed+joinTime)
	case r.incident == move && r.protocol != whipProtocol && f.kind == video:
		last, _ := r.keyframesAround(f.pts + 1)
		return f.pts >= max(last, r.at)+handoverWait && last < r.at+handoverWait
	}
	return false
}

// precedesStart reports whether a frame was sent before the output could begin. Live outputs join a
// track that is running.
func (r rules) precedesStart(f *frame) bool {
	connected := r.connections[f.connection][0].pts
	switch {
	case f.kind == video && r.output == destination && (r.codec[audio] == "" || r.beginning(audio) > 0):
		keyframe, _ := r.keyframesAround(audioWait + joinTime)
		return f.pts < keyframe
	case f.kind == video:
		return false
	case r.output == liveHLS, r.output == destination && (f.connection > 0 || r.beginning(audio) > 0):
		// It has been sending silence, which keeps real time during a stall too.
		return f.pts < max(connected, r.sendTime(r.beginning(audio)))+joinTime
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

// shareClock reports whether two frames came by one connection, and after any repair.
func (r rules) shareClock(a, b *frame) bool {
	if r.incident == move && r.protocol == bridge.RTSP && a.kind == b.kind && (a.n != b.n+1 || a.kind == video && a.pts == r.rejoined) {
		return false
	}
	if r.output == destination && (r.incident == reconnect || r.incident == move && r.protocol == bridge.RTSP) {
		// Black has used the time of a first picture that is complete only with the second.
		_, resumed := r.keyframesAround(r.at)
		if r.incident == move {
			resumed = r.rejoined
		}
		if b.kind == video && b.isBetween(resumed, resumed+joinTime) || a.isBetween(resumed, resumed+joinTime) {
			return false
		}
	}
	return a.connection == b.connection && min(a.pts, b.pts) >= r.settled
}

// mayBeginSegment reports whether a picture may do so without being a keyframe. Without ffmpeg, another
// rate of the audio needs a discontinuity at once.
func (r rules) mayBeginSegment(f *frame) bool {
	at := r.changeAt[audio]
	return r.output == liveHLS || r.change[audio] == changesRate && r.isInterrupted(f, at-time.Second, at+time.Second)
}
