package compose

import (
	"cmp"
	"image"
	"math"
	"slices"

	"github.com/sluicemedia/sluice/recording"
)

const (
	// maxSceneSlots is the work that a crash can lose: one minute.
	maxSceneSlots = 60_000 / slotLength
	// maxTiles and maxSpeakerTiles limit the tiles of the two layouts, the large one included.
	maxTiles, maxSpeakerTiles = 16, 6
)

// tile is the place of a publication in a scene.
type tile struct {
	source   *source
	hasVideo bool
	cell     image.Rectangle
	views    views // zero without video
}

// scene is a run of frames with one arrangement.
type scene struct {
	first, frames int
	tiles         []tile
	hidden        int // publications that are heard but have no tile
}

// start returns the time of the first frame.
func (s *scene) start() int64 { return int64(s.first/framesPerSlot) * slotLength }

// plan divides the timeline into scenes.
func (t *timeline) plan(layout recording.Layout, levels loudness) (scenes []scene) {
	speakers := speakerTracker{levels: levels, spoke: make(map[string]int)}
	for slot := range t.slotCount() {
		present := t.presentAt(slot)
		speakers.update(slot, present)
		tiles := arrange(layout, t.canvas, slot, present, &speakers)
		next := scene{first: slot * framesPerSlot, tiles: tiles, hidden: len(present) - len(tiles)}
		next.frames = min(framesPerSlot, t.frames()-next.first)
		if n := len(scenes) - 1; n >= 0 && scenes[n].frames < maxSceneSlots*framesPerSlot && scenes[n].hidden == next.hidden && slices.Equal(scenes[n].tiles, tiles) {
			scenes[n].frames += next.frames
		} else {
			scenes = append(scenes, next)
		}
	}
	return scenes
}

// presentAt returns one tile, without a cell, for each publication that is on air in a slot, in the
// order in which their parts began. Of simulcast layers it takes the best.
func (t *timeline) presentAt(slot int) (tiles []tile) {
	for _, s := range t.sources {
		p := s.at(slot)
		if p == absent {
			continue
		}
		next := tile{source: s, hasVideo: p == showing}
		switch i := slices.IndexFunc(tiles, func(o tile) bool { return o.source.Publication == s.Publication }); {
		case i < 0:
			tiles = append(tiles, next)
		case next.replaces(tiles[i], slot):
			tiles[i] = next
		}
	}
	return tiles
}

// replaces reports whether t is to be shown instead of a part of its publication that began earlier.
func (t tile) replaces(old tile, slot int) bool {
	switch {
	case old.hasVideo && t.source.isBeforeVideo(slot): // after a change of audio, the earlier part has the pictures
		return false
	case t.source.RID == "" || old.source.RID == "": // a new publisher
		return true
	case t.hasVideo != old.hasVideo:
		return t.hasVideo
	}
	return t.source.pixels() > old.source.pixels()
}

// arrange selects the tiles to show and gives them their cells. The large tile comes first.
func arrange(layout recording.Layout, canvas image.Point, slot int, present []tile, speakers *speakerTracker) []tile {
	limit, large := maxTiles, latestScreen(slot, present)
	if layout == recording.Speaker {
		limit = maxSpeakerTiles
		if large < 0 {
			large = slices.IndexFunc(present, func(t tile) bool { return t.source.Publication == speakers.current })
		}
	}
	var tiles []tile
	var cells []image.Rectangle
	if large < 0 || len(present) == 1 {
		tiles = speakers.mostRecent(present, limit)
		cells = gridCells(canvas, len(tiles))
	} else {
		others := slices.Delete(slices.Clone(present), large, large+1)
		tiles = append([]tile{present[large]}, speakers.mostRecent(others, limit-1)...)
		cells = stageCells(canvas, len(tiles)-1)
	}
	for i := range tiles {
		tiles[i].cell = cells[i]
		if tiles[i].hasVideo {
			tiles[i].views = tiles[i].source.viewsAt(slot)
		}
	}
	return tiles
}

// latestScreen returns the index of the screen whose sharing began last, or -1.
func latestScreen(slot int, present []tile) int {
	var screens []int
	for i, t := range slices.Backward(present) {
		if t.hasVideo && t.source.isScreen() {
			screens = append(screens, i)
		}
	}
	switch len(screens) {
	case 0:
		return -1
	case 1:
		return screens[0]
	}
	since := func(i int) int {
		s := present[i].source
		n := slot - s.firstSlot
		for n > 0 && s.slots[n-1] != absent {
			n--
		}
		return s.firstSlot + n
	}
	return slices.MaxFunc(screens, func(a, b int) int { return cmp.Compare(since(a), since(b)) })
}

// cell returns a tile's rectangle, less its share of the gap between tiles. All of its values are
// even, as 4:2:0 chroma requires.
func cell(x, y int, size image.Point) image.Rectangle {
	return image.Rect(0, 0, size.X&^1, size.Y&^1).Add(image.Pt(x&^1, y&^1)).Inset(2)
}

// gridCells returns n cells of the canvas's shape, in centred rows.
func gridCells(canvas image.Point, n int) (cells []image.Rectangle) {
	if n <= 1 {
		return []image.Rectangle{{Max: canvas}}[:n]
	}
	columns := int(math.Ceil(math.Sqrt(float64(n))))
	rows, size := (n+columns-1)/columns, canvas.Div(columns)
	for i := range n {
		row := i / columns
		inRow := min(columns, n-row*columns)
		cells = append(cells, cell((canvas.X-inRow*size.X)/2+i%columns*size.X, (canvas.Y-rows*size.Y)/2+row*size.Y, size))
	}
	return cells
}

// stageCells returns a large cell, and n small ones in one or two columns to its right.
func stageCells(canvas image.Point, n int) []image.Rectangle {
	columns, size := 1, canvas.Div(5)
	if n > 5 {
		columns, size = 2, canvas.Div(8)
	}
	left, rows := canvas.X-columns*size.X, (n+columns-1)/columns
	cells := []image.Rectangle{cell(0, 0, image.Pt(left, canvas.Y))}
	for i := range n {
		cells = append(cells, cell(left+i%columns*size.X, (canvas.Y-rows*size.Y)/2+i/columns*size.Y, size))
	}
	return cells
}
