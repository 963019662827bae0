package finisher_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// The tests of package recording cover the whole path from RTP. These cover cases that
// one process with one clock cannot produce.

var tracks = []frames.Track{
	{Kind: spool.Video, Codec: frames.H264, Rate: 90000, Width: 32, Height: 16, Config: []byte{1, 0x42, 0xe0, 0x1f, 0xff, 0xe0, 0}},
	{Kind: spool.Audio, Codec: frames.Opus, Rate: 48000, Channels: 2, Config: []byte{0, 2, 0, 0, 0, 0, 0xbb, 0x80, 0, 0, 0}},
}

// spoolSpec describes a spool file with 50 frames per second in both tracks and a
// keyframe each second.
type spoolSpec struct {
	spool.Head
	from, to int           // seconds
	skew     time.Duration // of the node's clock
	drift    float64       // of the node's clock against both of the publisher's
	size     int           // of a frame, beyond one byte
	edit     func(second int, runs []spool.Run)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newJob(t *testing.T, specs ...spoolSpec) finisher.Job {
	t.Helper()
	dir := t.TempDir()
	for i, s := range specs {
		w := spool.NewWriter(s.Head, func() string { return filepath.Join(dir, spool.Name(s.Leg, i)) })
		for second := s.from; second < s.to; second++ {
			runs := []spool.Run{s.run(2*i, second), s.run(2*i+1, second)}
			if s.edit != nil {
				s.edit(second, runs)
			}
			must(0, w.Write(runs))
		}
		must(0, w.Close())
	}
	return finisher.Job{Spools: must(spool.List(dir)), Dir: t.TempDir(), Rejoin: time.Minute}
}

func (s *spoolSpec) run(id, second int) spool.Run {
	track := &tracks[id%2]
	clock := int64(second) * int64(track.Rate)
	wall := 500_000*time.Hour + s.skew + time.Duration(float64(second)*(1+s.drift)*1e9)
	r := spool.Run{
		ID: id, Kind: track.Kind, SSRC: uint32(id % 2), Track: track,
		Sync: spool.Sync{Wall: wall, Clock: clock, Wire: uint32(clock), Reported: true},
	}
	for n := range 50 {
		seq := uint64(1000 + 50*second + n)
		frame := frames.Frame{Time: clock + int64(n)*int64(track.Rate)/50, Key: n == 0 || track.Kind == spool.Audio, Data: make([]byte, 1+s.size)}
		frame.Data[0] = 0xf8 // in Opus: 20 ms
		r.Units = append(r.Units, frames.Unit{Frame: frame, First: seq, Last: seq})
	}
	return r
}

// finish returns the only part, its file, and the presentation times of each track.
func finish(t *testing.T, specs ...spoolSpec) (p finisher.Part, data []byte, times [2][]time.Duration) {
	t.Helper()
	j := newJob(t, specs...)
	res := must(finisher.Finish(t.Context(), j))
	if len(res.Parts) != 1 || res.Omitted != nil {
		t.Fatalf("got %+v", res)
	}
	data = must(os.ReadFile(filepath.Join(j.Dir, res.Parts[0].File)))
	for _, s := range must(mp4.Read(bytes.NewReader(data), int64(len(data)))).Samples {
		times[s.Track] = append(times[s.Track], s.Time)
	}
	return res.Parts[0], data, times
}

// In each case every frame is in the file once, 20 ms after the previous one.
func TestSeamless(t *testing.T) {
	s1, s2 := spool.Head{Session: "s1"}, spool.Head{Session: "s2"}
	s1Next, s2Next := spool.Head{Session: "s1", Leg: 1}, spool.Head{Session: "s2", Leg: 1}
	moved := func(skew time.Duration) []spoolSpec {
		return []spoolSpec{{Head: s1, to: 5}, {Head: s1Next, from: 3, to: 8, skew: skew}, {Head: s2Next, from: 7, to: 100, skew: skew}}
	}
	for name, specs := range map[string][]spoolSpec{
		"the next node is an hour ahead":    moved(time.Hour),
		"the next node is an hour behind":   moved(-time.Hour),
		"the next session comes 7 ms later": {{Head: s1, to: 5}, {Head: s2, from: 4, to: 100, skew: 7 * time.Millisecond}},
		"both nodes have both sessions":     {{Head: s1, to: 5}, {Head: s2, from: 5, to: 7}, {Head: s1Next, from: 3, to: 5}, {Head: s2Next, from: 5, to: 100}},
		"the node's clock drifts":           {{Head: s1, to: 90, drift: 300e-6}, {Head: s2, from: 89, to: 100, drift: 300e-6}},
		"the next node's first report is off": {{Head: s1, to: 5}, {Head: s1Next, from: 3, to: 100, edit: func(second int, runs []spool.Run) {
			if second == 3 {
				runs[0].Sync.Wall += 35 * time.Millisecond
				runs[1].Sync.Wall += 35 * time.Millisecond
			}
		}}},
		"some reports are wrong": {{Head: s1, to: 100, edit: func(second int, runs []spool.Run) {
			if second%7 == 0 {
				runs[0].Sync.Clock += 45000
			}
		}}},
		"one node misses what the other has": {{Head: s1, to: 5, edit: func(second int, runs []spool.Run) {
			if second == 4 {
				runs[0].Units, runs[0].Holes = runs[0].Units[:10], []spool.Hole{{Before: 10, Reason: spool.Loss}}
			}
		}}, {Head: s1Next, from: 4, to: 100}},
	} {
		t.Run(name, func(t *testing.T) {
			p, _, times := finish(t, specs...)
			if !p.Complete || len(p.Missing) > 0 || p.Tracks[1].Silence > 0 || len(times[0]) != 5000 || len(times[1]) != 5000 {
				t.Fatalf("got %+v", p)
			}
			for n := range 5000 {
				if want := time.Duration(n) * 20 * time.Millisecond; times[0][n] != want || times[1][n] != want {
					t.Fatalf("frame %d: got times %v and %v, want %v", n, times[0][n], times[1][n], want)
				}
			}
		})
	}
}

func TestGapBetweenNodes(t *testing.T) {
	p, _, _ := finish(t, spoolSpec{Node: "a", to: 2}, spoolSpec{Node: "b", Leg: 1, from: 3, to: 5, skew: time.Minute})
	want := finisher.Gap{Kind: spool.Video, At: 2000, Length: 1000, Reason: spool.Moved, Packets: 50, Ranges: [][2]uint64{{1100, 1149}}}
	if p.Complete || len(p.Missing) != 2 || !reflect.DeepEqual(p.Missing[0], want) || p.Tracks[1].Silence != 50 {
		t.Errorf("got %+v, want the gap %+v", p, want)
	}
	if e := p.Tracks[0].Epochs; len(e) != 2 || e[1].Node != "b" || e[1].At != 3000 {
		t.Errorf("got the epochs %+v", e)
	}
}

func TestOneGapWithTwoReasons(t *testing.T) {
	p, _, _ := finish(t, spoolSpec{to: 6, edit: func(second int, runs []spool.Run) {
		if reason := []spool.Reason{1: spool.Loss, spool.Loss, spool.Muted, 5: ""}[second]; reason != "" {
			runs[0].Units, runs[0].Holes = nil, []spool.Hole{{Reason: reason, Wall: runs[0].Sync.Wall, Frames: second}}
		}
	}})
	want := []finisher.Gap{
		{Kind: spool.Video, At: 1000, Length: 2000, Reason: spool.Loss, Frames: 3},
		{Kind: spool.Video, At: 3000, Length: 1000, Reason: spool.Muted, Frames: 3},
	}
	if !reflect.DeepEqual(p.Missing, want) {
		t.Errorf("got %+v, want %+v", p.Missing, want)
	}
}

func TestUnlistedGapsAreCounted(t *testing.T) {
	p, _, _ := finish(t, spoolSpec{to: 102, edit: func(_ int, runs []spool.Run) {
		for n := range 50 {
			runs[1].Holes = append(runs[1].Holes, spool.Hole{Before: n, Reason: spool.Loss, Packets: []frames.Range{{}}})
		}
	}})
	if len(p.Missing) != 5000 || p.Unlisted != 100 || p.Tracks[1].Lost != 5100 {
		t.Errorf("got %d listed gaps, %d unlisted and %d lost packets, want 5000, 100 and 5100", len(p.Missing), p.Unlisted, p.Tracks[1].Lost)
	}
}

func TestReorderedFrames(t *testing.T) {
	p, _, times := finish(t, spoolSpec{to: 2, edit: func(_ int, runs []spool.Run) {
		for u, n := runs[0].Units, 2; n < 50; n += 2 {
			u[n].Time, u[n+1].Time = u[n+1].Time, u[n].Time
		}
	}})
	if times[0][2] != 60*time.Millisecond || times[0][3] != 40*time.Millisecond || p.Duration != 2000 || len(p.Missing) > 0 {
		t.Errorf("got %v of %+v", times[0][:5], p)
	}
}

func TestBadPublisherDoesNotAffectOthers(t *testing.T) {
	res, err := finisher.Finish(t.Context(), newJob(t, spoolSpec{Publication: "bad", to: 1, edit: func(_ int, runs []spool.Run) {
		runs[0].Units[49].Time += 90000 * 3600 * 24 * 1000
	}}, spoolSpec{Publication: "good", to: 1}))
	if err != nil || res.Omitted == nil || len(res.Parts) != 1 || res.Parts[0].Publication != "good" || res.Parts[0].File != "0.mp4" {
		t.Errorf("got %+v, %v", res, err)
	}
}

func TestFinishErrors(t *testing.T) {
	if _, err := finisher.Finish(t.Context(), newJob(t)); !errors.Is(err, finisher.ErrNothing) {
		t.Errorf("without files: got %v", err)
	}
	j := newJob(t, spoolSpec{to: 1})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := finisher.Finish(ctx, j); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: got %v", err)
	}
	j.Dir = filepath.Join(j.Dir, "none")
	if _, err := finisher.Finish(t.Context(), j); !errors.Is(err, os.ErrNotExist) || errors.Is(err, finisher.ErrNothing) {
		t.Errorf("without a directory: got %v", err)
	}
}

