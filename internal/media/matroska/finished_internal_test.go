package matroska

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// newTestMovie returns a movie with a video frame every 40 ms, a keyframe every gop
// frames, and audio every 20 ms that lags by half a second in file order.
func newTestMovie(length time.Duration, gop int) *frames.Movie {
	m := &frames.Movie{Created: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Tracks: []frames.Track{
		{Kind: "audio", Codec: frames.Opus, Rate: 48000, Channels: 2},
		{Kind: "video", Codec: frames.VP8, Rate: 90000, Width: 640, Height: 360},
	}}
	var data []byte
	add := func(track uint8, at time.Duration, key bool) {
		b := binary.BigEndian.AppendUint64([]byte{track}, uint64(at))
		m.Samples = append(m.Samples, frames.Sample{Time: at, Offset: int64(len(data)), Size: uint32(len(b)), Track: track, Key: key})
		data = append(data, b...)
	}
	for i := 0; ; i++ {
		at := time.Duration(i) * 40 * time.Millisecond
		if at >= length+480*time.Millisecond {
			break
		}
		if at < length {
			add(1, at, i%gop == 0)
		}
		if audioAt := at - 480*time.Millisecond; audioAt >= 0 {
			add(0, audioAt, true)
			add(0, audioAt+20*time.Millisecond, true)
		}
	}
	m.Sources = []io.ReaderAt{bytes.NewReader(data)}
	return m
}

// webm is a parsed WebM file.
type webm struct {
	duration time.Duration
	cues     map[int64]time.Duration // by offset of the cluster
	clusters []block                 // their first frames
	blocks   []block
	early    bool // a block's time precedes that of its cluster
}

type block struct {
	track  int
	at     time.Duration
	key    bool
	offset int64 // of the cluster in the Segment
	data   []byte
}

func readWebM(t *testing.T, b []byte) webm {
	t.Helper()
	id, _, b := readElement(b)
	segment, body, rest := readElement(b)
	if id != idEBML || segment != idSegment || len(rest) != 0 {
		t.Fatalf("the file begins with %x and %x, with %d bytes behind", id, segment, len(rest))
	}
	w := webm{cues: map[int64]time.Duration{}}
	for b := body; len(b) > 0; {
		at := int64(len(body) - len(b))
		id, element, rest := readElement(b)
		switch id {
		case idSeekHead:
			checkSeeks(t, element, body)
		case idInfo:
			_, _, info := readElement(element)
			_, duration, _ := readElement(info)
			w.duration = time.Duration(math.Float64frombits(binary.BigEndian.Uint64(duration)) * float64(time.Millisecond))
		case idCues:
			if len(w.blocks) > 0 {
				t.Error("the index follows the clusters")
			}
			for len(element) > 0 {
				var cue []byte
				_, cue, element = readElement(element)
				_, at, positions := readElement(cue)
				_, positions, _ = readElement(positions)
				_, _, positions = readElement(positions)
				_, position, _ := readElement(positions)
				w.cues[int64(number(position))] = time.Duration(number(at)) * time.Millisecond
			}
		case idCluster:
			first := len(w.blocks)
			w.readCluster(t, element, at)
			w.clusters = append(w.clusters, w.blocks[first])
		case idTracks:
		default:
			t.Fatalf("element %x", id)
		}
		b = rest
	}
	return w
}

func (w *webm) readCluster(t *testing.T, b []byte, offset int64) {
	t.Helper()
	_, stamp, b := readElement(b)
	for len(b) > 0 {
		id, body, rest := readElement(b)
		if id != idSimpleBlock {
			t.Fatalf("element %x in a cluster", id)
		}
		relative := int64(int16(binary.BigEndian.Uint16(body[1:])))
		w.early = w.early || relative < 0
		at := time.Duration(int64(number(stamp))+relative) * time.Millisecond
		w.blocks = append(w.blocks, block{int(body[0]&0x7F) - 1, at, body[3]&0x80 != 0, offset, body[4:]})
		b = rest
	}
}

// checkSeeks checks that every element is at the position in the SeekHead.
func checkSeeks(t *testing.T, seeks, body []byte) {
	t.Helper()
	for len(seeks) > 0 {
		var seek []byte
		_, seek, seeks = readElement(seeks)
		_, id, position := readElement(seek)
		_, position, _ = readElement(position)
		if !bytes.HasPrefix(body[number(position):], id) {
			t.Errorf("%x is not at %d", id, number(position))
		}
	}
}

func number(b []byte) (n uint64) {
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return n
}

