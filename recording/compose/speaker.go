package compose

import (
	"cmp"
	"slices"
)

const (
	// Levels are in dB above -100 dBFS.
	levelOffset = 100
	// speechLevel is the lowest level that counts as speech.
	speechLevel = levelOffset - 45
	// A publication becomes the speaker if it is the loudest now, and in turnSlots of the next
	// turnWindow slots. A cough or a "yes" is shorter.
	turnSlots, turnWindow = 3, 4
	// turnMargin is how much louder than the speaker another must be, in dB.
	turnMargin = 3
	// holdSlots is the shortest turn.
	holdSlots = 6
)

// loudness holds the level of each publication in each slot.
type loudness map[string][]uint8

func (l loudness) at(publication string, slot int) int {
	if levels := l[publication]; slot < len(levels) {
		return int(levels[slot])
	}
	return 0
}

// speakerTracker follows the active speaker. Unlike a live one it can look ahead, so the picture
// changes with the first word.
type speakerTracker struct {
	levels  loudness
	current string
	held    int            // the slot until which current stays the speaker
	spoke   map[string]int // by publication: 1 + the slot in which its latest turn began
}

// update advances to the next slot.
func (s *speakerTracker) update(slot int, present []tile) {
	people := slices.DeleteFunc(slices.Clone(present), func(t tile) bool { return t.source.isScreen() })
	if len(people) == 0 {
		return
	}
	if !slices.ContainsFunc(people, func(t tile) bool { return t.source.Publication == s.current }) {
		s.current, s.held = s.mostRecent(people, 1)[0].source.Publication, 0
	}
	next := s.loudest(slot, people)
	if next == "" || slot < s.held || next == s.current && s.spoke[next] > 0 {
		return
	}
	wins := 0
	for ahead := range turnWindow {
		if s.loudest(slot+ahead, people) == next {
			wins++
		}
	}
	if wins >= turnSlots {
		s.current, s.held, s.spoke[next] = next, slot+holdSlots, slot+1
	}
}

// loudest returns the publication that is loudest in a slot, or "" if nobody speaks.
func (s *speakerTracker) loudest(slot int, people []tile) (loudest string) {
	highest := 0
	for _, t := range people {
		name := t.source.Publication
		level := s.levels.at(name, slot)
		if level < speechLevel {
			continue
		}
		if name == s.current {
			level += turnMargin
		}
		if level > highest {
			loudest, highest = name, level
		}
	}
	return loudest
}

// mostRecent returns up to n of the tiles, in their order: those that spoke last, and then those
// with video.
func (s *speakerTracker) mostRecent(tiles []tile, n int) []tile {
	if len(tiles) <= n {
		return slices.Clone(tiles)
	}
	rank := func(t tile) int {
		r := 2 * s.spoke[t.source.Publication]
		if t.hasVideo {
			r++
		}
		return r
	}
	best := slices.SortedStableFunc(slices.Values(tiles), func(a, b tile) int { return cmp.Compare(rank(b), rank(a)) })[:n]
	return slices.DeleteFunc(slices.Clone(tiles), func(t tile) bool { return !slices.Contains(best, t) })
}
