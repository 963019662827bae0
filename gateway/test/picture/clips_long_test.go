//go:build e2e && long

package picture

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

var update = flag.Bool("update", false, "encode the clips in testdata again")

const (
	x264 = "libx264 -profile:v baseline -qp 10 -bsf:v filter_units=remove_types=6 -x264-params aud=1:scenecut=0:threads=1"
	x265 = "libx265 -tune zerolatency -x265-params log-level=error:qp=10:aud=1:scenecut=0:info=0:ctu=16"
	aom  = "libaom-av1 -cpu-used 6 -crf 4"
)

// encoders has ffmpeg's options for each codec and structure.
var encoders = map[string]string{
	"H264 plain":     x264,
	"H264 slices":    x264 + ":slices=3",
	"H265 plain":     x265,
	"H265 slices":    x265 + ":slices=3:pools=1:wpp=1",
	"VP8 plain":      "libvpx -lag-in-frames 0 -qmin 1 -qmax 1 -b:v 1M",
	"VP9 plain":      "libvpx-vp9 -lag-in-frames 0 -qmin 2 -qmax 2 -b:v 1M",
	"AV1 plain":      aom + " -lag-in-frames 0",
	"AV1 tiles":      aom + " -lag-in-frames 0 -tiles 2x2 -aom-params sb-size=64:num-tile-groups=3",
	"AV1 hidden-aom": aom + " -lag-in-frames 19",
	"AV1 hidden-svt": "libsvtav1 -preset 8 -crf 4",
}

// TestE2EClips checks what the other tests assume: that the clips have their structure, and that
// ffmpeg shows them as color.rgb predicts.
func TestE2EClips(t *testing.T) {
	for _, c := range clips {
		t.Run(c.String(), func(t *testing.T) {
			if *update {
				c.encode(t)
			}
			if !c.hasStructure(c.read(t)) {
				t.Errorf("%s lacks its structure", c.path())
			}
			shown := decode(t, input{path: c.path()})[0]
			if len(shown) != clipLength {
				t.Fatalf("got %d pictures, want %d", len(shown), clipLength)
			}
			for n, got := range shown {
				if want := source(n).shown(c.color); got.difference(want) > tolerance {
					t.Errorf("picture %d: got %v, want %v", n, got, want)
				}
			}
		})
	}
}

func (c clip) hasStructure(pictures [][][]byte) bool {
	return slices.ContainsFunc(pictures, func(units [][]byte) bool {
		units = withRoles(c.codec, units, codedData)
		switch c.structure {
		case "plain":
			return len(units) == 1
		case "slices":
			return len(units) == 3
		case "tiles":
			return len(units) > 2 && unitType(frames.AV1, units[2]) == obuTileGroup
		}
		return countShown(units[:1]) == 0
	})
}

func (c clip) encode(t *testing.T) {
	t.Helper()
	t.Setenv("SVT_LOG", "1") // only errors
	raw := filepath.Join(t.TempDir(), "source.yuv")
	must(t, os.WriteFile(raw, rawSource(), 0o600))
	options := fmt.Sprintf("-v error -y -f rawvideo -s %dx%d -r %d -i %s", width, height, clipLength, raw)
	if c.color != (color{}) {
		_, sampleRange := c.color.ffmpegNames()
		options += fmt.Sprintf(" -vf setparams=color_primaries=%d:color_trc=%d:colorspace=%d:range=%s", c.color.primaries, c.color.transfer, c.color.matrix, sampleRange)
	}
	options += " -threads 1 -g 100 -c:v " + encoders[c.codec+" "+c.structure]
	recordingtest.FFmpeg(t, append(strings.Fields(options), c.path())...)
}

// rawSource returns the pictures as I420. Noise in a corner makes each large enough to be fragmented.
func rawSource() (data []byte) {
	const noiseSize = 8
	r := rand.New(rand.NewPCG(1, 1))
	for n := range clipLength {
		patches := source(n)
		for plane, step := range []int{1, 2, 2} {
			for y := 0; y < height; y += step {
				for x := 0; x < width; x += step {
					value := patches[y*side/height*side+x*side/width][plane]
					if x < noiseSize && y < noiseSize {
						value += r.IntN(64) - 32
					}
					data = append(data, byte(value))
				}
			}
		}
	}
	return data
}
