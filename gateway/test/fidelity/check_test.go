package fidelity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Names of outputs.
const playlist, clip, recording, destination, liveHLS = "playlist", "clip", "recording", "destination", "live HLS"

// sample is a frame in an output.
type sample struct {
	file          int // a part or a connection, which is decoded alone and has its own times
	at            time.Duration
	data          []byte
	beginsSegment bool
}

// output has the samples of each track in decoding order.
type output struct {
	name    string
	samples []sample
}

// comparison compares an output with the script.
type comparison struct {
	rules
	found  map[*frame]sample        // the first that can be decoded
	faults map[string][]*frame      // by their description
	worst  map[string]time.Duration // likewise, for faults of timing
}

func (w *world) check(o output) {
	c := comparison{
		script: w.script, output: o.name, causes: w.platform.causes,
		found: map[*frame]sample{}, faults: map[string][]*frame{}, worst: map[string]time.Duration{},
	}
	c.checkSamples(o.samples)
	for _, track := range w.tracks {
		c.checkTrack(track)
	}
	c.checkSync()
	for _, fault := range slices.Sorted(maps.Keys(c.faults)) {
		text := fault
		if worst, ok := c.worst[fault]; ok {
			text += fmt.Sprint(" by up to ", worst.Round(time.Millisecond))
		}
		w.t.Errorf("%s: %s: %s", o.name, text, describe(c.faults[fault]))
	}
}

func (c *comparison) require(ok bool, f *frame, fault string) {
	if !ok {
		fault = f.kind.String() + " " + fault
		c.faults[fault] = append(c.faults[fault], f)
	}
}

func (c *comparison) checkSamples(samples []sample) {
	next := map[int]int{} // by file, the picture that continues the decoded ones
	for _, s := range samples {
		f := c.identify(s.data)
		if f == nil {
			continue
		}
		c.require(c.isUnchanged(f, s.data), f, "is changed")
		c.require(!c.isMuted(f), f, "is not muted")
		c.require(f.key || !s.beginsSegment || c.mayBeginSegment(f), f, "begins a segment without a keyframe")
		if !f.key && f.n != next[s.file] {
			c.require(false, f, "cannot be decoded")
			continue
		}
		if f.kind == video {
			next[s.file] = f.n + 1
		}
		if earlier, ok := c.found[f]; ok {
			c.require(c.mayRepeat(f, earlier.file != s.file), f, "is repeated")
		} else {
			c.found[f] = s
		}
	}
}

func (c *comparison) checkTrack(track []*frame) {
	var previous *frame
	for _, f := range track {
		_, ok := c.found[f]
		c.require(ok || c.mayLack(f), f, "is missing")
		if ok {
			c.compareTimes(f, previous, "jumps")
			previous = f
		}
	}
}

// checkSync compares each picture with the audio that was captured with it.
func (c *comparison) checkSync() {
	sounds := c.tracks[audio]
	for _, f := range c.tracks[video] {
		i, _ := slices.BinarySearchFunc(sounds, f.pts, func(a *frame, at time.Duration) int { return cmp.Compare(a.pts, at) })
		if i < len(sounds) && sounds[i].pts-f.pts < frameInterval {
			c.compareTimes(f, sounds[i], "is out of sync")
		}
	}
}

// compareTimes requires that two frames are as far apart as when they were captured.
func (c *comparison) compareTimes(f, other *frame, fault string) {
	a, hasA := c.found[f]
	b, hasB := c.found[other]
	if !hasA || !hasB || a.file != b.file || !c.shareClock(f, other) || c.isShownEarly(f) || c.isShownEarly(other) {
		return
	}
	offset := a.at - b.at - (f.pts - other.pts)
	c.require(offset.Abs() <= c.tolerance(f), f, fault)
	if key := f.kind.String() + " " + fault; offset.Abs() > c.worst[key].Abs() {
		c.worst[key] = offset
	}
}

// isShownEarly reports whether a picture covers the start of a recording's file, because the video begins
// long after the audio. See frames.Movie.WithEarlyPictures.
func (c *comparison) isShownEarly(f *frame) bool {
	const maxVideoDelay = 4 * time.Second
	picture := c.found[f]
	return c.output == recording && f.kind == video && picture.at == 0 && slices.ContainsFunc(c.tracks[audio], func(a *frame) bool {
		sound, ok := c.found[a]
		return ok && sound.file == picture.file && f.pts-a.pts > maxVideoDelay
	})
}

// describe returns the number of frames, and the times of their first runs.
func describe(list []*frame) string {
	var runs []string
	for i := 0; i < len(list) && len(runs) < 4; {
		first := list[i]
		for i++; i < len(list) && list[i].n == list[i-1].n+1; {
			i++
		}
		runs = append(runs, fmt.Sprintf("%.2f-%.2f", first.pts.Seconds(), list[i-1].pts.Seconds()))
	}
	return fmt.Sprintf("%d frames, at %s s", len(list), strings.Join(runs, ", "))
}
