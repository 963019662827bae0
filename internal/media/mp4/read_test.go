package mp4_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

// checkSame compares movies track by track. Times may differ by rounding.
func checkSame(t *testing.T, got, want *frames.Movie) {
	t.Helper()
	if !reflect.DeepEqual(got.Tracks, want.Tracks) || len(got.Samples) != len(want.Samples) {
		t.Fatalf("got %d samples of %+v, want %d of %+v", len(got.Samples), got.Tracks, len(want.Samples), want.Tracks)
	}
	wanted := byTrack(want)
	for i, g := range byTrack(got) {
		w := wanted[i]
		if g.Track != w.Track || g.Key != w.Key || (g.Time-w.Time).Abs() > 25*time.Microsecond {
			t.Fatalf("sample %d: got %+v, want %+v", i, g, w)
		}
		if !bytes.Equal(content(t, got, g), content(t, want, w)) {
			t.Fatalf("sample %d has different data", i)
		}
	}
}

func byTrack(m *frames.Movie) []frames.Sample {
	return slices.SortedStableFunc(slices.Values(m.Samples), func(a, b frames.Sample) int { return cmp.Compare(a.Track, b.Track) })
}

func content(t *testing.T, m *frames.Movie, s frames.Sample) []byte {
	t.Helper()
	b := make([]byte, s.Size)
	if n, err := m.Sources[s.Source].ReadAt(b, s.Offset); n < len(b) {
		t.Fatalf("sample %+v: %v", s, err)
	}
	return b
}

// randomMovie returns a movie whose tracks have random start times, jitter, pauses and
// reordered frames.
func randomMovie(seed uint64) *frames.Movie {
	random := rand.New(rand.NewPCG(seed, 0))
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	f := newMovieBuilder([]frames.Track{video, audio, video}[:1+seed%3]...)
	for track := range f.Tracks {
		at := upTo(3 * time.Second)
		for i := range 1 + random.IntN(100) {
			f.add(uint8(track), at, 1+random.IntN(40))
			at += ms/10 + upTo(60*ms)
			if random.IntN(30) == 0 {
				at += upTo(time.Minute)
			}
			if n := len(f.Samples); f.Tracks[track].Kind == "video" && i > 0 && random.IntN(3) == 0 {
				a, b := &f.Samples[n-2], &f.Samples[n-1]
				a.Time, b.Time, b.Key = b.Time, a.Time, false
			}
		}
	}
	return &f.Movie
}

func TestRandomMoviesRoundTrip(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			m := randomMovie(seed)
			file := write(t, m)
			if !reflect.DeepEqual(m, randomMovie(seed)) {
				t.Error("Write changed the movie")
			}
			got := read(t, file)
			checkSame(t, got, m)
			if !bytes.Equal(write(t, got), file) {
				t.Error("rewriting the parsed movie produced a different file")
			}
		})
	}
}

func TestEveryTruncationIsDetected(t *testing.T) {
	file := write(t, fullMovie())
	for size := range int64(len(file)) {
		if _, err := mp4.Read(bytes.NewReader(file[:size]), size); err == nil {
			t.Fatalf("%d of %d bytes: no error", size, len(file))
		}
	}
}

func TestReadNeedsOnlyTheTables(t *testing.T) {
	file := write(t, fullMovie())
	tables := bytes.Index(file, []byte("mdat")) - 4
	for readable, want := range map[int]error{0: errIO, tables - 1: errIO, tables: nil} {
		if _, err := mp4.Read(&flakySource{data: file[:readable]}, int64(len(file))); !errors.Is(err, want) {
			t.Errorf("%d bytes can be read: got %v, want %v", readable, err, want)
		}
	}
}

func TestDamagedTables(t *testing.T) {
	for name, tc := range map[string]struct {
		box   string
		word  int // -2 is the size of the box, -1 its type
		value uint32
	}{
		"no ftyp":               {"ftyp", -1, 0},
		"moov too short":        {"moov", -2, 7},
		"moov too long":         {"moov", -2, 1 << 28},
		"track too long":        {"trak", -2, 1 << 28},
		"no timescale":          {"mdhd", 3, 0},
		"unknown codec":         {"stsd", 3, 0},
		"no avcC":               {"avcC", -1, 0},
		"edit after the sample": {"elst", 3, 1 << 30},
		"chunk too full":        {"stsc", 3, 100},
		"no such entry":         {"stsc", 4, 2},
		"too few chunks":        {"stco", 1, 1},
		"chunks overlap":        {"stco", 3, 0},
		"chunk beyond the end":  {"stco", 3, 1 << 20},
		"too few sizes":         {"stsz", 2, 1},
		"sample beyond the end": {"stsz", 5, 1 << 31},
	} {
		file := write(t, fullMovie())
		binary.BigEndian.PutUint32(file[bytes.Index(file, []byte(tc.box))+4+4*tc.word:], tc.value)
		if _, err := mp4.Read(bytes.NewReader(file), int64(len(file))); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// FuzzRead checks that the samples of a parsed movie lie within the file, and that it
// can be written and read again.
func FuzzRead(f *testing.F) {
	f.Add(write(f, fullMovie()))
	f.Add(write(f, resized()))
	f.Add(write(f, timed(audio, 25*time.Hour, 60*time.Hour)))
	f.Fuzz(func(t *testing.T, file []byte) {
		m, err := mp4.Read(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			return
		}
		got, want := byTrack(read(t, write(t, m))), byTrack(m)
		if !slices.EqualFunc(got, want, func(a, b frames.Sample) bool { return a.Size == b.Size && a.Key == b.Key }) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
