package dvr

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
)

// beforeMidnight waits until a time shortly before a new day, and returns it.
func beforeMidnight(d time.Duration) time.Time {
	start := time.Now().Truncate(day).Add(day - d)
	time.Sleep(time.Until(start))
	return start
}

func TestSpanCrossesChunksAndDays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := beforeMidnight(7 * time.Minute)
		n := startNode(t)
		room := n.createRoom("demo", time.Hour)
		sink, checker := n.sink(room), hlstest.Checker{Ordered: true}
		for _, count := range []int{1, 50, 51, 71, 130} {
			feed(sink, small, start, len(pieceName.FindAllString(lastPlaylist(n, room.Name), -1)), count)
			text := n.playlist(room, "source", Range{})
			n.wantPieces(room, text, small, 0, count)
			if err := checker.Check("/dvr/source.m3u8", []byte(text)); err != nil || strings.Contains(text, "ENDLIST") {
				t.Errorf("got %v in\n%s\nwant a valid, growing playlist", err, text)
			}
		}
		past := n.playlist(room, "source", Range{start.Add(6*time.Minute + time.Second), start.Add(11 * time.Minute)})
		n.wantPieces(room, past, small, 60, 110)
		if !strings.HasSuffix(past, "ENDLIST\n") || !strings.Contains(past, "#EXT-X-START:") {
			t.Error("a playlist of a past range has no start or no end")
		}
		clip, file := n.clip(room, start.Add(299*time.Second), start.Add(601*time.Second))
		if !clip.From.Equal(start.Add(298*time.Second)) || strings.Count(string(file), "<source ") != 303 || strings.Count(string(file), "<audio ") != 303 {
			t.Errorf("got a clip from %v with %d frames, want 303 s from 298 s on", clip.From.Sub(start), strings.Count(string(file), "<source "))
		}
		sink.Close()
		time.Sleep(2 * time.Second)
		if got := n.spans(room); len(got) != 1 || got[0].Open || !got[0].From.Equal(start) || !got[0].To.Equal(start.Add(13*time.Minute)) {
			t.Errorf("got %+v, want one closed span of 13 minutes", got)
		}
	})
}

// lastPlaylist returns a room's default playlist, or "" if it has none.
func lastPlaylist(n *testNode, name string) string {
	room, _ := n.node.Registry.Room(name)
	if len(n.spans(room)) == 0 {
		return ""
	}
	return n.playlist(room, "source", Range{})
}

func TestLostPieceEndsTheSpan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now()
		room := n.createRoom("demo", time.Hour)
		sink := n.sink(room)
		defer sink.Close()
		feed(sink, small, start, 0, 3)
		feed(sink, small, start, 4, 6)
		spans := n.spans(room)
		if len(spans) != 2 || spans[0].Open || !spans[1].Open {
			t.Fatalf("got %+v, want a closed and an open span", spans)
		}
		n.wantPieces(room, n.playlist(room, "source", Range{From: start}), small, 0, 3)
		n.wantPieces(room, n.playlist(room, "source", Range{From: spans[0].To}), small, 4, 6)
		clip, file := n.clip(room, start, time.Now())
		if !clip.To.Equal(spans[1].To) || !strings.Contains(string(file), "<source 0 0>") || !strings.Contains(string(file), "<audio 5 5>") {
			t.Errorf("got a clip up to %v, want all of %+v", clip.To, spans)
		}
		if last := clip.movie.Samples[len(clip.movie.Samples)-1]; last.Time >= 5*pieceLength {
			t.Errorf("got the last frame at %v, want five pieces without the gap", last.Time)
		}
	})
}

// TestFiller lists the filler at a span's end only for the players that follow it without an end time.
func TestFiller(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now()
		room := n.createRoom("demo", time.Hour)
		sink := n.sink(room)
		goOffAir := func(from, to int) {
			for number := from; number < to; number++ {
				p := small.piece(start, number)
				p.OffAir = true
				time.Sleep(pieceLength)
				sink.Add(p)
			}
			time.Sleep(2 * time.Second)
		}
		want := func(endless, bounded int) {
			t.Helper()
			n.wantPieces(room, n.playlist(room, "source", Range{}), small, 0, endless)
			n.wantPieces(room, n.playlist(room, "source", Range{From: start}), small, 0, endless)
			n.wantPieces(room, n.playlist(room, "source", Range{start, start.Add(time.Hour)}), small, 0, bounded)
		}
		feed(sink, small, start, 0, 2)
		goOffAir(2, 120)
		want(120, 2)
		feed(sink, small, start, 120, 121)
		want(121, 121)
		goOffAir(121, 126)
		sink.Close()
		time.Sleep(2 * time.Second)
		want(126, 121)
		time.Sleep(fillerTime)
		want(121, 121)
	})
}

