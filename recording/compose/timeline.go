package compose

import (
	"cmp"
	"errors"
	"fmt"
	"image"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// Times are in milliseconds from the start of the composite, unless they count slots.
const (
	frameRate = 30
	// slotLength is the resolution of the layout and of loudness.
	slotLength    = 500
	framesPerSlot = frameRate * slotLength / 1000
	// maxDuration is above the longest --record-rotate.
	maxDuration = 25 * 3600 * 1000

	// minAbsence is the shortest reconnect that takes a tile away.
	minAbsence = 2000
	// minCameraPause is the shortest time without frames in which a camera counts as off. A screen
	// sends none while it does not change.
	minCameraPause = 3000

	// mixSessionMark is in the session IDs of a room's mix, which repeats the other publications.
	mixSessionMark = ".mix-"
)

// presence is what a part contributes to the picture in one slot.
type presence uint8

const (
	absent  presence = iota
	noVideo          // its tile shows the name
	showing
)

// source is a part on the timeline.
type source struct {
	*recording.Part
	start      int64
	video      *finisher.Track // nil without video
	hasAudio   bool
	hasAspects bool // the manifest lists pixels that are not square
	firstSlot  int
	slots      []presence // from firstSlot
}

// timeline places the parts of a recording relative to the earliest.
type timeline struct {
	sources  []*source // by start
	duration int64
	canvas   image.Point
}

func newTimeline(parts []recording.Part) (*timeline, error) {
	if own := slices.DeleteFunc(slices.Clone(parts), isMix); len(own) > 0 {
		parts = own
	}
	if len(parts) == 0 {
		return nil, errors.New("the recording has no parts")
	}
	// It is negative if a part begins with a keyframe from before the request.
	origin := slices.MinFunc(parts, func(a, b recording.Part) int { return cmp.Compare(a.Start, b.Start) }).Start
	t := &timeline{canvas: image.Pt(1280, 720), duration: 1}
	for i := range parts {
		p := &parts[i]
		start := p.Start - origin
		if start < 0 || p.Duration < 0 || p.Duration > maxDuration || start > maxDuration-p.Duration {
			return nil, fmt.Errorf("part %d does not lie within %d hours of the first", p.N, maxDuration/3600_000)
		}
		s := newSource(p, start)
		t.sources, t.duration = append(t.sources, s), max(t.duration, start+p.Duration)
		if s.isScreen() && s.video.Height > 720 { // for its text
			t.canvas = image.Pt(1920, 1080)
		}
	}
	// Parts that start together are numbered in no particular order.
	slices.SortStableFunc(t.sources, func(a, b *source) int {
		return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.Publication, b.Publication))
	})
	return t, nil
}

func isMix(p recording.Part) bool {
	return slices.ContainsFunc(p.Tracks, func(t finisher.Track) bool {
		return len(t.Epochs) > 0 && strings.Contains(t.Epochs[0].Session, mixSessionMark)
	})
}

func (t *timeline) frames() int { return int((t.duration*frameRate + 999) / 1000) }

func (t *timeline) slotCount() int { return (t.frames() + framesPerSlot - 1) / framesPerSlot }

// nearestSlot returns the slot whose start is nearest to a time.
func nearestSlot(at int64) int { return int((at + slotLength/2) / slotLength) }

func newSource(p *recording.Part, start int64) *source {
	s := &source{Part: p, start: start, firstSlot: nearestSlot(start)}
	normal, kind := noVideo, spool.Audio
	for i := range p.Tracks {
		switch t := &p.Tracks[i]; {
		case t.Frames == 0:
		case t.Kind == spool.Video:
			s.video, normal, kind = t, showing, spool.Video
			s.hasAspects = slices.ContainsFunc(t.Epochs, func(e finisher.Epoch) bool { return e.PixelAspect != 0 })
		case t.Kind == spool.Audio:
			s.hasAudio = true
		}
	}
	// The end is rounded up, so that the composite does not end on an empty picture.
	s.slots = slices.Repeat([]presence{normal}, int((start+p.Duration+slotLength-1)/slotLength)-s.firstSlot)
	for _, g := range p.Missing {
		switch {
		case g.Kind != kind:
		case g.Reason == spool.OffAir:
			if g.Length >= minAbsence {
				s.mark(g, absent)
			}
		case g.Reason == spool.Muted, g.At == 0, g.Reason == spool.Paused && g.Length >= minCameraPause && !s.isScreen():
			s.mark(g, noVideo)
		}
	}
	return s
}

// mark sets the presence during a gap.
func (s *source) mark(g finisher.Gap, p presence) {
	from, to := nearestSlot(s.start+g.At)-s.firstSlot, nearestSlot(s.start+g.At+g.Length)-s.firstSlot
	if g.At+g.Length >= s.Duration {
		to = len(s.slots)
	}
	for i := max(0, from); i < min(to, len(s.slots)); i++ {
		s.slots[i] = p
	}
}

func (s *source) at(slot int) presence {
	if i := slot - s.firstSlot; i >= 0 && i < len(s.slots) {
		return s.slots[i]
	}
	return absent
}

// isBeforeVideo reports whether the part has had no picture up to a slot.
func (s *source) isBeforeVideo(slot int) bool {
	return s.video == nil || len(s.video.Epochs) > 0 && slot < nearestSlot(s.start+s.video.Epochs[0].At)
}

// isScreen reports whether the part is a shared screen, by the name that /meet gives one.
func (s *source) isScreen() bool {
	return s.video != nil && (s.Publication == "screen" || strings.HasSuffix(s.Publication, "-screen"))
}

func (s *source) pixels() int {
	if s.video == nil {
		return 0
	}
	return s.video.Width * s.video.Height
}

// lastFrameBefore returns roughly when the frame that is on display at a time of the part began.
func (s *source) lastFrameBefore(at int64) int64 {
	for _, g := range slices.Backward(s.Missing) { // backwards, because gaps may adjoin
		if g.Kind == spool.Video && g.At < at && at <= g.At+g.Length+slotLength {
			at = g.At
		}
	}
	return at
}
