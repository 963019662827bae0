//go:build e2e

package rewind_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testledger"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func wantState(t *testing.T, s *fixture.SSEStream, state, cause string) {
	t.Helper()
	want := `"cause":null`
	if cause != "" {
		want = `"cause":"` + cause + `"`
	}
	s.WaitContaining(t, string(events.DVRChanged), `"state":"`+state+`"`, want)
}

// publishFor sends audio and numbered video for a time.
func publishFor(t *testing.T, n fixture.Node, path string, first int, length time.Duration) *gatewaytest.ClipPublisher {
	t.Helper()
	video, audio := fixture.NumberedVideo(first), fixture.HLSAudio()
	video.To, audio.To = length, length
	return fixture.HLSPublish(t, n, path, "", video, audio)
}

// TestRewindAndReplay stores a show that nobody watches.
func TestRewindAndReplay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		log := fixture.OpenStream(t, sim.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
		fixture.HLSGet(t, n, "not-found", fixture.DVRIndex)
		p := publishFor(t, n, "demo", 0, 80*time.Second) // beyond the minute after which unwatched HLS stops
		wantState(t, log, "storing", "")

		time.Sleep(20 * time.Second)
		growing := fixture.DVROpen(t, n, fixture.DVRIndex)
		if got := runs(fixture.FrameNumbers(growing.Media(t, n))); growing.IsComplete() || len(got) != 1 || !strings.HasPrefix(got[0], "0-") {
			t.Errorf("got the frames %v in\n%s\nwant a growing playlist from the first frame on", got, growing.Text)
		}

		p.Wait()
		p.Close()
		end := time.Now()
		time.Sleep(5 * time.Second)
		spans := fixture.DVRSpans(t, n)
		if len(spans) != 1 || !spans[0].Open || spans[0].To.Sub(end).Abs() > 2500*time.Millisecond || spans[0].Bytes == 0 {
			t.Fatalf("5 s after %v: got %+v, want an open span up to then", end, spans)
		}
		wantState(t, log, "idle", "")
		time.Sleep(2 * time.Second)
		if after := fixture.DVRSpans(t, n); len(after) != 1 || after[0].Open || !after[0].To.Equal(spans[0].To) {
			t.Errorf("got %+v, want %+v closed and without its filler", after, spans)
		}
		replay := fixture.DVRLoad(t, n, growing.Path)
		if got := runs(fixture.FrameNumbers(replay.Media(t, n))); !replay.IsComplete() || !slices.Equal(got, []string{"0-2399"}) {
			t.Errorf("got the frames %v in\n%s\nwant all 2400 and an end", got, replay.Text)
		}
		if text := n.Metrics(t); fixture.HLSMetric(text, "sluice_dvr_bytes") == 0 || fixture.HLSMetric(text, `sluice_dvr_lost_seconds_total{cause="disk"}`) != 0 {
			t.Error("the metrics show no bytes, or a loss")
		}
	})
}

func TestClip(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, n, "demo", "", fixture.NumberedVideo(0), fixture.HLSAudio())
		time.Sleep(30 * time.Second)
		start := fixture.DVRSpans(t, n)[0].From
		// The sender has a keyframe every second.
		a := fixture.HLSGet(t, n, "", fixture.DVRClip+fixture.DVRRange(start.Add(6500*time.Millisecond), start.Add(19990*time.Millisecond)))
		if got := runs(fixture.FrameNumbers(a.Body)); !slices.Equal(got, []string{"180-599"}) {
			t.Errorf("got the frames %v, want 180-599", got)
		}
		const layout = "2006-01-02T15:04:05.000Z"
		from, to, _ := strings.Cut(a.Header.Get("Sluice-Range"), "/")
		if got, _ := time.Parse(layout, from); got.Sub(start.Add(6*time.Second)).Abs() > 2*time.Millisecond || to != start.Add(19990*time.Millisecond).Format(layout) {
			t.Errorf("got the range %s/%s, want 6 s to 19.99 s after %v", from, to, start)
		}
		fixture.HLSWantHeaders(t, a, "Content-Type", "video/mp4", "Content-Length", fmt.Sprint(len(a.Body)))
		if strings.Index(a.Body, "moov") > strings.Index(a.Body, "mdat") || !strings.HasPrefix(a.Header.Get("Content-Disposition"), "attachment; filename=demo-") {
			t.Error("want a download with its index first")
		}
		movie, err := mp4.Read(strings.NewReader(a.Body), int64(len(a.Body)))
		if err != nil {
			t.Fatal(err)
		}
		counts := make([]int, len(movie.Tracks))
		for _, s := range movie.Samples {
			counts[s.Track]++
		}
		if len(counts) != 2 || counts[0] != 420 || counts[1] < 699 || counts[1] > 700 {
			t.Errorf("got %v samples, want 14 s of video and audio", counts)
		}
	})
}

func TestAudioOnly(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, n, "demo", "", fixture.HLSAudio())
		time.Sleep(30 * time.Second)
		if p := fixture.DVROpen(t, n, fixture.DVRIndex); !strings.Contains(p.Path, "audio.m3u8") || p.Media(t, n) == "" {
			t.Errorf("got %s, want the audio", p.Path)
		}
		body := fixture.HLSGet(t, n, "", fixture.DVRClip+"?from=20s&to=15s").Body
		if movie, err := mp4.Read(strings.NewReader(body), int64(len(body))); err != nil || len(movie.Samples) < 250 || len(movie.Samples) > 251 {
			t.Errorf("got %v, want a clip of 5 s", err)
		}
	})
}

