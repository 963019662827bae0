//go:build e2e

package matroska

import (
	"bytes"
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// encoders holds ffmpeg options that produce video like a browser's.
var encoders = map[string]string{
	frames.VP8: "libvpx -deadline realtime -cpu-used 8",
	frames.VP9: "libvpx-vp9 -deadline realtime -cpu-used 8",
	frames.AV1: "libaom-av1 -usage realtime -cpu-used 8",
}

// encodedMedia is encoded media in the form that a recorder holds.
type encodedMedia struct {
	tracks []frames.Track
	frames []Placed // in the order of the source file
}

// encodeMedia has ffmpeg encode a moving test pattern with a tone. Video is track 0.
func encodeMedia(t testing.TB, codec string, seconds int) encodedMedia {
	t.Helper()
	file := filepath.Join(t.TempDir(), "reel.mkv")
	length := strconv.Itoa(seconds)
	args := []string{"-v", "error", "-f", "lavfi", "-i", "testsrc2=size=160x90:rate=30", "-f", "lavfi", "-i", "sine=frequency=440:sample_rate=48000", "-t", length, "-pix_fmt", "yuv420p", "-g", "45", "-c:v"}
	args = append(args, strings.Fields(encoders[codec])...)
	run(t, "ffmpeg", append(args, "-c:a", "libopus", "-ac", "2", "-b:a", "32k", "-application", "lowdelay", file)...)
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r := encodedMedia{tracks: []frames.Track{
		{Kind: "video", Codec: codec, Rate: 90000, Width: 160, Height: 90},
		{Kind: "audio", Codec: frames.Opus, Rate: 48000, Channels: 2},
	}}
	r.read(t, b, 0)
	if len(r.frames) < seconds*80 {
		t.Fatalf("%s: %d frames of %d s", codec, len(r.frames), seconds)
	}
	return r
}

// read collects the tracks and frames of a Matroska file from ffmpeg. milliseconds is
// the current cluster's time.
func (r *encodedMedia) read(t testing.TB, b []byte, milliseconds uint64) {
	t.Helper()
	track := -1
	for len(b) > 0 {
		id, body, rest := readElement(b)
		switch id {
		case 0:
			t.Fatalf("no element at %x", b[:min(len(b), 16)])
		case idSegment, idTracks, idTrackEntry, idCluster, 0xA0: // and BlockGroup
			r.read(t, body, milliseconds)
		case idTimestamp:
			milliseconds = binary.BigEndian.Uint64(append(make([]byte, 8-len(body)), body...))
		case idTrackNumber:
			track = int(body[0]) - 1
		case idCodecPrivate:
			if track == 0 {
				r.tracks[0].Config = bytes.Clone(body)
			}
		case idSimpleBlock, 0xA1: // and Block
			at := time.Duration(int64(milliseconds)+int64(int16(binary.BigEndian.Uint16(body[1:])))) * time.Millisecond
			r.frames = append(r.frames, Placed{
				Track: int(body[0]&0x7F) - 1,
				At:    max(at, 0),
				Key:   body[3]&0x80 != 0, Data: bytes.Clone(body[4:]),
			})
		}
		b = rest
	}
}

// run runs ffmpeg or ffprobe and returns its standard output. Any output on standard
// error fails the test.
func run(t testing.TB, program string, args ...string) string {
	t.Helper()
	dir := os.Getenv("SLUICE_TOOLS")
	if dir == "" {
		dir = filepath.Join("..", "..", "..", ".tools")
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "clients", program), args...)
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil || stderr.Len() > 0 {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, &stderr)
	}
	return out.String()
}

// decoded returns the number of frames that ffmpeg decodes from each of two tracks. Any
// warning fails the test.
func decoded(t testing.TB, file string) [2]int {
	t.Helper()
	out := run(t, "ffmpeg", "-v", "warning", "-xerror", "-i", file, "-map", "0", "-fps_mode", "passthrough", "-f", "framecrc", "-")
	var n [2]int
	for line := range strings.Lines(out) {
		if stream := slices.Index([]string{"0", "1"}, strings.TrimSpace(strings.Split(line, ",")[0])); stream >= 0 {
			n[stream]++
		}
	}
	return n
}