func TestCompare(t *testing.T) {
	const mib = 1 << 20
	p, good, _ := finish(t, spoolSpec{to: 1, size: 45000})
	flip := func(at ...int) []byte {
		data := bytes.Clone(good)
		for _, i := range at {
			data[i]++
		}
		return data
	}
	for name, c := range map[string]struct {
		data []byte
		want []finisher.Span
	}{
		"the same":   {good, nil},
		"two places": {flip(5, 2*mib), []finisher.Span{{0, mib}, {2 * mib, 3 * mib}}},
		"neighbours": {flip(2*mib-1, 2*mib), []finisher.Span{{mib, 3 * mib}}},
		"cut":        {good[:3*mib], []finisher.Span{{3 * mib, p.Bytes}}},
		"longer":     {append(flip(), 0), []finisher.Span{{4 * mib, p.Bytes + 1}}},
		"empty":      {nil, []finisher.Span{{0, p.Bytes}}},
	} {
		sum, got, err := p.Compare(bytes.NewReader(c.data))
		if err != nil || !slices.Equal(got, c.want) || (sum == p.SHA256) != (c.want == nil) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}

// FuzzNotes finishes spool files with valid checksums and arbitrary notes.
func FuzzNotes(f *testing.F) {
	f.Add(`{"runs":[{"id":1,"kind":"video","sync":{"wall":9,"clock":1},"times":[0,9],"holes":[{"before":7}],"sizes":[{"from":-1}]},{"id":2,"kind":"audio","times":[5,960]}]}`,
		`{"runs":[{"id":3,"kind":"video","times":[-9000000000000000000,9000000000000000000]},{"id":1,"kind":"audio","times":[99,0]}],"last":true}`)
	f.Add(`{"runs":[{"kind":"other","holes":[{"packets":[{"First":9}]}]},{"kind":"audio","times":[1]}]}`, `{"runs":[{"kind":"video","times":[1,2,3]}]}`)
	f.Add(`{"runs":[{"id":1,"kind":"video","sync":{"wall":9000000000},"times":[0,9],"ages":[8000,7000]},{"id":2,"kind":"audio","times":[5,9],"ages":[1]}]}`,
		`{"runs":[{"id":1,"kind":"video","sync":{"wall":9000000000},"times":[20,9],"ages":[5000,-9000000000000000000]}]}`)
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, first, second string) {
		file := must(os.Create(filepath.Join(dir, "spool.mkv")))
		defer file.Close()
		w := must(matroska.Create(file, matroska.Header{Tracks: tracks, Note: []byte("{}")}))
		for _, note := range []string{first, second} {
			c := matroska.Cluster{Note: []byte(note)}
			for i := range 12 {
				c.Frames = append(c.Frames, matroska.Placed{Track: i % 2, Key: i != 2, Data: []byte{1}})
			}
			must(0, w.Write(c))
		}
		if _, err := finisher.Finish(t.Context(), finisher.Job{Spools: []string{file.Name()}, Dir: dir}); err != nil && !errors.Is(err, finisher.ErrNothing) {
			t.Error(err)
		}
	})
}
