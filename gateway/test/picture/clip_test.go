package picture

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// clipLength is the number of pictures in a clip. It lasts a second, and begins with its only keyframe.
const clipLength = 15

const ivfHeaderSize, ivfFrameHeaderSize = 32, 12

// clip names a file in testdata, which has the pictures of source.
type clip struct {
	codec     string
	structure string // see encoders
	color     color  // in the bitstream
}

// clips has each structure with and without a color. VP8 cannot state one.
var clips = []clip{
	{frames.H264, "plain", color{}},
	{frames.H264, "plain", full709},
	{frames.H264, "slices", color{}},
	{frames.H264, "slices", limited709},
	{frames.H265, "plain", color{}},
	{frames.H265, "plain", limited709},
	{frames.H265, "slices", color{}},
	{frames.H265, "slices", full601},
	{frames.VP8, "plain", color{}},
	{frames.VP9, "plain", color{}},
	{frames.VP9, "plain", full709},
	{frames.AV1, "plain", color{}},
	{frames.AV1, "plain", full709},
	{frames.AV1, "tiles", color{}},
	{frames.AV1, "tiles", full601},
	{frames.AV1, "hidden-aom", color{}},
	{frames.AV1, "hidden-aom", full709},
	{frames.AV1, "hidden-svt", color{}},
	{frames.AV1, "hidden-svt", limited709},
}

func (c clip) String() string { return c.codec + "-" + c.structure + "-" + c.color.String() }

// rawFormat returns ffmpeg's name for the simplest format that holds a codec.
func rawFormat(codec string) string {
	switch codec {
	case frames.H264:
		return "h264"
	case frames.H265:
		return "hevc"
	}
	return "ivf"
}

func (c clip) path() string {
	return filepath.Join("testdata", strings.ToLower(c.String())+"."+rawFormat(c.codec))
}

// read returns the units of each picture. In H264, H265 and AV1, the first one is a delimiter.
func (c clip) read(t *testing.T) (pictures [][][]byte) {
	t.Helper()
	data, err := os.ReadFile(c.path())
	must(t, err)
	if isH26x(c.codec) {
		for unit := range nalu.AnnexB(data) {
			if roles[c.codec][unitType(c.codec, unit)] == delimiter {
				pictures = append(pictures, nil)
			}
			pictures[len(pictures)-1] = append(pictures[len(pictures)-1], unit)
		}
		return pictures
	}
	for data = data[ivfHeaderSize:]; len(data) > 0; {
		end := ivfFrameHeaderSize + binary.LittleEndian.Uint32(data)
		units, err := splitSample(c.codec, data[ivfFrameHeaderSize:end])
		must(t, err)
		pictures = append(pictures, units)
		data = data[end:]
	}
	return pictures
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
