package packager

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const maxVideoRenditions = 8

// diagnoseSource looks for the faults that make the repair rung replace the source.
func (p *pipeline) diagnoseSource() {
	if len(p.program.Sources) == 0 || !p.rungs.available() {
		return
	}
	// One long GOP may be a lost keyframe request, but at the start there is no time to tell.
	enough := 2
	if !p.started {
		enough = 1
	}
	source := p.program.Sources[0]
	for _, s := range p.slots {
		if s.current == nil || s.current != s.target || s.session != p.program.Session {
			continue
		}
		// Until it is answered, the first request says nothing about an old cached GOP.
		if s.current.longGOPs >= enough && p.now()-s.since > keyframeAnswer {
			p.rungs.longGOP = true
		}
		if s.current.track == source.Track && source.BFrames && s.Depth == 0 && s.sinceKey >= playout.MaxReorder {
			p.rungs.wrongTimings = true
		}
	}
}

// assignVideo gives each slot a layer, and each remaining layer a slot.
func (p *pipeline) assignVideo(ctx context.Context, now time.Duration) error {
	layers := p.program.layers(p.rungs.replacesSource())
	pending := p.rungs.pending(&p.program, now)
	active := slices.ContainsFunc(layers, func(l *playout.Layer) bool { return l.Active })
	eligible := func(l *playout.Layer) bool { return l.Active || !p.announced() && (l.Derived || !active) }
	if !p.announced() {
		p.slots = slices.DeleteFunc(p.slots, func(s *slot) bool {
			return !slices.ContainsFunc(layers, func(l *playout.Layer) bool { return s.matches(l) && eligible(l) })
		})
	} else {
		p.markTops()
	}
	if err := p.checkCodec(layers, now); err != nil {
		return err
	}
	chosen := make([]*playout.Layer, len(p.slots))
	for i, s := range p.slots {
		chosen[i] = s.choose(layers, pending, !p.rungs.last.Impossible())
	}
	for _, l := range layers {
		inUse := slices.ContainsFunc(p.slots, func(s *slot) bool { return p.announced() && s.targets(l.Track) || s.hasJustLeft(l, now) })
		if !eligible(l) || inUse || slices.Contains(chosen, l) || len(p.slots) == maxVideoRenditions {
			continue
		}
		r := &rendition{Name: p.renditionName(l), Codec: l.Codec, RID: l.RID, Derived: l.Derived, Width: l.Width, Height: l.Height}
		if err := p.addSlot(r); err != nil {
			return err
		}
		chosen = append(chosen, l)
	}
	p.applyChoice(ctx, chosen, now)
	return nil
}

// checkCodec returns errCodec if the video renditions will get nothing from this publisher. Rungs
// that are missing for any other reason, such as the picture's size or the load, may return.
func (p *pipeline) checkCodec(layers []*playout.Layer, now time.Duration) error {
	switch {
	case len(p.slots) == 0 || len(layers) > 0 || len(p.program.Sources) == 0 || p.program.Muted || !p.rungs.last.Impossible():
		p.mismatch = 0
	case p.mismatch == 0:
		p.mismatch = now
	case now-p.mismatch >= maxMismatch:
		return errCodec
	}
	return nil
}

// markTops makes the largest rendition of each codec its top one, unless the codec has one.
func (p *pipeline) markTops() {
	for _, s := range p.slots {
		r := s.rendition
		r.Top = r.Top || !slices.ContainsFunc(p.slots, func(o *slot) bool {
			return o.rendition.Codec == r.Codec && (o.rendition.Top || o.rendition.Area > r.Area)
		})
	}
}

// applyChoice aims each slot at its chosen layer, and updates what the window knows of them.
func (p *pipeline) applyChoice(ctx context.Context, chosen []*playout.Layer, now time.Duration) {
	var edits []func()
	for i, s := range p.slots {
		l, r := chosen[i], s.rendition
		if l == nil {
			s.aim(nil, &p.program, now)
			continue
		}
		owner := slices.Index(chosen, l)
		for j, o := range p.slots {
			if chosen[j] == l && o.claim(l) > p.slots[owner].claim(l) {
				owner = j
			}
		}
		if hidden := owner != i; hidden != r.Hidden || !s.targets(l.Track) || r.Area == 0 && l.Area() > 0 || !p.started {
			edits = append(edits, func() {
				r.Hidden, r.Bitrate = hidden, int(l.Bitrate)
				if r.Area == 0 {
					r.Area = l.Area()
				}
			})
		}
		s.codec, s.derived = l.Codec, l.Derived
		s.aim(p.inputs.open(ctx, l.Track), &p.program, now)
	}
	if len(edits) == 0 {
		return
	}
	p.muxer.window.update(func() {
		for _, edit := range edits {
			edit()
		}
		if p.started {
			p.register()
		}
	})
}

// register tells the muxer and the window of the renditions. It must run in window.update.
func (p *pipeline) register() {
	m, w := &p.muxer, p.muxer.window
	m.video, w.renditions, w.stale = nil, nil, true
	for _, s := range p.slots {
		m.video, w.renditions = append(m.video, s.videoOutput), append(w.renditions, s.rendition)
	}
	if m.sound != nil {
		w.renditions = append(w.renditions, m.sound)
	}
}

func (p *pipeline) addSlot(r *rendition) error {
	if !cmaf.Carries(r.Codec) {
		return fmt.Errorf("%w: the video is %s", ErrUnsupported, r.Codec)
	}
	queue := newVideoQueue(r.Codec)
	queue.derived = r.Derived
	if s := r.last(); s != nil { // enough of the previous node's format to list gaps
		queue.format = &cmaf.Format{Codecs: r.Codecs, Init: s.Init, Track: frames.Track{Width: r.Width, Height: r.Height}}
	}
	p.slots = append(p.slots, &slot{videoOutput: &videoOutput{videoQueue: queue, rendition: r}, resumes: r.last() != nil})
	return nil
}

// renditionName returns an unused name for a layer. A publisher's RID is not put in a URL.
func (p *pipeline) renditionName(l *playout.Layer) string {
	base := "source"
	if l.Derived {
		base = l.RID
	}
	name := base
	for n := 2; slices.ContainsFunc(p.slots, func(s *slot) bool { return s.rendition.Name == name }); n++ {
		name = base + "_" + strconv.Itoa(n)
	}
	return name
}