// TestFramesAppearOnce resizes the video, cuts to another publication, and reconnects that.
func TestFramesAppearOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		first, large := fixture.NumberedVideo(0), recordingtest.FakeVideo("H264", recordingtest.Large)
		number := first.Edit
		first.Edit = func(at time.Duration, f *recordingtest.Frame) {
			if at >= 8*time.Second {
				f.Data = large.Frames[f.N]
			}
			number(at, f)
		}
		fixture.HLSPublish(t, n, "demo/main", "", first, fixture.HLSAudio())
		time.Sleep(10 * time.Second)
		p := publishFor(t, n, "demo/second", 10_000, 15*time.Second)
		time.Sleep(5500 * time.Millisecond)
		set(t, n, "", `{"program":"second"}`)
		p.Wait()
		p.Close()
		time.Sleep(10 * time.Second)
		p = publishFor(t, n, "demo/second", 20_000, 10*time.Second)
		p.Wait()
		p.Close()
		time.Sleep(10 * time.Second)

		span := fixture.DVRSpans(t, n)[0]
		playlist := fixture.FrameNumbers(fixture.DVROpen(t, n, fixture.DVRIndex+span.Query()).Media(t, n))
		clip := fixture.FrameNumbers(fixture.HLSGet(t, n, "", fixture.DVRClip+span.Query()).Body)
		if !slices.Equal(playlist, clip) {
			t.Errorf("got %v in the playlist, and %v in the clip", runs(playlist), runs(clip))
		}
		// The first publication does not replace the second while that is away.
		got, distinct := runs(playlist), slices.Compact(slices.Sorted(slices.Values(playlist)))
		if len(distinct) != len(playlist) || len(got) != 3 || playlist[0] != 0 || !strings.HasPrefix(got[2], "20000-") {
			t.Errorf("got %v, want three unbroken runs in which no frame repeats", got)
		}
	})
}

func TestSpanContinuesAfterAnOutage(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		set(t, n, "", `{"reconnect_window":120}`)
		for i, pause := range []time.Duration{100 * time.Second, 5 * time.Second} {
			p := publishFor(t, n, "demo", 10_000*i, 10*time.Second)
			p.Wait()
			time.Sleep(100 * time.Millisecond)
			p.Close()
			time.Sleep(pause)
		}
		spans, want := fixture.DVRSpans(t, n), []string{"0-299", "10000-10299"}
		playlist, clip := fixture.DVROpen(t, n, fixture.DVRIndex).Media(t, n), fixture.HLSGet(t, n, "", fixture.DVRClip+spans[0].Query()).Body
		for _, media := range []string{playlist, clip} {
			if got := runs(fixture.FrameNumbers(media)); len(spans) != 1 || !slices.Equal(got, want) {
				t.Errorf("got the frames %v in %d spans, want %v in one", got, len(spans), want)
			}
		}
	})
}

func TestRestartKeepsThePast(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		data := t.TempDir()
		withData := func(c *gateway.Config) { c.Data = data }
		n := fixture.Start(t, fixture.WithDVR, withData)
		n.CreateRoom(t, "", dvrRoom)
		p := publishFor(t, n, "demo", 0, 10*time.Second)
		p.Wait()
		time.Sleep(2 * time.Second) // for the last part
		p.Close()
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		n = fixture.Start(t, fixture.WithDVR, withData)
		replay := fixture.DVROpen(t, n, fixture.DVRIndex)
		if got := runs(fixture.FrameNumbers(replay.Media(t, n))); !replay.IsComplete() || !slices.Equal(got, []string{"0-299"}) {
			t.Errorf("got the frames %v in\n%s\nwant all 300 and an end", got, replay.Text)
		}
	})
}

func TestFailuresHaveCauses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cause  string
		option func(*gateway.Config)
		codec  string
	}{
		{"disk", func(c *gateway.Config) { c.RecordMinFree = 1 << 60 }, "H264"},
		{"overloaded", func(c *gateway.Config) { c.MemoryLimit = 2 * testledger.Small }, "H264"},
		{"hls-unavailable", func(*gateway.Config) {}, "VP8"},
	} {
		t.Run(c.cause, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				n := fixture.Start(t, fixture.WithDVR, c.option)
				n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
				log := fixture.OpenStream(t, sim.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
				p := fixture.HLSPublish(t, n, "demo", "", &recordingtest.Sender{Clip: recordingtest.FakeVideo(c.codec, recordingtest.Small)})
				if c.cause == "overloaded" {
					defer testledger.MakeShort(t, n.Memory(), "demo").Close()
				}
				set(t, n, "", `{"dvr":{}}`)
				wantState(t, log, "failing", c.cause)
				time.Sleep(10 * time.Second)
				if lost := fixture.HLSMetric(n.Metrics(t), `sluice_dvr_lost_seconds_total{cause="`+c.cause+`"}`); lost < 5 {
					t.Errorf("got %v lost seconds, want at least 5", lost)
				}
				fixture.HLSGet(t, n, "not-found", fixture.DVRIndex)
				if c.cause == "disk" {
					fixture.HLSOpen(t, n)
				}
				p.Close()
				time.Sleep(20 * time.Second)
				wantState(t, log, "idle", "")
			})
		})
	}
}

func TestClipCoversSeveralSpans(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		for i := range 3 {
			p := publishFor(t, n, "demo", 10_000*i, 10*time.Second)
			p.Wait()
			time.Sleep(100 * time.Millisecond)
			p.Close()
			time.Sleep(90 * time.Second)
		}
		spans, clip := fixture.DVRSpans(t, n), fixture.HLSGet(t, n, "", fixture.DVRClip+"?from=10m&to=now").Body
		if got, want := runs(fixture.FrameNumbers(clip)), []string{"0-299", "10000-10299", "20000-20299"}; len(spans) != 3 || !slices.Equal(got, want) {
			t.Errorf("got the frames %v of %d spans, want %v of 3", got, len(spans), want)
		}
	})
}
