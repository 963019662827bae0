package picture

import "image"

// Every picture is a grid of three by three flat patches.
const (
	width  = 192
	height = 144
	side   = 3
)

// pixel is Y, Cb and Cr, or red, green and blue.
type pixel [3]int

// grid is the color in the middle of each patch, row by row.
type grid [side * side]pixel

// source returns the samples of picture n of every clip. The center has its number as brightness.
func source(n int) grid {
	return grid{
		{120, 100, 75},
		{90, 110, 195},
		{80, 190, 115},
		{190, 65, 140},
		{40 + 12*n, 128, 128},
		{160, 150, 70},
		{30, 128, 128},
		{110, 170, 180},
		{225, 128, 128},
	}
}

// sampled returns the grid of an image, given a function that reads its pixels.
func sampled(size image.Point, at func(x, y int) pixel) (g grid) {
	for i := range g {
		g[i] = at((2*(i%side)+1)*size.X/(2*side), (2*(i/side)+1)*size.Y/(2*side))
	}
	return g
}

// shown converts samples to RGB.
func (g grid) shown(c color) grid {
	for i, sample := range g {
		g[i] = c.rgb(sample)
	}
	return g
}

// rotated turns g clockwise.
func (g grid) rotated(degrees int) grid {
	for range degrees / 90 {
		before := g
		for i := range g {
			g[i] = before[(side-1-i%side)*side+i/side]
		}
	}
	return g
}

// difference returns the largest difference in any component of any patch.
func (g grid) difference(other grid) (largest int) {
	for i := range g {
		for k, value := range g[i] {
			largest = max(largest, value-other[i][k], other[i][k]-value)
		}
	}
	return largest
}
