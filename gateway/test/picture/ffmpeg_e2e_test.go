//go:build e2e

package picture

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// input is a file for ffmpeg, with what was stated outside of it.
type input struct {
	path     string
	color    color
	rotation int
}

// decode returns the pictures of each input as ffmpeg shows them. It runs one process, because
// starting it costs more than the decoding.
func decode(t *testing.T, inputs ...input) (shown [][]grid) {
	t.Helper()
	dir := t.TempDir()
	args := []string{"-v", "error", "-xerror"}
	for _, in := range inputs {
		if in.rotation != 0 {
			args = append(args, "-display_rotation", fmt.Sprint(-in.rotation)) // counterclockwise
		}
		args = append(args, "-threads", "1", "-i", in.path)
	}
	for i, in := range inputs {
		filter := fmt.Sprintf("scale=%d:%[1]d:flags=area+accurate_rnd+full_chroma_int", side*cells)
		if in.color != (color{}) {
			matrix, sampleRange := in.color.ffmpegNames()
			filter += ":in_color_matrix=" + matrix + ":in_range=" + sampleRange
		}
		args = append(args, "-map", fmt.Sprint(i, ":v"), "-vf", filter, "-fps_mode", "passthrough", "-enc_time_base", "demux",
			"-pix_fmt", "rgb24", "-threads", "1", "-f", "rawvideo", filepath.Join(dir, fmt.Sprint(i)))
	}
	recordingtest.FFmpeg(t, args...)
	shown = make([][]grid, len(inputs))
	for i := range inputs {
		data, err := os.ReadFile(filepath.Join(dir, fmt.Sprint(i)))
		must(t, err)
		for rgb := range slices.Chunk(data, 3*side*cells*side*cells) {
			shown[i] = append(shown[i], averaged(rgb))
		}
	}
	return shown
}

// cells is the side of a patch in the pictures that ffmpeg returns.
const cells = 5

// averaged returns the mean of each patch without its border, so that an encoder's noise does not count as color.
func averaged(rgb []byte) (g grid) {
	const inner = cells - 2
	for i := range g {
		for k := range g[i] {
			sum := 0
			for cell := range inner * inner {
				x := i%side*cells + 1 + cell%inner
				y := i/side*cells + 1 + cell/inner
				sum += int(rgb[3*(y*side*cells+x)+k])
			}
			g[i][k] = (sum + inner*inner/2) / (inner * inner)
		}
	}
	return g
}

// direct returns the input for a direct decode of the clip, with the stated color and rotation.
func (s scenario) direct() input { return input{s.path(), s.extension, s.rotation} }

// input writes an output to a file.
func (o output) input(t *testing.T) input {
	t.Helper()
	in := input{path: filepath.Join(t.TempDir(), o.name)}
	data := o.file
	if data == nil {
		data = o.elementaryStream()
		in.path += "." + rawFormat(o.codec)
		in.rotation = o.pictures[0].rotation
	}
	// ffmpeg's decoder of VP8 ignores the color of the container, which browsers apply.
	if o.file == nil || o.codec == frames.VP8 {
		in.color = o.pictures[0].color
	}
	must(t, os.WriteFile(in.path, data, 0o600))
	return in
}

// elementaryStream returns the pictures in the format that rawFormat names.
func (o output) elementaryStream() (stream []byte) {
	if isH26x(o.codec) {
		for _, p := range o.pictures {
			for _, unit := range p.units {
				stream = append(append(stream, 0, 0, 0, 1), unit...)
			}
		}
		return stream
	}
	stream = []byte("DKIF\x00\x00\x20\x00" + map[string]string{frames.VP8: "VP80", frames.VP9: "VP90", frames.AV1: "AV01"}[o.codec])
	for _, field := range []uint32{height<<16 | width, clipLength, 1, uint32(len(o.pictures)), 0} {
		stream = binary.LittleEndian.AppendUint32(stream, field)
	}
	for n, p := range o.pictures {
		data := p.units[0]
		if o.codec == frames.AV1 {
			data = temporalUnit(p.units)
		}
		stream = binary.LittleEndian.AppendUint32(stream, uint32(len(data)))
		stream = append(binary.LittleEndian.AppendUint64(stream, uint64(n)), data...)
	}
	return stream
}

// temporalUnit returns OBUs in the low-overhead format (AV1 section 5.2).
func temporalUnit(obus [][]byte) []byte {
	data := withSize([]byte{obuDelimiter << 3})
	for _, obu := range withRoles(frames.AV1, obus, parameters, metadata, codedData, padding) {
		data = append(data, withSize(obu)...)
	}
	return data
}

// decodeOutputs is checkOutputs, followed by a comparison of each decoded picture with a direct decode.
func (results table) decodeOutputs(t *testing.T, s scenario, outputs []output) {
	t.Helper()
	checkOutputs(t, s, outputs)
	outputs = slices.DeleteFunc(outputs, func(o output) bool { return len(o.pictures) == 0 }) // checkOutputs has reported them
	inputs := []input{s.direct()}
	for _, o := range outputs {
		inputs = append(inputs, o.input(t))
	}
	shown := decode(t, inputs...)
	for i, o := range outputs {
		if got, want := len(shown[1+i]), len(o.pictures); got != want {
			t.Errorf("%s: ffmpeg decodes %d pictures, want %d", o.name, got, want)
		}
		largest := 0
		for n, got := range shown[1+i] {
			largest = max(largest, got.difference(shown[0][n%clipLength]))
		}
		results.add(t, s.codec, o.name, largest)
	}
}

func TestE2EDecodedPictures(t *testing.T) {
	recordingtest.Program(t)
	simulate(t, encoderScenarios, table{}.decodeOutputs)
}
