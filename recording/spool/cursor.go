package spool

import "time"

// cursor tracks how much of a run has been written.
type cursor struct {
	*Run
	track    int // track index in the file
	from, to int // Units[from:to] are in the current cluster
	holes    int // number of holes written
}

// note returns the note for the units in the current cluster and advances past them.
func (c *cursor) note() runNote {
	n := runNote{Origin: c.Origin}
	var before int64
	for i, u := range c.Units[c.from:c.to] {
		if i == 0 {
			n.Sync, n.First = c.Sync, u.First
		}
		n.Times, before = append(n.Times, u.Time-before), u.Time
		if !c.Synced.IsZero() {
			n.Ages = append(n.Ages, c.Synced.Sub(u.Arrived).Round(time.Millisecond).Milliseconds())
		}
		n.Last = u.Last
		n.Packets += int64(u.Last-u.First) + 1
		if u.Rotation > 0 {
			n.Rotated[u.Rotation/90-1]++
		}
		if i == 0 || u.Rotation != n.Turns[len(n.Turns)-1].Rotation {
			n.Turns = append(n.Turns, Turn{i, u.Rotation})
		}
		if u.Track != nil && c.Kind == Video {
			size := Resize{From: i, Width: u.Track.Width, Height: u.Track.Height, Color: u.Track.OuterColor()}
			if width, height := u.Track.PixelAspect(); width != height {
				size.PixelAspect = float64(width) / float64(height)
			}
			n.Sizes = append(n.Sizes, size)
		}
	}
	if len(n.Turns) == 1 { // Rotated says as much
		n.Turns = nil
	}
	for ; c.holes < len(c.Holes) && c.Holes[c.holes].Before <= c.to; c.holes++ {
		h := c.Holes[c.holes]
		h.Before -= c.from
		n.Holes = append(n.Holes, h)
	}
	c.from = c.to
	return n
}
