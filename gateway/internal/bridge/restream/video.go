package restream

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// stalledAfter is the pause after which the old program is not worth continuing.
	stalledAfter = 500 * time.Millisecond
	// keyframeInterval is the age of a GOP at which a keyframe is requested.
	keyframeInterval = 2 * time.Second
	// blankAfter is how long the last picture stands while the next track is awaited.
	blankAfter    = 500 * time.Millisecond
	blackInterval = 80 * time.Millisecond
	videoRate     = 90000 // Hz
	// maxGOP is the longest keyframe interval that platforms take, with a margin for odd frame rates.
	maxGOP = 4200 * time.Millisecond
)

// size is that of a picture, in pixels.
type size struct{ width, height int }

// videoTrack joins the frames of successive inputs at keyframes.
type videoTrack struct {
	muxed   bool
	current *input // whose frames it takes; may be nil
	target  *input // replaces current at its next keyframe; may be nil
	format  *bridge.Format
	clock   videoClock
	size    size // of the last picture; zero if it is not known
	filler  *playout.Black
	blacks  int // black pictures since the last other one

	isSilent bool // the program has no audio, which a start at an older keyframe would lack

	gop, lastGOP time.Duration // since the last keyframe, and between the last two, without pauses

	aimed      time.Duration // when target was set
	settled    time.Duration // when current was last the target
	shown      time.Duration // when the last frame of an input was taken
	newest     time.Duration // the decoding time of that frame
	blackened  time.Duration // when the last black frame was made
	blackAt    time.Duration // the time of that frame
	requestDue time.Duration
}

// aim sets the target, and drops the current input unless it can bridge the wait for a keyframe.
func (v *videoTrack) aim(target *input, p *playout.Program, now time.Duration) {
	v.isSilent = !p.HasAudio()
	if v.current == v.target {
		v.settled = now
	}
	if target != v.target {
		v.target, v.aimed, v.requestDue = target, now, now
	}
	switch {
	case p.Muted:
		v.current = nil
	case v.muxed && now-v.shown >= bridge.SilenceTimeout:
		v.current = nil
	case v.current == nil, v.current == target:
	case !p.Offered[v.current.track], len(p.Sources) == 0, now-v.shown >= stalledAfter:
		v.current = nil
	case v.lagsBehind(p) && now-v.settled >= playout.MaxSwitchWait, !v.lagsBehind(p) && target == nil:
		v.current = nil
	}
}

// lagsBehind reports whether the track still shows the publisher of an earlier program.
func (v *videoTrack) lagsBehind(p *playout.Program) bool {
	return v.current != nil && v.current != v.target && v.current.session != p.Session
}

// take returns a frame of any input as it is to be sent, or false.
func (v *videoTrack) take(f frame, now time.Duration) (bridge.Frame, bool) {
	f.from.count++
	f.from.reorders = f.from.reorders || f.reordered
	late := playout.LateSwitch
	if v.muxed && v.current == nil && (v.format != nil || v.isSilent) {
		late = playout.LateRecovery
	}
	if f.key && f.from == v.target && (f.from == v.current || now-f.arrived <= late) {
		f.gap = f.gap || f.from != v.current
		v.current, v.requestDue = f.from, f.arrived+keyframeInterval
	}
	if f.from != v.current {
		return bridge.Frame{}, false
	}
	before := v.clock.dts
	out := v.stamp(f)
	v.gop += min(out.DTS-before, time.Second)
	if f.key {
		v.size, v.gop, v.lastGOP = size{f.track.Width, f.track.Height}, 0, v.gop
	}
	v.shown, v.newest, v.blacks = now, out.DTS, 0
	return out, true
}

// hasRareKeyframes reports whether platforms would object to the keyframe interval.
func (v *videoTrack) hasRareKeyframes() bool {
	return v.muxed && v.current != nil && max(v.gop, v.lastGOP) > maxGOP
}

// black returns a black picture if one is due, because servers end a stream whose video is
// missing or changes its size. A picture that stands still is replaced only after bridge.SilenceTimeout.
func (v *videoTrack) black(muted bool, at, now time.Duration) (bridge.Frame, bool) {
	showsPicture := v.shown > v.blackened
	keepsPicture := showsPicture && !muted && now-max(v.shown, v.aimed) < blankAfter
	isDue := now-v.blackened >= blackInterval
	if v.current != nil || keepsPicture || !isDue {
		return bridge.Frame{}, false
	}
	v.blackened, v.blackAt = now, at
	if v.blacks == 0 {
		s := cmp.Or(v.size, size{1280, 720}) // every platform takes that
		v.filler = playout.NewBlack(frames.Track{Codec: frames.H264, Width: s.width, Height: s.height})
	}
	data, key := v.filler.Picture(v.blacks)
	v.blacks++
	return v.stamp(frame{track: &frames.Track{Codec: frames.H264}, at: at, key: key, gap: key, data: data}), true
}

func (v *videoTrack) stamp(f frame) bridge.Frame {
	picture := playout.Picture{At: f.at, Media: rtptime.Duration(f.timestamp, videoRate)}
	if f.key {
		var sets [][]byte
		if f.track.Codec == frames.H264 {
			sets = parameterSets(f.data)
		}
		if v.format == nil || v.format.Codec != f.track.Codec || !slices.EqualFunc(sets, v.format.ParameterSets, bytes.Equal) {
			v.format, f.gap = &bridge.Format{Video: true, Codec: f.track.Codec, ParameterSets: sets}, true
		}
		if color := f.track.OuterColor(); color != v.format.Color {
			v.format = &bridge.Format{Video: true, Codec: f.track.Codec, Color: color}
		}
		if f.gap && v.muxed {
			v.clock.restart(reorderDepth(sets), picture.Media)
		} else if f.gap {
			v.clock.restart(0, picture.Media)
		}
	}
	pts, dts := v.clock.next(picture, !f.key && v.muxed)
	return bridge.Frame{Format: v.format, PTS: pts, DTS: dts, Key: f.key, Data: f.data}
}

// requestKeyframe asks the target's publisher for a keyframe if one is wanted or due. The SFU
// limits the rate.
func (v *videoTrack) requestKeyframe(wanted bool, now time.Duration) {
	if v.target != nil && (wanted || now > v.requestDue) {
		v.requestDue = now + keyframeInterval
		v.target.track.RequestKeyframe()
	}
}
