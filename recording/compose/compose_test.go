package compose

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"image"
	"image/png"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/image/font/gofont/gomedium"
	"golang.org/x/image/font/opentype"
	"pgregory.net/rapid"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// part returns a part with audio and video. Times are in seconds.
func part(publication string, from, to int64, gaps ...finisher.Gap) recording.Part {
	return recording.Part{
		Publication: publication, File: "0.mp4", Format: "mp4", Start: 1000 * from, Duration: 1000 * (to - from), Missing: gaps,
		Tracks: []finisher.Track{{Kind: spool.Video, Frames: 1, Width: 640, Height: 360}, {Kind: spool.Audio, Frames: 1}},
	}
}

func gap(reason spool.Reason, from, to int64) finisher.Gap {
	return finisher.Gap{Kind: spool.Video, Reason: reason, At: 1000 * from, Length: 1000 * (to - from)}
}

// speech returns levels with a loud slot for each "#".
func speech(pattern string) []uint8 {
	return bytes.ReplaceAll(bytes.ReplaceAll([]byte(pattern), []byte("."), []byte{20}), []byte("#"), []byte{80})
}

// describe writes scenes as "start: tiles", with the tiles that have no video in brackets.
func describe(scenes []scene) string {
	var list []string
	for _, sc := range scenes {
		text := fmt.Sprintf("%g:", float64(sc.start())/1000)
		for _, t := range sc.tiles {
			text += fmt.Sprintf(map[bool]string{true: " %s", false: " (%s)"}[t.hasVideo], t.source.Publication+t.source.RID)
		}
		if sc.hidden > 0 {
			text += fmt.Sprint(" +", sc.hidden)
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

func TestPlan(t *testing.T) {
	t.Parallel()
	layer := func(rid string, height int, gaps ...finisher.Gap) recording.Part {
		p := part("a", 0, 9, gaps...)
		p.RID, p.Tracks[0].Height = rid, height
		return p
	}
	voice, mix := part("v", 0, 4), part("mix", 0, 9)
	voice.Tracks, mix.Tracks[0].Epochs = voice.Tracks[1:], []finisher.Epoch{{Session: "n1.mix-abc"}}
	lateVideo, onlyAudio := part("a", 3, 9), part("a", 2, 3)
	lateVideo.Tracks[0].Epochs, onlyAudio.Tracks = []finisher.Epoch{{At: 2000}}, onlyAudio.Tracks[1:]
	var crowd []recording.Part
	for _, name := range "abcdefgh" {
		crowd = append(crowd, part(string(name), 0, 8))
	}
	type parts = []recording.Part
	for name, c := range map[string]struct {
		layout recording.Layout
		parts  parts
		levels loudness
		want   string
	}{
		"join and leave":  {parts: parts{part("b", 1, 3), part("a", -2, 5), part("c", 7, 8)}, want: "0: a, 3: a b, 5: a, 7:, 9: c"},
		"long":            {parts: parts{part("a", 0, 130)}, want: "0: a, 60: a, 120: a"},
		"reconnects":      {parts: parts{part("a", 0, 9, gap(spool.OffAir, 1, 2), gap(spool.OffAir, 4, 7))}, want: "0: a, 4:, 7: a"},
		"no video":        {parts: parts{part("a", 0, 9, gap(spool.Muted, 1, 2), gap(spool.Loss, 2, 5), gap(spool.Paused, 5, 9)), voice}, want: "0: a (v), 1: (a) (v), 2: a (v), 4: a, 5: (a)"},
		"still screen":    {parts: parts{part("a", 0, 9), part("a-screen", 1, 8, gap(spool.Paused, 1, 7))}, want: "0: a, 1: a-screen a, 8: a"},
		"latest screen":   {parts: parts{part("screen", 0, 9, gap(spool.OffAir, 4, 6)), part("b-screen", 2, 9)}, want: "0: screen, 2: b-screen screen, 4: b-screen, 6: screen b-screen"},
		"layers":          {parts: parts{layer("l", 90), layer("h", 720, gap(spool.Paused, 3, 7))}, want: "0: ah, 3: al, 7: ah"},
		"mix":             {parts: parts{mix, part("a", 0, 9)}, want: "0: a"},
		"audio changes":   {parts: parts{part("a", 0, 5), onlyAudio, lateVideo}, want: "0: a, 5: a"},
		"only a mix":      {parts: parts{mix}, want: "0: mix"},
		"grid is steady":  {parts: crowd[:2], levels: loudness{"b": speech("....########")}, want: "0: a b"},
		"turns":           {recording.Speaker, crowd[:2], loudness{"a": speech("........####"), "b": speech("####")}, "0: b a, 4: a b"},
		"a cough":         {recording.Speaker, crowd[:2], loudness{"b": speech("........##")}, "0: a b"},
		"a turn is held":  {recording.Speaker, crowd[:2], loudness{"a": speech("...########"), "b": speech("###")}, "0: b a, 3: a b"},
		"both speak":      {recording.Speaker, crowd[:2], loudness{"a": speech("....############"), "b": speech("################")}, "0: b a"},
		"speaker leaves":  {recording.Speaker, parts{crowd[0], crowd[1], part("z", 0, 4)}, loudness{"z": speech("####")}, "0: z a b, 4: a b"},
		"recent speakers": {recording.Speaker, crowd, loudness{"h": speech("####"), "g": speech("........####")}, "0: h a b c d e +2, 4: g a b c d h +2"},
	} {
		line, err := newTimeline(c.parts)
		if err != nil {
			t.Fatal(err)
		}
		if got := describe(line.plan(c.layout, c.levels)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTimelineRejectsImpossibleTimes(t *testing.T) {
	t.Parallel()
	for _, times := range [][2]int64{{0, -1}, {0, math.MaxInt64}, {math.MinInt64, 1}, {math.MaxInt64, 1}, {maxDuration, 1}} {
		if _, err := newTimeline([]recording.Part{part("a", 0, 1), {Start: times[0], Duration: times[1]}}); err == nil {
			t.Errorf("got no error for the start and duration %v", times)
		}
	}
}

// Whatever the parts, the scenes cover every frame once, and their tiles lie apart on the canvas.
func TestScenesAreSound(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) recording.Part {
			p := part(fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "person"), rapid.SampledFrom([]string{"", "", "", "-screen"}).Draw(t, "kind")), 0, 0)
			p.Start, p.Duration = rapid.Int64Range(-900, 900).Draw(t, "start"), rapid.Int64Range(0, 2000).Draw(t, "duration")
			p.Tracks[0].Height = rapid.SampledFrom([]int{0, 360, 1080}).Draw(t, "height")
			p.Missing = []finisher.Gap{{Kind: spool.Video, Reason: spool.Muted, At: rapid.Int64().Draw(t, "at"), Length: rapid.Int64().Draw(t, "length")}}
			return p
		}), rapid.SampledFrom([]int{1, 30}).Draw(t, "fewest"), 40).Draw(t, "parts")
		line, err := newTimeline(parts)
		if err != nil {
			t.Fatal(err)
		}
		next := 0
		for _, sc := range line.plan(rapid.SampledFrom([]recording.Layout{recording.Grid, recording.Speaker}).Draw(t, "layout"), nil) {
			if sc.first != next || sc.frames <= 0 || len(sc.tiles) > maxTiles {
				t.Fatalf("got %+v after frame %d", sc, next)
			}
			next += sc.frames
			for i, a := range sc.tiles {
				c := a.cell
				if c.Empty() || !c.In(image.Rectangle{Max: line.canvas}) || (c.Min.X|c.Min.Y|c.Max.X|c.Max.Y)&1 != 0 ||
					slices.ContainsFunc(sc.tiles[:i], func(b tile) bool { return b.cell.Overlaps(c) }) {
					t.Fatalf("got the cell %v among %v", c, sc.tiles)
				}
			}
		}
		if next != line.frames() {
			t.Fatalf("got %d frames, want %d", next, line.frames())
		}
	})
}

