//go:build e2e && long && linux

package picture

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

var outputNames = []string{
	earlyViewer, lateViewer, edgeViewer, lateEdgeViewer, recordingFile, dvrPlaylist, dvrClip, liveHLS, transcoded, thumbnail,
	clipViewer, canvasEarly, canvasLate, canvasEdge, afterCut,
}

// TestE2EEveryPicture runs every scenario, and logs the largest difference for each codec and output.
func TestE2EEveryPicture(t *testing.T) {
	recordingtest.Program(t)
	results, reasons := table{}, map[cell]string{}
	t.Run("unchanged", func(t *testing.T) { simulate(t, append(everyDivision(), everyDisplay()...), results.decodeOutputs) })
	t.Run("converted", func(t *testing.T) { results.convert(t, conversions()...) })
	t.Run("chromium", func(t *testing.T) {
		b := startBrowser(t)
		for _, s := range everyDivision() {
			if s.codec == frames.AV1 && s.packetSize == 1200 {
				b.run(s.String(), func(b browser) { b.playClip(results, s) })
			}
		}
		for _, codec := range codecNames {
			if codec != frames.AV1 {
				reasons[cell{codec, clipViewer}] = "only AV1 needs Chromium to judge its packets"
			}
			var canSend bool
			b.call(&canSend, "canSend", codec)
			if canSend {
				b.run(codec+"-canvas", func(b browser) { b.playCanvas(results, codec) })
				continue
			}
			for _, name := range []string{canvasEarly, canvasLate, canvasEdge, afterCut} {
				reasons[cell{codec, name}] = "this Chromium lacks the codec"
			}
		}
	})
	t.Log(results.format(reasons))
}

// everyDivision returns each way to divide each structure among packets.
func everyDivision() (all []scenario) {
	for _, c := range clips {
		if c.color == (color{}) && c.codec != frames.VP8 {
			continue // the next clip has the same structure
		}
		for _, packing := range packingsOf(c.codec) {
			for _, addition := range additionsOf(c.codec) {
				for _, size := range []int{1200, 60} {
					all = append(all, scenario{c, packing, addition, size, color{}, oneByte, 0})
				}
			}
		}
	}
	return all
}

// everyDisplay returns each way to state a color for each clip. The rotations and the divisions take turns.
func everyDisplay() (all []scenario) {
	for _, c := range clips {
		for _, extension := range extensionsOf(c) {
			for _, form := range headerForms {
				n := len(all)
				packings, additions := packingsOf(c.codec), additionsOf(c.codec)
				all = append(all, scenario{c, packings[n/len(headerForms)%len(packings)], additions[n%len(additions)], 100, extension, form, rotations[n%len(rotations)]})
			}
		}
	}
	return all
}

// conversions returns each color of each codec. The rotations take turns.
//
// A rendition gets the bitrate of its source. At the 25 kbit/s of a clip, libvpx's quantizer alone
// changes a patch by up to 14, so H264, which becomes VP8, is padded to an ordinary bitrate.
func conversions() (all []scenario) {
	for _, c := range clips {
		addition := noAddition
		if c.codec == frames.H264 {
			addition = paddingLast
		}
		for _, extension := range extensionsOf(c) {
			if c.structure == "plain" && (extension == color{} || extension != c.color) {
				all = append(all, scenario{c, separate, addition, 1200, extension, oneByte, rotations[len(all)%len(rotations)]})
			}
		}
	}
	return all
}

// format returns the table, and the reason for each cell that cannot run.
func (results table) format(reasons map[cell]string) string {
	var text, notes strings.Builder
	columns := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(columns, "the largest difference, of 255:\n\t%s\n", strings.Join(codecNames, "\t"))
	for _, name := range outputNames {
		fmt.Fprint(columns, name)
		for _, codec := range codecNames {
			if difference, ok := results[cell{codec, name}]; ok {
				fmt.Fprint(columns, "\t", difference)
				continue
			}
			fmt.Fprint(columns, "\t-")
			fmt.Fprintf(&notes, "%s in %s: %s\n", name, codec, cmp.Or(reasons[cell{codec, name}], "has failed, or was not selected"))
		}
		fmt.Fprintln(columns)
	}
	_ = columns.Flush() // a Builder does not fail
	return text.String() + notes.String() + "dvr, clip and hls in VP8 are transcoded to H264, since they cannot carry VP8"
}
