package mp4_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

var (
	video = frames.Track{Kind: "video", Codec: frames.H264, Rate: 90000, Width: 640, Height: 360, Config: []byte{1, 0x42, 0xC0, 0x1F, 0xFF, 0xE0, 0}}
	audio = frames.Track{Kind: "audio", Codec: frames.Opus, Rate: 48000, Channels: 2, Config: []byte{0, 2, 0, 0, 0, 0, 0xBB, 0x80, 0, 0, 0}}
)

// movieBuilder builds a movie whose samples are random bytes in one source.
type movieBuilder struct {
	frames.Movie
	data   []byte
	random *rand.Rand
}

func newMovieBuilder(tracks ...frames.Track) *movieBuilder {
	return &movieBuilder{Created: time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC), Tracks: tracks, random: rand.New(rand.NewPCG(1, 2))}
}

// add appends a keyframe of size bytes.
func (f *movieBuilder) add(track uint8, at time.Duration, size int) {
	f.Samples = append(f.Samples, frames.Sample{Time: at, Offset: int64(len(f.data)), Size: uint32(size), Track: track, Key: true})
	for range size {
		f.data = append(f.data, byte(f.random.Uint32()))
	}
	f.Sources = []io.ReaderAt{bytes.NewReader(f.data)}
}

// steady appends n evenly spaced samples.
func (f *movieBuilder) steady(track uint8, begin time.Duration, n, rate int) {
	for i := range n {
		f.add(track, begin+time.Duration(i)*time.Second/time.Duration(rate), 1+f.random.IntN(300))
	}
}

func write(t testing.TB, m *frames.Movie) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := mp4.Write(&b, m); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func read(t testing.TB, file []byte) *frames.Movie {
	t.Helper()
	m, err := mp4.Read(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestRewriteIsIdentical(t *testing.T) {
	f := newMovieBuilder(video, audio)
	f.steady(0, 0, 100, 30)
	f.steady(1, 100*time.Millisecond, 170, 50)
	file := write(t, &f.Movie)
	m := read(t, file)
	if len(m.Samples) != 270 || len(m.Tracks) != 2 {
		t.Fatalf("got %d samples of %d tracks", len(m.Samples), len(m.Tracks))
	}
	if again := write(t, m); !bytes.Equal(file, again) {
		t.Errorf("a file of %d bytes was rewritten as a different one of %d", len(file), len(again))
	}
}

func TestWriteRange(t *testing.T) {
	f := newMovieBuilder(video, audio)
	f.steady(0, 0, 30, 30)
	f.steady(1, 0, 50, 50)
	file := write(t, &f.Movie)
	check := func(offset, length int) {
		t.Helper()
		var got bytes.Buffer
		err := mp4.WriteRange(&got, &f.Movie, int64(offset), int64(length))
		if want := file[min(offset, len(file)):min(offset+length, len(file))]; err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("%d bytes from %d: got %d bytes and %v, want those of the file", length, offset, got.Len(), err)
		}
	}
	for offset := 0; offset < len(file)+200; offset += 97 {
		check(offset, f.random.IntN(2000))
	}

	// Only the last sample stays readable.
	last := len(f.Samples) - 1
	f.Sources = append(f.Sources, bytes.NewReader(nil))
	for i := range last {
		f.Samples[i].Source = 1
	}
	check(0, 100)
	check(len(file)-int(f.Samples[last].Size), len(file))
	if mp4.WriteRange(io.Discard, &f.Movie, -1, 1) == nil {
		t.Error("got no error for a negative offset")
	}
}
