package mp4_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/mp4"
)

func TestTimeTables(t *testing.T) {
	const empty, speed = 0xffffffff, 1 << 16 // of an edit
	for name, tc := range map[string]struct {
		times            []time.Duration
		stts, ctts, elst []uint32
	}{
		"one sample": {
			times: []time.Duration{0},
			stts:  []uint32{0, 1, 1, 1800},
		},
		"steady": {
			times: []time.Duration{0, time.Second / 30, 2 * time.Second / 30, 100 * ms},
			stts:  []uint32{0, 1, 4, 3000},
		},
		"pause before the last sample": {
			times: []time.Duration{0, 40 * ms, 80 * ms, 10080 * ms},
			stts:  []uint32{0, 3, 2, 3600, 1, 900000, 1, 3600},
		},
		"late": {
			times: []time.Duration{time.Second, 1040 * ms},
			stts:  []uint32{0, 1, 2, 3600},
			elst:  []uint32{0, 2, 48000, empty, speed, 3840, 0, speed},
		},
		"later than 32 bits hold": {
			times: []time.Duration{25 * time.Hour},
			stts:  []uint32{0, 1, 1, 1800},
			elst:  []uint32{1 << 24, 2, 1, 25*3600*48000 - 1<<32, empty, empty, speed, 0, 960, 0, 0, speed},
		},
		"B-frames": {
			times: []time.Duration{0, 120 * ms, 40 * ms, 80 * ms},
			stts:  []uint32{0, 1, 4, 3600},
			ctts:  []uint32{0, 3, 1, 3600, 1, 10800, 2, 0},
			elst:  []uint32{0, 1, 7680, 3600, speed},
		},
		"B-pyramid": {
			times: []time.Duration{0, 160 * ms, 80 * ms, 40 * ms, 120 * ms},
			stts:  []uint32{0, 1, 5, 3600},
			ctts:  []uint32{0, 5, 1, 7200, 1, 18000, 1, 7200, 1, 0, 1, 3600},
			elst:  []uint32{0, 1, 9600, 7200, speed},
		},
		"late with a leading picture": {
			times: []time.Duration{1040 * ms, time.Second},
			stts:  []uint32{0, 1, 2, 3600},
			ctts:  []uint32{0, 2, 1, 7200, 1, 0},
			elst:  []uint32{0, 2, 48000, empty, speed, 3840, 3600, speed},
		},
		"within one tick": {
			times: []time.Duration{0, 1, 2, 40 * ms},
			stts:  []uint32{0, 3, 2, 1, 1, 3598, 1, 1},
		},
		"reordered within one tick": {
			times: []time.Duration{0, 2, 1},
			stts:  []uint32{0, 1, 3, 1},
			ctts:  []uint32{0, 3, 1, 1, 1, 2, 1, 0},
			elst:  []uint32{0, 1, 2, 1, speed},
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := timed(video, tc.times...)
			file := write(t, m)
			checkWords(t, file, "stts", tc.stts...)
			checkWords(t, file, "ctts", tc.ctts...)
			checkWords(t, file, "elst", tc.elst...)
			checkSame(t, read(t, file), m)
		})
	}
}

func TestLongPausesLowerTheTimescale(t *testing.T) {
	for name, tc := range map[string]struct {
		times []time.Duration
		rate  uint32
	}{
		"fits":               {[]time.Duration{0, 6 * time.Hour}, 90000},
		"long without pause": {[]time.Duration{0, 6 * time.Hour, 12 * time.Hour, 18 * time.Hour}, 90000},
		"duration":           {[]time.Duration{0, 7 * time.Hour}, 45000},
		"a day":              {[]time.Duration{0, 40 * ms, 24 * time.Hour}, 22500},
		"composition offset": {[]time.Duration{0, 4 * time.Hour, 40 * ms}, 45000},
	} {
		t.Run(name, func(t *testing.T) {
			m := timed(video, tc.times...)
			got := read(t, write(t, m))
			m.Tracks[0].Rate = tc.rate
			checkSame(t, got, m)
		})
	}
}

