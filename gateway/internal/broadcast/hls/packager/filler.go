package packager

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// fillerInterval is the frame interval of black and repeated pictures. Players buffer a
	// number of frames, so a lower rate would stall them near the live edge.
	fillerInterval = 67 * time.Millisecond
	// gapAfter is how long a rung repeats its picture before it lists gaps, which send
	// players to another rendition.
	gapAfter = time.Second
	// replayAfter is how long a picture stands before each segment gets a keyframe for it.
	replayAfter = 3 * time.Second

	// A part has up to maxReplays replays, if they fit into replayBudget bytes.
	maxReplays   = 3
	replayBudget = 128 << 10
)

// filler is the state from which a videoQueue makes parts while no frames arrive. Browsers
// stop the audio too when the video has a hole, so a gap is the last resort.
type filler struct {
	format *cmaf.Format  // of the last part; nil before the first
	idle   time.Duration // length of the parts since the last frame
	still  playout.Still

	black       *playout.Black // nil until it is needed after a frame
	blackFormat *cmaf.Format
	blacks      int // the black pictures in the open segment
}

// shown records a frame that went into a part.
func (s *filler) shown(f frame) {
	s.format, s.idle, s.black = f.format, 0, nil
	s.still.Show(f.format.Track.Codec, f.data, f.key)
}

// prepareBlack returns the format of black. It has the codec and the size of the last picture, so
// that a mute changes neither the players' decoder nor their layout.
func (q *videoQueue) prepareBlack() *cmaf.Format {
	if q.black == nil || q.black.Track.Codec != q.codec {
		var like frames.Track
		if q.format != nil {
			like = q.format.Track
		}
		like.Codec = q.codec
		q.black, q.blacks = playout.NewBlack(like), 0
		q.blackFormat, _ = cmaf.NewVideoFormat(q.black.Track) // valid for each codec that a slot can have
	}
	return q.blackFormat
}

// fillKind is a way to cover a part without frames.
type fillKind uint8

const (
	fillRepeat fillKind = iota
	fillBlack
	fillGap
)

// fillKind chooses how to cover a part. alternative says whether a player could switch to
// another rendition.
func (q *videoQueue) fillKind(alternative bool) fillKind {
	switch {
	case q.blank || q.format == nil || q.format == q.blackFormat:
		return fillBlack
	case alternative && q.derived && (q.idle >= gapAfter || q.still.IsEmpty()):
		return fillGap
	case q.still.IsEmpty():
		return fillBlack
	}
	return fillRepeat
}

// fill returns a part without new frames. first says whether it starts a segment.
func (q *videoQueue) fill(kind fillKind, start, end time.Duration, first bool) fragment {
	idle := q.idle + end - start
	defer func() { q.idle = idle }()
	var pictures [][]frame // each is shown once, by its last frame
	n := int((end-start)/fillerInterval) + 1
	switch kind {
	case fillGap:
		q.skipToKey()
		return fragment{format: q.format, duration: end - start, filler: true}
	case fillBlack:
		q.skipToKey()
		q.format, q.still = q.prepareBlack(), playout.Still{}
		if first {
			q.blacks = 0
		}
		for range n {
			data, key := q.black.Picture(q.blacks)
			pictures = append(pictures, []frame{{key: key, data: q.sets.Apply(q.format, data), format: q.format}})
			q.blacks++
		}
	case fillRepeat:
		pictures = q.repeat(n, first && q.idle >= replayAfter)
	}
	var frames []frame
	var times []time.Duration
	for i, picture := range pictures {
		for j, f := range picture {
			f.at = start + (end-start)*time.Duration(i)/time.Duration(len(pictures)) + time.Duration(j)*minFrameStep
			frames, times = append(frames, f), append(times, f.at)
		}
	}
	part := newVideoFragment(frames, times, start, end)
	part.filler = true
	return part
}

// repeat returns up to n repetitions of the last picture. With key, they start at a keyframe.
func (q *videoQueue) repeat(n int, key bool) (pictures [][]frame) {
	if q.still.Repeat() == nil {
		gop := q.replay()
		return slices.Repeat([][]frame{gop}, max(1, min(n, maxReplays, replayBudget/(q.still.Size()+1))))
	}
	if key {
		pictures, n = [][]frame{q.replay()}, n-1
	}
	return append(pictures, slices.Repeat([][]frame{{{data: q.still.Repeat(), format: q.format}}}, n)...)
}

// replay returns the frames of playout.Still.Replay.
func (q *videoQueue) replay() (gop []frame) {
	all, isWhole := q.still.Replay(q.Depth > 0)
	if !isWhole {
		q.skipToKey()
	}
	for i, data := range all {
		gop = append(gop, frame{key: i == 0, data: data, format: q.format})
	}
	return gop
}
