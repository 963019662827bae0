package mp4_test

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

var errFull, errIO = errors.New("no space left"), errors.New("input/output error")

// disk is a writer that fails after capacity bytes.
type disk struct {
	capacity int
	data     []byte
}

func (d *disk) Write(b []byte) (int, error) {
	n := min(len(b), d.capacity-len(d.data))
	d.data = append(d.data, b[:n]...)
	if n < len(b) {
		return n, errFull
	}
	return n, nil
}

// flakySource counts reads and fails beyond the end of its data.
type flakySource struct {
	data  []byte
	reads int
}

func (m *flakySource) ReadAt(p []byte, at int64) (int, error) {
	m.reads++
	if n := copy(p, m.data[min(at, int64(len(m.data))):]); n < len(p) {
		return n, errIO
	}
	return len(p), nil
}

func noise(seed byte, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

// The sources are larger than the cache, and samples span its blocks.
func TestSamplesScatteredOverSources(t *testing.T) {
	f := newMovieBuilder(video)
	for seed := range byte(6) {
		f.Sources = append(f.Sources, bytes.NewReader(noise(seed, 1<<20)))
	}
	for i := range time.Duration(30) {
		size := f.random.Int64N(600_000)
		f.Samples = append(f.Samples, frames.Sample{
			Time: i * 40 * ms, Source: uint16(f.random.IntN(6)), Offset: f.random.Int64N(1<<20 - size), Size: uint32(size),
		})
	}
	checkSame(t, read(t, write(t, &f.Movie)), &f.Movie)
}

func TestNeighboursAreReadTogether(t *testing.T) {
	source := &flakySource{data: noise(0, 1<<20)}
	m := &frames.Movie{Tracks: []frames.Track{video, audio}, Sources: []io.ReaderAt{source}}
	for i := range int64(1024) {
		m.Samples = append(m.Samples, frames.Sample{Time: time.Duration(i) * 10 * ms, Track: uint8(i % 2), Offset: i << 10, Size: 1 << 10})
	}
	write(t, m)
	if source.reads != 4 {
		t.Errorf("got %d reads, want 4 of 256 KiB", source.reads)
	}
}

func TestSourceErrors(t *testing.T) {
	for name, tc := range map[string]struct {
		source io.ReaderAt
		want   error
	}{
		"too short":               {bytes.NewReader(make([]byte, 19)), io.ErrUnexpectedEOF},
		"fails within a sample":   {&flakySource{data: make([]byte, 19)}, errIO},
		"fails after the samples": {&flakySource{data: make([]byte, 20)}, nil},
	} {
		m := timed(video, 0, 40*ms)
		m.Sources[0] = tc.source
		if err := mp4.Write(io.Discard, m); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

func TestFullDisk(t *testing.T) {
	f := newMovieBuilder(video)
	f.add(0, 0, 600_000)
	size := len(write(t, &f.Movie))
	for capacity, want := range map[int]error{0: errFull, 100: errFull, size / 2: errFull, size - 1: errFull, size: nil} {
		if err := mp4.Write(&disk{capacity: capacity}, &f.Movie); !errors.Is(err, want) {
			t.Errorf("room for %d of %d bytes: got %v, want %v", capacity, size, err, want)
		}
	}
}

func TestInvalidMoviesAreRefusedBeforeWriting(t *testing.T) {
	for name, change := range map[string]func(*frames.Movie){
		"no samples":      func(m *frames.Movie) { m.Samples = nil },
		"unknown track":   func(m *frames.Movie) { m.Samples[1].Track = 2 },
		"unknown source":  func(m *frames.Movie) { m.Samples[1].Source = 1 },
		"negative offset": func(m *frames.Movie) { m.Samples[1].Offset = -1 },
		"huge offset":     func(m *frames.Movie) { m.Samples[1].Offset = math.MaxInt64 },
		"negative time":   func(m *frames.Movie) { m.Samples[1].Time = -1 },
		"huge time":       func(m *frames.Movie) { m.Samples[1].Time = math.MaxInt64 },
		"VP8":             func(m *frames.Movie) { m.Tracks[0].Codec = frames.VP8 },
		"G.711":           func(m *frames.Movie) { m.Tracks[1].Codec = frames.PCMU },
		"no avcC":         func(m *frames.Movie) { m.Tracks[0].Config = nil },
		"short dOps":      func(m *frames.Movie) { m.Tracks[1].Config = []byte{0, 2} },
		"no clock":        func(m *frames.Movie) { m.Tracks[0].Rate = 0 },
		"fast clock":      func(m *frames.Movie) { m.Tracks[0].Rate = math.MaxUint32 },
		"width":           func(m *frames.Movie) { m.Tracks[0].Width = 1 << 16 },
		"channels":        func(m *frames.Movie) { m.Tracks[1].Channels = 256 },
	} {
		m := fullMovie()
		change(m)
		var b bytes.Buffer
		if err := mp4.Write(&b, m); err == nil || b.Len() > 0 {
			t.Errorf("%s: got %d bytes and %v, want only an error", name, b.Len(), err)
		}
	}
}