// Durations that are rounded one by one would add up to 0.1 s here.
func TestRoundingDoesNotAccumulate(t *testing.T) {
	f := newMovieBuilder(video)
	for i := range time.Duration(20000) {
		f.add(0, i*time.Second/29, 1)
	}
	checkSame(t, read(t, write(t, &f.Movie)), &f.Movie)
}

func TestSyncSamples(t *testing.T) {
	for pattern, want := range map[string][]uint32{
		"KKKK": nil,
		"KddK": {0, 2, 1, 4},
		"dKdd": {0, 1, 2},
		"dddd": {0, 0},
	} {
		m := timed(video, 0, 40*ms, 80*ms, 120*ms)
		for i := range m.Samples {
			m.Samples[i].Key = pattern[i] == 'K'
		}
		file := write(t, m)
		checkWords(t, file, "stss", want...)
		checkSame(t, read(t, file), m)
	}
}

func TestChunkTables(t *testing.T) {
	f := newMovieBuilder(video, audio)
	for i, at := range []time.Duration{0, 499 * ms, 500 * ms, 700 * ms, time.Minute} {
		f.add(0, at, 1+i)
	}
	f.add(1, 100*ms, 100)
	file := write(t, &f.Movie)
	start := uint32(len(file) - len(f.data))
	checkWords(t, file, "stsz", 0, 0, 5, 1, 2, 3, 4, 5)
	checkWords(t, file, "stsc", 0, 2, 1, 2, 1, 3, 1, 1)
	checkWords(t, file, "stco", 0, 3, start, start+103, start+110)
	checkWords(t, file, "co64")
	if got, want := file[start:], slices.Concat(f.data[:3], f.data[15:], f.data[3:15]); !bytes.Equal(got, want) {
		t.Errorf("got data %x, want %x", got, want)
	}
}

func TestTracksAreInterleaved(t *testing.T) {
	f := newMovieBuilder(video, audio)
	f.steady(0, 0, 300, 30)
	f.steady(1, 2300*ms, 500, 50)
	var latest time.Duration
	for _, s := range read(t, write(t, &f.Movie)).Samples {
		latest = max(latest, s.Time)
		if latest-s.Time >= 500*ms {
			t.Fatalf("the sample at %s lies after that at %s", s.Time, latest)
		}
	}
}

// endless is a source of any size.
type endless struct{}

func (endless) ReadAt(p []byte, _ int64) (int, error) { return len(p), nil }

// Only the start of these files is written, which holds all the tables.
func TestLargeFiles(t *testing.T) {
	for name, tc := range map[string]struct {
		first   uint32 // size of the first of two samples
		offsets string
		large   bool // mdat has a size of 64 bits
	}{
		"below 4 GiB":           {1<<32 - 2000, "stco", false},
		"above with its tables": {1<<32 - 100, "co64", false},
		"above by its data":     {1<<32 - 18, "co64", true},
	} {
		t.Run(name, func(t *testing.T) {
			m := timed(video, 0, time.Second)
			m.Sources, m.Samples[0].Size = []io.ReaderAt{endless{}}, tc.first
			d := &disk{capacity: 2000}
			if err := mp4.Write(d, m); !errors.Is(err, errFull) {
				t.Fatal(err)
			}
			mdat := int64(len(d.data) - len(body(t, d.data, "mdat")) - 8)
			size, start := int64(binary.BigEndian.Uint32(d.data[mdat:])), mdat+8
			if large := size == 1; large != tc.large {
				t.Fatalf("mdat has the size field %d", size)
			} else if large {
				size, start = int64(binary.BigEndian.Uint64(d.data[start:])), start+8
			}
			second := start + int64(tc.first)
			if got, want := mdat+size, second+10; got != want {
				t.Errorf("mdat ends at %d, want %d", got, want)
			}
			if tc.offsets == "stco" {
				checkWords(t, d.data, "stco", 0, 2, uint32(start), uint32(second))
			} else {
				checkWords(t, d.data, "co64", 0, 2, 0, uint32(start), 1, uint32(second))
			}
			got, err := mp4.Read(bytes.NewReader(d.data), second+10)
			if err != nil || got.Samples[1].Offset != second {
				t.Errorf("read %+v, %v; want a sample at %d", got, err, second)
			}
		})
	}
}