func TestNamesStayText(t *testing.T) {
	t.Parallel()
	const name = `x',movie=/etc/hosts[v];%{pts} -y `
	p := part(name, 0, 1)
	p.Name, p.Identity, p.RID, p.Tracks[0].Codec = strings.Repeat(name, 50), name, name, name
	line, err := newTimeline([]recording.Part{p, part("z", 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	sc := &line.plan(recording.Grid, nil)[0]
	if args := strings.Join((&job{timeline: line}).sceneArgs(sc, "labels.png"), " "); strings.Contains(args, "movie") {
		t.Errorf("a name is in the arguments %s", args)
	}
	sc.tiles = sc.tiles[:1]
	data, err := drawLabels(image.Pt(700, 600), sc)
	if err != nil {
		t.Fatal(err)
	}
	labels, err := png.Decode(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	cell := sc.tiles[0].cell
	for x, want := range map[int]bool{cell.Min.X + 4: true, cell.Max.X - 30: true, cell.Max.X + 1: false} {
		if _, _, _, alpha := labels.At(x, cell.Max.Y-3).RGBA(); alpha > 0 != want {
			t.Errorf("at x=%d of the cell %v: got the opacity %d", x, cell, alpha)
		}
	}
}

func TestNameOf(t *testing.T) {
	t.Parallel()
	f, err := opentype.Parse(gomedium.TTF)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"": "identity", "Zoe\u0308": "Zoë", "Анна 🎉": "Анна", "a\nb\x00\u202e": "a b", "Nguyễn": "Nguyen", "田中": "identity", "🎉": "identity",
	} {
		if got := (painter{font: f}).nameOf(&source{Part: &recording.Part{Name: name, Identity: "identity"}}); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func TestMixerAddsAtOffsets(t *testing.T) {
	t.Parallel()
	sum, err := os.Create(filepath.Join(t.TempDir(), "sum"))
	if err != nil {
		t.Fatal(err)
	}
	defer sum.Close()
	const size = 1200 * bytesPerMilli
	if err := sum.Truncate(size); err != nil {
		t.Fatal(err)
	}
	levels := make([]uint8, 3)
	add := func(from, to int64, value uint16) {
		m := &mixer{sum: sum, at: from * bytesPerMilli, end: size, levels: levels}
		for chunk := range slices.Chunk(bytes.Repeat(binary.LittleEndian.AppendUint16(nil, value), int(to-from)*bytesPerMilli/2), 4097) {
			if _, err := m.Write(chunk); err != nil {
				t.Fatal(err)
			}
		}
		if err := m.flush(); err != nil {
			t.Fatal(err)
		}
	}
	add(400, 600, 3280) // -20 dBFS
	add(550, 2000, 400)
	for range 5 {
		add(1100, 1110, math.MaxInt16)
	}
	got, err := os.ReadFile(sum.Name())
	if err != nil || len(got) != size || levels[0] != 80 {
		t.Fatalf("got %d bytes, the levels %v, %v", len(got), levels, err)
	}
	for at, want := range map[int]int{399: 0, 400: 820, 549: 820, 550: 920, 600: 100, 1105: math.MaxInt16, 1199: 100} {
		if got := sample(got[at*bytesPerMilli:]); got != want {
			t.Errorf("at %d ms: got %d, want %d", at, got, want)
		}
	}
}

func TestFrameCounterAcrossWrites(t *testing.T) {
	t.Parallel()
	stream := []byte{0, 0, 0, 1, 0x67, 9, 0, 0, 1, 0x65, 9, 0, 0, 0, 1, 0x41, 9, 0, 0, 1, 0x41}
	for size := 1; size <= len(stream); size++ {
		var c frameCounter
		for chunk := range slices.Chunk(stream, size) {
			c.add(chunk)
		}
		if c.frames != 3 {
			t.Errorf("in writes of %d bytes: got %d frames, want 3", size, c.frames)
		}
	}
}

func TestCPUBudget(t *testing.T) {
	t.Parallel()
	for spare, want := range map[float64]time.Duration{2: time.Second, 0.25: 4 * time.Second, -1: 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var used time.Duration
			b := cpuBudget{used: func() time.Duration { return used }, spare: func() float64 { return spare }, at: time.Now()}
			work := func(ctx context.Context, cpu time.Duration) error {
				time.Sleep(100 * time.Millisecond)
				used += cpu
				return b.wait(ctx)
			}
			time.Sleep(time.Hour) // idle time gives no credit
			_ = work(t.Context(), 0)
			start := time.Now()
			for range 10 {
				_ = work(t.Context(), 100*time.Millisecond)
			}
			if got := time.Since(start); got != want {
				t.Errorf("with %v cores: a second of work took %v, want %v", spare, got, want)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if work(ctx, time.Hour) == nil {
				t.Error("the wait outlasted its context")
			}
		})
	}
}

func TestPartsThatStartTogetherAreInOrderOfName(t *testing.T) {
	line, err := newTimeline([]recording.Part{{N: 1, Publication: "bob"}, {N: 2, Publication: "ann"}})
	if err != nil {
		t.Fatal(err)
	}
	if got := line.sources[0].Publication; got != "ann" {
		t.Errorf("got %s first, want ann", got)
	}
}
