package spool_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

var (
	head  = spool.Head{Publication: "main", Session: "s", Node: "n1", Leg: 2}
	vp8   = &frames.Track{Kind: spool.Video, Codec: frames.VP8, Rate: 90000, Width: 32, Height: 16}
	vp9   = &frames.Track{Kind: spool.Video, Codec: frames.VP9, Rate: 90000, Width: 32, Height: 16}
	audio = &frames.Track{Kind: spool.Audio, Codec: frames.Opus, Rate: 48000, Channels: 2}
)

// run returns ten frames per second, of two packets each. Video has a keyframe each
// second.
func run(id int, track *frames.Track, from, to int, holes ...spool.Hole) spool.Run {
	r := spool.Run{ID: id, Kind: track.Kind, Track: track, Sync: spool.Sync{Wall: time.Hour}, Holes: holes}
	for n := from; n < to; n++ {
		r.Units = append(r.Units, frames.Unit{
			Time: int64(n) * int64(track.Rate) / 10, Key: n%10 == 0 || track == audio, Data: content(id, n),
			First: uint64(100 + 2*n), Last: uint64(101 + 2*n),
		})
	}
	return r
}

func content(id, n int) []byte { return bytes.Repeat([]byte{byte(id), byte(n)}, 8) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// write performs the writes and returns the names of the resulting files.
func write(t *testing.T, writes ...[]spool.Run) []string {
	t.Helper()
	dir, n := t.TempDir(), 0
	w := spool.NewWriter(head, func() string { n++; return filepath.Join(dir, spool.Name(head.Leg, n)) })
	for _, runs := range writes {
		if err := w.Write(runs); err != nil {
			t.Fatal(err)
		}
	}
	if (w.Unsynced() != nil) != (n > 0) || w.Unsynced() != nil {
		t.Error("Unsynced did not return the file exactly once")
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return must(spool.List(dir))
}

func TestLongRunsAreSplit(t *testing.T) {
	holes := []spool.Hole{
		{Before: 0, Reason: spool.NoKeyframe, Frames: 3},
		{Before: 20, Reason: spool.Loss, Packets: []frames.Range{{First: 7, Last: 9}}},
		{Before: 25, Reason: spool.Disk},
		{Before: 50, Reason: spool.Muted, Wall: 5},
	}
	video := run(1, vp8, 0, 50, holes...)
	video.Units[33].Track = &frames.Track{Width: 64, Height: 48}
	name := write(t, []spool.Run{video, run(2, audio, 15, 45)})[0]
	f, data := must(spool.Read(t.Context(), name, nil)), must(os.ReadFile(name))
	if f.Head != head || !f.Whole || f.Damages != 0 || f.Clusters != 5+1 || len(f.Sum) != 64 || len(f.Streams) != 2 {
		t.Fatalf("got %+v", f)
	}
	s := f.Streams[0]
	if !reflect.DeepEqual(s.Holes, holes) || !slices.Equal(s.Sizes, []spool.Resize{{From: 33, Width: 64, Height: 48}}) || s.First != 100 || s.Last != 199 || s.Packets != 100 {
		t.Errorf("got %+v", s)
	}
	for i, want := range []spool.Run{video, run(2, audio, 15, 45)} {
		if !slices.EqualFunc(f.Streams[i].Frames, want.Units, func(got spool.Frame, u frames.Unit) bool {
			return got.Time == u.Time && got.Key == u.Key && bytes.Equal(data[got.Offset:][:got.Size], u.Data)
		}) {
			t.Errorf("%s: got %v", want.Kind, f.Streams[i].Frames)
		}
	}
}

func TestNewFileOnTrackChange(t *testing.T) {
	muted := run(1, vp8, 0, 0, spool.Hole{Reason: spool.Muted})
	if names := write(t, []spool.Run{muted}); names != nil {
		t.Errorf("got %v for no frame", names)
	}
	var got [][]int
	for _, name := range write(t,
		[]spool.Run{muted},
		[]spool.Run{run(2, audio, 0, 5)},
		[]spool.Run{run(1, vp8, 10, 15)},
		[]spool.Run{run(3, vp8, 20, 25), run(2, audio, 5, 9)},
		[]spool.Run{run(4, vp9, 30, 35)},
	) {
		f := must(spool.Read(t.Context(), name, nil))
		var ids []int
		for _, s := range f.Streams {
			ids = append(ids, s.ID)
		}
		got = append(got, slices.Sorted(slices.Values(ids)))
		if !f.Whole {
			t.Errorf("%s has no end marker", name)
		}
	}
	if want := [][]int{{1, 2}, {1, 2, 3}, {4}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got streams %v, want %v", got, want)
	}
}

// Whichever byte is corrupted, every returned frame is correct and decodable, and
// missing frames are reported as a hole.
func TestEveryByteDamaged(t *testing.T) {
	var writes [][]spool.Run
	for n := 0; n < 20; n += 4 {
		writes = append(writes, []spool.Run{run(1, vp8, n, n+4)})
	}
	name := write(t, writes...)[0]
	good, file := must(os.ReadFile(name)), must(os.OpenFile(name, os.O_WRONLY, 0))
	defer file.Close()
	for i := range good {
		data := bytes.Clone(good)
		data[i] ^= 0x10
		must(file.WriteAt(data, 0))
		f, err := spool.Read(t.Context(), name, nil)
		if errors.Is(err, spool.ErrUnreadable) {
			continue
		}
		if err != nil || len(f.Streams) != 1 {
			t.Fatalf("byte %d: got %+v, %v", i, f, err)
		}
		s, last := f.Streams[0], -1
		for _, frame := range s.Frames {
			n := int(frame.Time / 9000)
			if !bytes.Equal(data[frame.Offset:][:frame.Size], content(1, n)) || !frame.Key && n != last+1 {
				t.Fatalf("byte %d: frame %d, after %d, is corrupt or undecodable", i, n, last)
			}
			last = n
		}
		if len(s.Frames) < 8 || len(s.Frames) < 20 && (len(s.Holes) != 1 || s.Holes[0].Reason != spool.Damaged) {
			t.Fatalf("byte %d: %d frames, and the holes %+v", i, len(s.Frames), s.Holes)
		}
	}
}

func TestTruncationAtEveryOffset(t *testing.T) {
	name := write(t, []spool.Run{run(1, vp8, 0, 20)})[0]
	clusters := 3
	for size := must(os.Stat(name)).Size(); size >= 0; size-- {
		if err := os.Truncate(name, size); err != nil {
			t.Fatal(err)
		}
		f, err := spool.Read(t.Context(), name, nil)
		if clusters == 0 && size > 0 && errors.Is(err, spool.ErrUnreadable) {
			continue // truncated within the header
		}
		if err != nil || f.Damages > 0 || f.Whole != (f.Clusters == 3) || f.Clusters < clusters-1 {
			t.Fatalf("cut at %d: got %+v, %v", size, f, err)
		}
		clusters = f.Clusters
	}
}

func TestReadHonoursContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := spool.Read(ctx, write(t, []spool.Run{run(1, vp8, 0, 20)})[0], nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestWriteFileIsAtomic(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	for i, want := range []error{nil, io.ErrShortWrite} {
		err := spool.WriteFile(name, func(w io.Writer) error { must(w.Write([]byte{byte(i)})); return want })
		if got := must(os.ReadFile(name)); !errors.Is(err, want) || !bytes.Equal(got, []byte{0}) || len(must(os.ReadDir(dir))) != 1 {
			t.Errorf("write %d: got %v, %v", i, got, err)
		}
	}
}

func TestFormats(t *testing.T) {
	for _, c := range []struct {
		codec               string
		one, level, profile []byte
	}{
		{frames.H264, []byte{1, 66, 0, 31}, []byte{1, 66, 0, 40}, []byte{1, 100, 0, 31}},
		{frames.H265, []byte{1, 0x01}, []byte{1, 0x21}, []byte{1, 0x02}},
		{frames.AV1, []byte{0x81, 0x04}, []byte{0x81, 0x08}, []byte{0x81, 0x24}},
		{frames.VP9, []byte{0, 10}, []byte{0, 31}, []byte{2, 10}},
	} {
		of := func(config []byte) spool.Format { return spool.FormatOf(&frames.Track{Codec: c.codec, Config: config}) }
		if of(c.one) != of(c.level) || of(c.one) == of(c.profile) {
			t.Errorf("%s: want the format to differ by profile but not by level", c.codec)
		}
	}
}
