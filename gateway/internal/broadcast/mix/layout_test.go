package mix

import (
	"image"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
)

func (r rect) bounds() image.Rectangle { return image.Rect(r.x, r.y, r.x+r.w, r.y+r.h) }

func TestCellsFitEveryCanvas(t *testing.T) {
	for _, layout := range []string{cluster.MixGrid, cluster.MixPictureInPicture} {
		for height := 180; height <= 1080; height += 2 {
			canvas := rect{size: canvasSize(height)}
			for n := range maxSources + 1 {
				cells := arrange(layout, canvas.size, n)
				if len(cells) != n {
					t.Fatalf("%s: got %d cells, want %d", layout, len(cells), n)
				}
				for i, c := range cells {
					if c.area() == 0 || (c.x|c.y|c.w|c.h)&1 != 0 || !c.bounds().In(canvas.bounds()) {
						t.Fatalf("%s of %d on %v: cell %v is empty, odd or outside", layout, n, canvas.size, c)
					}
					for j, behind := range cells[:i] {
						if c.bounds().Overlaps(behind.bounds()) && (layout == cluster.MixGrid || j > 0) {
							t.Fatalf("%s of %d on %v: %v covers %v", layout, n, canvas.size, c, behind)
						}
					}
				}
			}
		}
	}
}

func TestFitKeepsTheShape(t *testing.T) {
	for in, want := range map[size]size{
		{1920, 1080}: {640, 360}, {426, 240}: {640, 360}, {640, 480}: {480, 360}, {720, 1280}: {202, 360},
		{2560, 1080}: {640, 270}, {16383, 1}: {640, 2}, {1, 16383}: {2, 360},
	} {
		if got := in.fit(size{640, 360}); got != want {
			t.Errorf("%v: got %v, want %v", in, got, want)
		}
	}
}