func TestWebM(t *testing.T) {
	for _, gop := range []int{10, 50, 300} {
		m := newTestMovie(30*time.Second, gop)
		var out bytes.Buffer
		if err := WriteWebM(&out, m); err != nil {
			t.Fatal(err)
		}
		w := readWebM(t, out.Bytes())
		if w.early {
			t.Error("a frame is before its cluster: Chromium rejects it")
		}
		if w.duration != 30*time.Second {
			t.Errorf("duration %s, want 30s", w.duration)
		}
		if len(w.blocks) != len(m.Samples) {
			t.Errorf("%d frames, want %d", len(w.blocks), len(m.Samples))
		}
		if !slices.IsSortedFunc(w.blocks, func(a, b block) int { return int(a.at - b.at) }) {
			t.Error("frames are not in the order of time")
		}
		for _, b := range w.blocks {
			if want := binary.BigEndian.AppendUint64([]byte{byte(b.track)}, uint64(b.at)); !bytes.Equal(b.data, want) {
				t.Fatalf("frame at %s of track %d: data %x, want %x", b.at, b.track, b.data, want)
			}
		}
		// With a keyframe every 0.4 s, 2 s or 12 s, each keyframe is a seek point, up
		// to one per second.
		if want := map[int]int{10: 25, 50: 15, 300: 3}[gop]; len(w.cues) != want {
			t.Errorf("GOP of %d: got %d seek points, want %d", gop, len(w.cues), want)
		}
		for i, c := range w.clusters {
			if at, ok := w.cues[c.offset]; ok && (at != c.at || !c.key || c.track != 1) {
				t.Errorf("seek point at %s is frame %+v", at, c)
			}
			if i > 0 && c.at-w.clusters[i-1].at > maxClusterDuration+40*time.Millisecond {
				t.Errorf("cluster at %s is %s long", w.clusters[i-1].at, c.at-w.clusters[i-1].at)
			}
		}
	}
}

// TestWebMOfTenHours checks that the tables before the first frame stay small.
func TestWebMOfTenHours(t *testing.T) {
	m := newTestMovie(0, 1)
	for at := time.Duration(0); at < 10*time.Hour; at += 2 * time.Second {
		m.Samples = append(m.Samples, frames.Sample{Time: at, Track: 1, Key: true})
	}
	p, err := newPlan(m)
	if err != nil {
		t.Fatal(err)
	}
	head, err := p.head("webm")
	if err != nil {
		t.Fatal(err)
	}
	if len(head) > 100_000 || len(head) < 50_000 {
		t.Errorf("%d bytes before the first frame, want 50 to 100 thousand", len(head))
	}
}

type fullDisk struct{ left int }

var errFull = errors.New("no space left")

func (d *fullDisk) Write(b []byte) (int, error) {
	d.left -= len(b)
	if d.left < 0 {
		return 0, errFull
	}
	return len(b), nil
}

func TestWebMErrors(t *testing.T) {
	m := newTestMovie(10*time.Minute, 50)
	for _, left := range []int{0, 100, 300_000} {
		if err := WriteWebM(&fullDisk{left}, m); !errors.Is(err, errFull) {
			t.Errorf("disk of %d bytes: %v", left, err)
		}
	}
	for name, change := range map[string]func(){
		"codec":  func() { m.Tracks[1].Codec = frames.H264 },
		"source": func() { m.Samples[9].Source = 1 },
		"time":   func() { m.Samples[9].Time = -1 },
		"track":  func() { m.Samples[9].Track = 2 },
		"data":   func() { m.Samples[9].Size = 1 << 20 },
		"none":   func() { m.Samples = nil },
	} {
		m = newTestMovie(time.Minute, 50)
		change()
		if err := WriteWebM(io.Discard, m); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// Only the video track has samples, so it becomes the file's first track.
func TestBlockTimes(t *testing.T) {
	const ms, hour = time.Millisecond, time.Hour
	for name, tc := range map[string]struct{ times, want []time.Duration }{
		"close":                    {[]time.Duration{0, 1, 2, ms, 40 * ms}, []time.Duration{0, ms, 2 * ms, 3 * ms, 40 * ms}},
		"close and reordered":      {[]time.Duration{0, 3, 1, 2}, []time.Duration{0, 3 * ms, ms, 2 * ms}},
		"leading picture":          {[]time.Duration{40 * ms, 0}, []time.Duration{40 * ms, 0}},
		"reordered across a pause": {[]time.Duration{0, hour, 40 * ms, 2 * hour}, []time.Duration{0, hour, 40 * ms, 2 * hour}},
	} {
		m := newTestMovie(0, 1)
		for i, at := range tc.times {
			m.Samples = append(m.Samples, frames.Sample{Time: at, Track: 1, Key: i == 0})
		}
		before := slices.Clone(m.Samples)
		var out bytes.Buffer
		if err := Write(&out, m); err != nil {
			t.Fatal(err)
		}
		got := readWebM(t, out.Bytes()).blocks
		if !slices.EqualFunc(got, tc.want, func(b block, at time.Duration) bool { return b.at == at && b.track == 0 }) {
			t.Errorf("%s: got %+v, want %v in track 0", name, got, tc.want)
		}
		if !slices.Equal(m.Samples, before) {
			t.Errorf("%s: Write changed the movie", name)
		}
	}
}