func TestRenditionsComeAndGo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now()
		room := n.createRoom("demo", time.Hour)
		sink := n.sink(room)
		for number := range 10 {
			p := small.piece(start, number)
			for name, first := range map[string]int{"720p": 3, "rare": 8} {
				if rung := p.Media[0]; number >= first {
					rung.Format = new(*rung.Format)
					rung.Rendition, rung.Format.Init, rung.Format.Track.Width, rung.Format.Track.Height = name, []byte(name), 1280, 720
					rung.Data = [][]byte{[]byte(strings.ReplaceAll(string(rung.Data[0]), "<source", "<larger"))}
					p.Media = append(p.Media, rung)
				}
			}
			time.Sleep(pieceLength)
			sink.Add(p)
		}
		sink.Close()
		time.Sleep(time.Second)
		index, err := n.view(room).Index(t.Context(), Range{})
		if err != nil {
			t.Fatal(err)
		}
		if text := string(index.Body); !strings.Contains(text, "720p.m3u8") || strings.Contains(text, "rare") {
			t.Errorf("got\n%s\nwant only the rung that has most of the span", text)
		}
		rung := n.playlist(room, "720p", Range{})
		init := regexp.MustCompile(`URI="(.*)"`).FindAllStringSubmatch(rung, -1)[1][1]
		if strings.Contains(rung, "#EXT-X-GAP") || strings.Count(rung, "-source.m4s") != 3 || string(n.file(room, init)) != "720p" {
			t.Errorf("got\n%s\nwant the source in place of the first three segments", rung)
		}
		if got := n.file(room, strings.Replace(pieceName.FindString(rung), "source", "720p", 1)); string(got) != emptySegment {
			t.Errorf("got %q, want the gap that an older node lists", got)
		}
		for from, want := range map[time.Duration]string{0: "<source ", 20 * time.Second: "<larger "} {
			if _, file := n.clip(room, start.Add(from), start.Add(40*time.Second)); !strings.Contains(string(file), want) {
				t.Errorf("the clip from %v lacks %q, the largest complete rendition", from, want)
			}
		}
	})
}

func TestClipStopsAtAnotherCodec(t *testing.T) {
	t.Parallel()
	for _, next := range []int{2, 3} { // in the same span, and in another
		synctest.Test(t, func(t *testing.T) {
			n, start := startNode(t), time.Now()
			room := n.createRoom("demo", time.Hour)
			sink, other := n.sink(room), small
			defer sink.Close()
			other.codec = frames.VP9
			feed(sink, small, start, 0, 2)
			feed(sink, other, start, next, 4)
			change := start.Add(2 * pieceLength)
			resumed := start.Add(time.Duration(next) * pieceLength)
			if clip, file := n.clip(room, start, time.Now()); !clip.To.Equal(change) || !clip.Rest.Equal(resumed) || strings.Contains(string(file), "vp09") {
				t.Errorf("got a clip up to %v and the rest from %v, want H264 up to %v and the rest from %v", clip.To, clip.Rest, change, resumed)
			}
			if clip, file := n.clip(room, change, time.Now()); !clip.From.Equal(resumed) || !clip.Rest.IsZero() || strings.Contains(string(file), "avc1") {
				t.Errorf("got a clip from %v with a rest from %v, want all VP9 from %v on", clip.From, clip.Rest, resumed)
			}
		})
	}
}

// TestDamagedChunk plays what comes before the damage, and what comes after its chunk.
func TestDamagedChunk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now().Add(-11*time.Minute)
		room := n.createRoom("demo", time.Hour)
		d, f := n.writers.disk, folder{seriesOf(room), millisOf(start).day()}
		seed(t, d, f.series, small, start, 10*time.Minute)
		chunks, _ := d.list(t.Context(), f)
		path := d.path(f, chunks[0].name())
		index := mustRead(t, path)
		index[len(index)-1]++
		mustWrite(t, path, index)
		n.wantPieces(room, n.playlist(room, "source", Range{}), small, 0, 49)
		after := n.playlist(room, "source", Range{From: start.Add(chunkLength)})
		n.wantPieces(room, after, small, 50, 100)
		if err := os.Remove(d.path(f, chunks[1].mediaName())); err != nil {
			t.Fatal(err)
		}
		if _, err := n.view(room).Open(t.Context(), testStream.streamName(), pieceName.FindString(after)); !errors.Is(err, errGone) {
			t.Errorf("got %v for a piece without its file, want %v", err, errGone)
		}
	})
}

// TestRefusedChargeIsTheError refuses each of the charges of a playlist in turn.
func TestRefusedChargeIsTheError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now().Add(-10*time.Minute)
		room := n.createRoom("demo", time.Hour)
		seed(t, n.writers.disk, seriesOf(room), small, start, time.Minute)
		refusal := errors.New("short of memory")
		for _, r := range []Range{{}, {From: start}} {
			for allowed, err := int64(0), refusal; err != nil; allowed++ {
				var charges atomic.Int64
				_, err = n.View(room, Sight{Public: true}, func(int) error {
					if charges.Add(1) > allowed {
						return refusal
					}
					return nil
				}).Index(t.Context(), r)
				if (err != nil || charges.Load() > allowed) && !errors.Is(err, refusal) {
					t.Fatalf("got %v with %d of %d charges allowed", err, allowed, charges.Load())
				}
			}
		}
	})
}
