package compose

import (
	"cmp"
	"fmt"
	"image"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/recording/finisher"
)

// halfFrame is added to the time of an output frame, so that it shows the nearest frame of a part.
const halfFrame = 500 / frameRate

// cutToMillis holds the filters that give frames the times that the manifest has for them, in ticks of 90 kHz.
const cutToMillis = "settb=1/90000,setpts=90*trunc(PTS/90)"

// view is how a frame is displayed. A file has one view, but its publisher may turn a phone or
// change the shape or the color of its pixels at any frame, and the manifest says when.
type view struct {
	rotation int // clockwise, in degrees
	// aspect is the width of a pixel relative to its height. Zero leaves it to the file.
	aspect float64
	color  bitstream.Color // see finisher.Epoch
}

// views holds the view of each frame of a slot. So a slot with a change is a scene of its own, and
// no number of changes costs more than that.
type views [framesPerSlot]view

func (s *source) viewsAt(slot int) (all views) {
	for n := range all {
		at := int64(slot*slotLength+n*1000/frameRate+halfFrame) - s.start
		all[n].rotation = s.video.Rotation
		if turns := s.video.Turns; len(turns) > 0 {
			all[n].rotation = latest(turns, func(t finisher.Turn) bool { return t.At > at }).Rotation
		}
		if len(s.video.Epochs) == 0 {
			continue
		}
		epoch := latest(s.video.Epochs, func(e finisher.Epoch) bool { return e.At > at })
		all[n].color = epoch.Color
		if s.hasAspects {
			all[n].aspect = cmp.Or(epoch.PixelAspect, 1)
		}
	}
	return all
}

// latest returns the last entry of a list in time order that is not in the future, or else the first.
func latest[T any](list []T, isFuture func(T) bool) T {
	return list[max(0, sort.Search(len(list), func(i int) bool { return isFuture(list[i]) })-1)]
}

// drawTile writes the filters that draw the frames of the pad [tN] on [bN], as [bN+1].
func drawTile(graph *strings.Builder, n int, t *tile) {
	var distinct []view
	var frames []int // a bit mask for each
	for i, v := range t.views {
		if !slices.Contains(distinct, v) {
			distinct, frames = append(distinct, v), append(frames, 0)
		}
		frames[slices.Index(distinct, v)] |= 1 << i
	}
	fmt.Fprintf(graph, "[t%d]split=%d", n, len(distinct))
	for i := range distinct {
		fmt.Fprintf(graph, "[t%d_%d]", n, i)
	}
	below := fmt.Sprintf("[b%d]", n)
	for i, v := range distinct {
		above := fmt.Sprintf("[b%d_%d]", n, i)
		if i == len(distinct)-1 {
			above = fmt.Sprintf("[b%d]", n+1)
		}
		fmt.Fprintf(graph, ";[t%d_%d]%s,%s,%s[v%[1]d_%[2]d];",
			n, i, ffmpeg.SetColor(v.color.Codes()), fit(unrotated(t.cell.Size(), v.rotation), v.aspect), ffmpeg.Rotate(v.rotation))
		// In other frames it lies beside the canvas. The option enable acts a frame early in ffmpeg 5.1.
		fmt.Fprintf(graph, "%s[v%d_%d]overlay='if(bitand(%d,pow(2,mod(round(t*%d),%d))),%d,W)':%d%s",
			below, n, i, frames[i], frameRate, framesPerSlot, t.cell.Min.X, t.cell.Min.Y, above)
		below = above
	}
	graph.WriteString(";")
}

// unrotated returns the size that a rotation turns into the given one.
func unrotated(size image.Point, degrees int) image.Point {
	if degrees == 90 || degrees == 270 {
		return image.Pt(size.Y, size.X)
	}
	return size
}

// fit returns the filters that centre frames of any size, which may change, in a fixed size with
// square pixels. aspect is that of view.
func fit(size image.Point, aspect float64) string {
	shape := "(iw*sar/ih)"
	if aspect > 0 {
		shape = "(iw*" + strconv.FormatFloat(aspect, 'f', 6, 64) + "/ih)"
	}
	return fmt.Sprintf("scale='clip(2*round(%[2]d*%[3]s/2),2,%[1]d)':'clip(2*round(%[1]d/%[3]s/2),2,%[2]d)':eval=frame%[5]s,"+
		"pad=%[1]d:%[2]d:-1:-1:%[4]s:eval=frame,setsar=1", size.X, size.Y, shape, hex(backgroundColor), ffmpeg.ToBT601("bicubic"))
}
