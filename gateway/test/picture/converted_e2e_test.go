//go:build e2e

package picture

import (
	"image/jpeg"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// The outputs that the node's ffmpeg makes.
const (
	transcoded = "transcoded"
	thumbnail  = "thumbnail"
)

func TestE2EConvertedPictures(t *testing.T) {
	table{}.convert(t, scenario{clip{frames.VP8, "plain", color{}}, separate, noAddition, 1200, full709, oneByte, 90})
}

// convert compares the outputs that need ffmpeg with a direct decode. It runs in real time.
func (results table) convert(t *testing.T, scenarios ...scenario) {
	t.Helper()
	program := recordingtest.Program(t)
	nodes := world{origin: startNode(t, "n1", func(c *gateway.Config) { c.FFmpeg = program }), downloading: make(chan struct{}, 1)}
	for _, s := range scenarios {
		t.Run(s.String(), func(t *testing.T) {
			outputs, still := nodes.in(t).convert(s)
			inputs := []input{s.direct()}
			for _, o := range outputs {
				must(t, o.err)
				inputs = append(inputs, o.input(t))
			}
			shown := decode(t, inputs...)
			for i, o := range outputs {
				results.add(t, s.codec, o.name, largestDifference(t, shown[0], shown[1+i]))
			}
			results.add(t, s.codec, thumbnail, largestDifference(t, shown[0], []grid{still}))
		})
	}
}

// convert returns what a viewer gets that lacks the codec of s, and a thumbnail. For VP8 it also
// returns HLS and DVR, which carry the other codecs unchanged.
func (w world) convert(s scenario) (outputs []output, still grid) {
	t := w.t
	settings, codec := `"wait":true,"transcode":"auto"`, frames.H264
	switch s.codec {
	case frames.H264:
		codec = frames.VP8
	case frames.VP8:
		settings += `,"hls":true,"dvr":{"keep":3600}`
	}
	room := w.newRoom("converted", settings)
	publish(t, w.origin, room, s).sendUntilEnd()
	testwait.Eventually(t, "the room is live", func() bool { return w.origin.IsLive(room) })
	v := watch(t, w.origin, room, codec, transcoded, oneByte)
	testwait.Eventually(t, "the viewer has two seconds of video", func() bool {
		o := v.output()
		must(t, o.err)
		if codec == frames.VP8 { // libvpx begins with a coarse quantizer
			o.pictures = fromKeyframe(o.pictures[min(clipLength, len(o.pictures)):])
		}
		outputs = []output{o}
		return len(o.pictures) >= 2*clipLength
	})
	if s.codec == frames.VP8 {
		outputs = append(append(outputs, w.hls(room, codec)), w.dvr(room, codec)...)
	}
	image, err := jpeg.Decode(strings.NewReader(w.get("/v1/rooms/" + room + "/publications/main/thumbnail")))
	must(t, err)
	return outputs, sampled(image.Bounds().Size(), func(x, y int) pixel {
		r, g, b, _ := image.At(x, y).RGBA()
		return pixel{int(r >> 8), int(g >> 8), int(b >> 8)}
	})
}

// fromKeyframe returns the pictures of VP8 from the first keyframe on, or none.
func fromKeyframe(pictures []picture) []picture {
	for len(pictures) > 0 && !isVP8Keyframe(pictures[0].units[0]) {
		pictures = pictures[1:]
	}
	return pictures
}

// largestDifference compares each picture with the nearest one of a reference, because a busy
// transcoder may skip some. It ignores the black with which HLS fills a stall.
func largestDifference(t *testing.T, reference, shown []grid) (largest int) {
	t.Helper()
	shown = slices.DeleteFunc(shown, func(g grid) bool { return g.difference(grid{}) <= tolerance })
	if len(shown) == 0 {
		t.Error("got no picture that is not black")
	}
	for i, got := range shown {
		n, difference := nearest(reference, got)
		if difference > tolerance {
			t.Logf("picture %d: got %v, want %v", i, got, reference[n])
		}
		largest = max(largest, difference)
	}
	return largest
}
