//go:build e2e

package frames_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

// ffmpeg returns the program's output. Any warning fails the test.
func ffmpeg(t *testing.T, args ...string) []byte {
	t.Helper()
	program := filepath.Join(cmp.Or(os.Getenv("SLUICE_TOOLS"), "../../../.tools"), "clients", "ffmpeg")
	cmd := exec.CommandContext(t.Context(), program, append([]string{"-v", "warning", "-xerror"}, args...)...)
	var warnings bytes.Buffer
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("ffmpeg %s: %v\n%s", strings.Join(args, " "), err, &warnings)
	}
	return out
}

// row is a line of ffmpeg's framecrc format.
type row struct {
	at   time.Duration
	size int
	sum  string
	key  bool
}

// rows parses framecrc output, by stream.
func rows(text []byte) (streams [][]row) {
	var bases []float64
	for line := range strings.Lines(strings.ReplaceAll(string(text), ",", " ")) {
		var stream int
		var a, b, pts float64
		r := row{key: !strings.Contains(line, "F=")}
		if _, err := fmt.Sscanf(line, "#tb %d: %g/%g", &stream, &a, &b); err == nil {
			bases, streams = append(bases, a/b), append(streams, nil)
		} else if _, err := fmt.Sscan(line, &stream, &a, &pts, &b, &r.size, &r.sum); err == nil {
			r.at = time.Duration(pts * bases[stream] * 1e9).Round(time.Microsecond)
			streams[stream] = append(streams[stream], r)
		}
	}
	return streams
}

// decode lists the decoded frames of all tracks of all files.
func decode(t *testing.T, files ...string) [][]row {
	t.Helper()
	in, out := []string{"-copyts"}, []string{}
	for i, file := range files {
		in, out = append(in, "-threads", "1", "-i", file), append(out, "-map", strconv.Itoa(i))
	}
	out = append(out, "-fps_mode", "passthrough", "-enc_time_base:v", "demux", "-threads", "1", "-f", "framecrc", "-")
	return rows(ffmpeg(t, append(in, out...)...))
}

// ffmpeg sources: 30 video frames with a keyframe every 10, and 8 s of audio in 20 ms
// frames.
const (
	testVideo = "-i testsrc2=size=130x74:rate=25:duration=1.2 -g 10 -threads 1 -c:v "
	testTone  = "-i sine=sample_rate=%d:samples_per_frame=%d:duration=8 -c:a %s"
)

// encode returns an encoder's output as a clip, and the file that ffmpeg muxes from it.
func encode(t *testing.T, codec, options string) (c *clip, reference string) {
	t.Helper()
	dir := t.TempDir()
	reference = dir + "/reference.nut"
	if configBoxes[codec] != "" {
		reference = dir + "/reference.mp4"
	}
	outputs := "[f=framecrc]pipe\\:1|[f=data]" + dir + "/data|" + reference
	list := ffmpeg(t, append(strings.Fields("-v error -f lavfi "+options+" -map 0 -f tee"), outputs)...)
	c, data, packets := newClip(codec), read(t, dir+"/data"), rows(list)[0]
	for _, r := range packets {
		c.frames = append(c.frames, clipFrame{sent: data[:r.size], key: r.key})
		c.times = append(c.times, uint32((r.at-packets[0].at)*time.Duration(c.codec.ClockRate)/time.Second))
		data = data[r.size:]
	}
	return c, reference
}

// configBoxes maps the codecs of MP4 to their configuration boxes.
var configBoxes = map[string]string{
	frames.H264: "avcC", frames.H265: "hvcC", frames.VP9: "vpcC", frames.AV1: "av1C", frames.Opus: "dOps",
}

// movie builds a movie with one track for each list of units.
func movie(tracks ...[]frames.Unit) *frames.Movie {
	m := &frames.Movie{}
	var data []byte
	for i, units := range tracks {
		m.Tracks = append(m.Tracks, *units[0].Track)
		for _, u := range units {
			m.Samples = append(m.Samples, frames.Sample{
				Time:   time.Duration(u.Time-units[0].Time) * time.Second / time.Duration(m.Tracks[i].Rate),
				Offset: int64(len(data)), Size: uint32(len(u.Data)), Track: uint8(i), Key: u.Key,
			})
			data = append(data, u.Data...)
		}
	}
	m.Sources = []io.ReaderAt{bytes.NewReader(data)}
	return m
}

// finish writes a movie in every container that supports the codec of its first track.
func finish(t *testing.T, m *frames.Movie) (files []string) {
	t.Helper()
	dir, codec := t.TempDir(), m.Tracks[0].Codec
	save := func(name string, write func(io.Writer, *frames.Movie) error) {
		var b bytes.Buffer
		name = filepath.Join(dir, name)
		if err := write(&b, m); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, b.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, name)
	}
	save("movie.mkv", matroska.Write)
	if configBoxes[codec] != "" {
		save("movie.mp4", mp4.Write)
	}
	if codec == frames.VP8 || codec == frames.VP9 || codec == frames.AV1 {
		save("movie.webm", matroska.WriteWebM)
	}
	return files
}
