package segmenter

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// maxFrameDuration is the longest hole that needs no filler, because the frame before it lasts so long.
	maxFrameDuration = TargetDuration + fillerInterval
	// maxDependentDuration applies instead where filler would cost frames or their order.
	maxDependentDuration = 14 * time.Second
	// minBlack is the shortest mute or absence that is shown as black.
	minBlack       = 250 * time.Millisecond
	fillerInterval = 125 * time.Millisecond
	// replayInterval is the time between the keyframes of a still picture. H264 gets them only after
	// maxJoinedGOP, because a replay can cost the frames up to the publisher's next keyframe.
	replayInterval = 3 * time.Second
)

// mainVideo is the video rendition without holes. It outlasts tracks and publishers.
type mainVideo struct {
	videoQueue
	like     frames.Track  // the last picture, or what is expected; its Codec is "" without video
	end      time.Duration // of the last frame or filler; 0 before the muxer has begun
	reached  time.Duration // the decoding time of the publisher's last frame
	isBlank  bool          // since that frame, the video has been muted or absent
	needsKey bool

	still       playout.Still
	stillFormat *cmaf.Format
	stillSince  time.Duration // the arrival of its keyframe
	replayed    time.Duration

	black       *playout.Black // nil unless the last picture is black
	blackFormat *cmaf.Format
	blacks      int
}

func (v *mainVideo) exists() bool { return v.like.Codec != "" }

// add takes the publisher's next frame, after the filler for any hole that it proves. It
// returns false if filler has made the frame undecodable.
func (v *mainVideo) add(f frame) bool {
	switch hole := f.at - v.end; {
	case v.needsKey && !f.key, v.end == 0:
	case v.Last.At == 0 && hole > minBlack:
		v.like = f.format.Track
		v.fill(f.at - fillerInterval)
		for i := range v.frames {
			v.frames[i].unlisted = hole < shortWait // a clip shows its first picture in that time
		}
	case v.Last.At > 0 && f.at-v.Last.At > v.maxHoleBefore(f), hole > minBlack && (v.endsInFiller || v.isBlank && f.key):
		v.fill(f.at - fillerInterval)
	}
	v.needsKey = v.needsKey && !f.key
	if v.needsKey {
		return false
	}
	if v.Last.At == 0 {
		f.at = max(f.at, v.end)
	}
	v.push(f)
	v.still.Show(f.format.Track.Codec, f.data, f.key)
	if f.key {
		v.like, v.stillFormat, v.stillSince = f.format.Track, f.format, f.arrived
	}
	interval := v.Last.At - v.Previous.At
	if n := len(v.Times); n > 1 {
		interval = v.Times[n-1] - v.Times[n-2]
	}
	v.reached = max(v.reached+1, v.Times[max(0, len(v.Times)-1-v.Depth)])
	v.end, v.isBlank, v.black = (v.Last.At + min(interval, fillerInterval)).Round(time.Microsecond), false, nil
	return true
}

// maxHoleBefore returns the longest time from the newest frame to f that gets no filler.
func (v *mainVideo) maxHoleBefore(f frame) time.Duration {
	if !f.key && (v.Depth > 0 || v.like.Codec != frames.H264) {
		return maxDependentDuration
	}
	return maxFrameDuration
}

// fill covers the time up to until with black, or with the last picture if the video has only paused.
func (v *mainVideo) fill(until time.Duration) {
	for v.end < until {
		repeated, interval := v.still.Repeat(), fillerInterval
		switch {
		case v.isBlank || v.still.IsEmpty():
			v.pushBlack()
		case repeated == nil:
			v.pushReplay()
			interval = replayInterval
		case v.end-v.reached > maxJoinedGOP && v.end-v.replayed >= replayInterval:
			v.pushReplay()
		default:
			v.push(frame{at: v.end, data: repeated, format: v.stillFormat, filler: true})
		}
		v.end += interval
	}
}

func (v *mainVideo) pushBlack() {
	if v.black == nil {
		v.black, v.blacks, v.still, v.needsKey = playout.NewBlack(v.like), 0, playout.Still{}, true
		v.blackFormat, _ = cmaf.NewVideoFormat(v.black.Track) // valid for each codec that like can have
	}
	data, key := v.black.Picture(v.blacks)
	v.blacks++
	v.push(frame{at: v.end, data: data, format: v.blackFormat, key: key, filler: true})
}

func (v *mainVideo) pushReplay() {
	gop, isWhole := v.still.Replay(v.Depth > 0)
	v.replayed, v.needsKey = v.end, v.needsKey || !isWhole
	for i, data := range gop {
		v.push(frame{at: v.end, data: data, format: v.stillFormat, key: i == 0, filler: true})
	}
}

// extendTo makes the video last until a time. Any filler after that begins with a keyframe.
func (v *mainVideo) extendTo(end time.Duration) {
	if v.exists() && (v.Last.At == 0 || end-v.Last.At > maxFrameDuration || v.isBlank && end-v.end > minBlack) {
		v.fill(end - shortest)
	}
	v.end, v.blacks = max(v.end, end), 0
}
