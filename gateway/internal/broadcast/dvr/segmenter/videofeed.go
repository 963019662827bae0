package segmenter

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// maxLayers limits the video renditions of a generation, besides the main one.
const maxLayers = 7

// videoFeed assigns the program's video tracks to the renditions, and passes their frames on.
type videoFeed struct {
	inputs   *inputs
	timeline *timeline
	main     mainVideo
	layers   []*layer

	current *input // feeds main; may be nil
	target  *input // replaces current at a keyframe; may be nil
}

// assign opens the tracks that are to be stored. candidates may be the main video, the best first.
func (v *videoFeed) assign(candidates, others []*playout.Layer) {
	var best *sfu.Track
	rank := -1
	for _, l := range candidates {
		r := 0
		if l.Active {
			r = 2
		} else if v.current.reads(l.Track) {
			r = 1
		}
		if r > rank {
			best, rank = l.Track, r
		}
	}
	if isCurrent := v.current.reads(best); isCurrent || !v.target.reads(best) {
		v.target.close()
		v.target = nil
		if !isCurrent {
			v.target = v.inputs.open(best)
		}
	}
	tracks := map[*layer]*sfu.Track{}
	for _, l := range slices.Concat(candidates, others) {
		if l.Track != best && (l.Active || l.Derived) {
			tracks[v.layerFor(l)] = l.Track
		}
	}
	for _, l := range v.layers {
		if !l.input.reads(tracks[l]) {
			l.input.close()
			l.input = v.inputs.open(tracks[l])
		}
	}
}

// layerFor returns the rendition of a layer, or nil if there are too many.
func (v *videoFeed) layerFor(of *playout.Layer) *layer {
	if i := slices.IndexFunc(v.layers, func(l *layer) bool { return l.rid == of.RID && l.derived == of.Derived }); i >= 0 {
		return v.layers[i]
	}
	if len(v.layers) == maxLayers { // the names of rungs follow the source's size
		v.layers = slices.DeleteFunc(v.layers, func(l *layer) bool { return l.input == nil && l.format == nil && len(l.frames) == 0 })
	}
	if len(v.layers) == maxLayers {
		return nil
	}
	l := &layer{videoQueue: newVideoQueue(), name: of.RID, rid: of.RID, derived: of.Derived}
	for n := 2; !of.Derived; n++ { // a publisher's RID is not put in a URL
		l.name = MainVideo + "_" + strconv.Itoa(n)
		if !slices.ContainsFunc(v.layers, func(o *layer) bool { return o.name == l.name }) {
			break
		}
	}
	v.layers = append(v.layers, l)
	return l
}

// isOver reports whether the current input must end. After a cut it continues for a while, until
// the next one has a keyframe.
func (v *videoFeed) isOver(p *playout.Program, now time.Duration) bool {
	if v.current == nil {
		return false
	}
	isCut := v.current.session != p.Session
	return !p.Offered[v.current.track] || isCut && (v.target == nil || p.Muted || now-v.target.opened >= playout.MaxSwitchWait)
}

// all yields the open inputs.
func (v *videoFeed) all(yield func(*input) bool) {
	for _, in := range [...]*input{v.current, v.target} {
		if in != nil && !yield(in) {
			return
		}
	}
	for _, l := range v.layers {
		if l.input != nil && !yield(l.input) {
			return
		}
	}
}

// deliver passes on the frames that have been read. audio is the input of the audio, or nil.
func (v *videoFeed) deliver(audio *input, now time.Duration) {
	in := cmp.Or(v.current, v.target)
	if in != nil && len(in.batch) > 0 && (audio == nil || !audio.clock.started || v.main.reached-audio.clock.end() > shortWait) {
		v.timeline.leader = in
	}
	for in := range v.all {
		for i := range in.batch {
			f := &in.batch[i]
			isFirst := !in.clock.started
			v.timeline.place(in, f, now)
			// With no other track to keep in sync with, the video can continue after what has taken its time.
			if late := v.main.Last.At - f.at; i == 0 && in == v.timeline.leader && late > maxOverlap && !f.reordered && (in.isFresh || !isFirst) {
				v.timeline.move(in, late)
				f.at += late
			}
		}
	}
	if key := v.switchPoint(now); key >= 0 {
		v.switchAt(key)
	}
	if v.current != nil {
		v.addToMain(v.current.batch)
	}
	for _, l := range v.layers {
		if l.input != nil {
			for _, f := range l.input.batch {
				l.push(f)
			}
		}
	}
	for in := range v.all {
		in.clearBatch()
	}
}

func (v *videoFeed) addToMain(batch []frame) {
	for _, f := range batch {
		if v.main.add(f) && v.timeline.leader == v.current {
			f.at = min(f.at, v.main.reached)
			v.timeline.observe(f)
		}
	}
}

// switchPoint returns the index of the keyframe in the target's batch with which it takes over, or -1.
func (v *videoFeed) switchPoint(now time.Duration) (index int) {
	in := v.target
	if in == nil {
		return -1
	}
	late := playout.LateRecovery
	if v.current != nil && v.timeline.present(now)-v.main.reached < playout.LateSwitch {
		late = playout.LateSwitch
	}
	takesAll := in.isFresh && v.current == nil
	index = -1
	for i, f := range in.batch {
		isRecent := takesAll || v.main.reached == 0 || f.arrived >= in.opened-late
		if f.key && isRecent && (index < 0 || !takesAll && f.at <= v.main.end) {
			index = i
		}
	}
	return index
}

// switchAt makes the target the current input, from a frame of its batch on.
func (v *videoFeed) switchAt(key int) {
	if old := v.current; old != nil {
		if i := slices.IndexFunc(old.batch, func(f frame) bool { return f.at >= v.target.batch[key].at }); i >= 0 && old.session == v.target.session {
			old.batch = old.batch[:i]
		}
		v.addToMain(old.batch)
		old.close()
	}
	v.current, v.target = v.target, nil
	v.current.batch = slices.Delete(v.current.batch, 0, key)
}

// requestKeyframes asks all layers at once, so that their keyframes begin the same pieces. A
// transcoder follows the keyframes of its source.
func (v *videoFeed) requestKeyframes(now time.Duration) {
	if v.target != nil && v.target.clock.started {
		v.target.requestKeyframe(now)
	}
	if v.current == nil || !v.main.needsKey && now-v.current.lastKey < keyframeAfter {
		return
	}
	v.current.requestKeyframe(now)
	for _, l := range v.layers {
		if l.input != nil && !l.derived {
			l.input.requestKeyframe(now)
		}
	}
}

// size returns the bytes of the frames that wait.
func (v *videoFeed) size() int {
	size := v.main.bytes + v.main.still.Size()
	for _, l := range v.layers {
		size += l.bytes
	}
	return size
}
