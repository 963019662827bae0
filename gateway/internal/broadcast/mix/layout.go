package mix

import (
	"math"

	"github.com/sluicemedia/sluice/cluster"
)

// size is a width and a height in pixels.
type size struct{ w, h int }

// rect is a part of the canvas. All of its values are even, as 4:2:0 chroma requires.
type rect struct {
	x, y int
	size
}

func even(n int) int { return n &^ 1 }

// canvasSize returns the size of a mix, which is 16:9.
func canvasSize(height int) size { return size{even(height*16/9 + 1), height} }

func (s size) area() int { return s.w * s.h }

// turned returns the size after a rotation in degrees.
func (s size) turned(degrees int) size {
	if degrees%180 != 0 {
		return size{s.h, s.w}
	}
	return s
}

// fit returns the largest size of the shape of s within a cell. A shape that nearly matches
// fills the cell, so that rounding leaves no thin bars.
func (s size) fit(cell size) size {
	const tolerance = 0.02
	switch wider := float64(s.w*cell.h) / float64(s.h*cell.w); {
	case wider > 1+tolerance:
		cell.h = max(2, 2*int(math.Round(float64(cell.h)/wider/2)))
	case wider < 1-tolerance:
		cell.w = max(2, 2*int(math.Round(float64(cell.w)*wider/2)))
	}
	return cell
}

// arrange returns the cells of n sources, from back to front.
func arrange(layout string, canvas size, n int) []rect {
	switch {
	case n == 0:
		return nil
	case layout == cluster.MixPictureInPicture:
		return pictureInPicture(canvas, n)
	}
	return grid(canvas, n)
}

// grid returns cells of the canvas's shape in rows. The rows and their cells are centred.
func grid(canvas size, n int) []rect {
	columns := int(math.Ceil(math.Sqrt(float64(n))))
	rows := (n + columns - 1) / columns
	cell := size{even(canvas.w / columns), even(canvas.h / columns)}
	cells := make([]rect, n)
	for i := range cells {
		row := i / columns
		inRow := min(columns, n-row*columns)
		cells[i] = rect{even((canvas.w-inRow*cell.w)/2) + i%columns*cell.w, even((canvas.h-rows*cell.h)/2) + row*cell.h, cell}
	}
	return cells
}

// pictureInPicture returns the whole canvas, and insets from its bottom right corner to the
// left and then upward.
func pictureInPicture(canvas size, n int) []rect {
	columns := 3
	if n-1 > columns {
		columns = 4
	}
	inset, margin := size{even(canvas.w / (columns + 1)), even(canvas.h / (columns + 1))}, even(canvas.h/36)
	cells := []rect{{size: canvas}}
	for i := range n - 1 {
		cells = append(cells, rect{canvas.w - (i%columns+1)*(inset.w+margin), canvas.h - (i/columns+1)*(inset.h+margin), inset})
	}
	return cells
}
