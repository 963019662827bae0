//go:build e2e && unix

package mix

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func smallMix(layout string, sources ...string) cluster.Mix {
	return cluster.Mix{Name: "mix", Layout: layout, Sources: sources, Height: 180}
}

func TestE2EMixFollowsItsSources(t *testing.T) {
	t.Parallel()
	red, blue := videoClip(t, "H264", "color=red:s=160x90"), videoClip(t, "VP8", "color=blue:s=96x54")
	portrait := videoClip(t, "VP8", "color=yellow:s=48x96")
	low, high := toneClip(t, "opus", 440), toneClip(t, "PCMU", 1000)
	for name, path := range ffmpegs(t, 0) {
		t.Run(name, func(t *testing.T) {
			s := newStudio(t, path, smallMix(cluster.MixGrid), 0)
			s.reports("idle")
			var stalled, turned, isTurned atomic.Bool
			stall := func(_ time.Duration, f *recordingtest.Frame) {
				if stalled.Load() {
					f.Data = nil
				}
			}
			leaveA := s.publish("a", &recordingtest.Sender{Clip: red, Edit: stall}, &recordingtest.Sender{Clip: low, Edit: stall})
			leaveB := s.publish("b", send(high), &recordingtest.Sender{Clip: blue, Edit: func(_ time.Duration, f *recordingtest.Frame) {
				isTurned.CompareAndSwap(false, turned.Load() && f.N == 0)
				if isTurned.Load() {
					f.Data = portrait.Frames[f.N]
				}
			}})
			v := s.watch()
			v.gets("grid", "........ RRRRBBBB RRRRBBBB ........ [440 1000]")
			s.reports("running; a: running, running; b: running, running")

			s.set(smallMix(cluster.MixPictureInPicture, "b", "absent", "a"))
			v.gets("picture-in-picture", "BBBBBBBB BBBBBBBB BBBBBBBB BBBBBBRR [440 1000]")

			stalled.Store(true)
			turned.Store(true)
			v.gets("one stalls while the other changes its size", "...YY... ...YY... ...YY... ...YY.RR [1000]")

			stalled.Store(false)
			s.mute("b", sfu.Muted{Audio: true, Video: true})
			v.gets("muted", "RRRRRRRR RRRRRRRR RRRRRRRR RRRRRRRR [440]")
			s.reports("running; b: muted, muted; absent: idle, idle; a: running, running")

			s.mute("b", sfu.Muted{Video: true})
			leaveA()
			v.gets("audio only", "........ ........ ........ ........ [1000]")

			leaveB()
			s.reports("idle; b: idle, idle; absent: idle, idle; a: idle, idle")
			if s.tool.Running() != 0 || s.offer("mix").Live || s.failures.Load() != 0 {
				t.Errorf("got %d processes, %d failures and %+v, want none", s.tool.Running(), s.failures.Load(), s.offer("mix"))
			}
		})
	}
}

func TestE2EStalledChildIsKilled(t *testing.T) {
	t.Parallel()
	s := New(Config{FFmpeg: ffmpeg.New(systemFFmpeg, nil)})
	s.stallTimeout = 10 * time.Millisecond
	// Without input, ffmpeg neither responds nor exits.
	cmd := ffmpeg.Command{Outputs: 1, Args: append(audioInput(), "-f", "s16be", ffmpeg.OutputURL(0))}
	err := s.runChild(t.Context(), cmd,
		func(ctx context.Context, _ *ffmpeg.Conversion) error { <-ctx.Done(); return ctx.Err() },
		func(_ context.Context, c *ffmpeg.Conversion) error {
			_, err := c.Out[0].Read(make([]byte, 1))
			return err
		})
	if got := reasonOf(err); got != ReasonStalled || s.cfg.FFmpeg.Running() != 0 {
		t.Errorf("got %v and %d processes, want a stall and none", err, s.cfg.FFmpeg.Running())
	}
}

func TestE2EMixOutlivesItsProcesses(t *testing.T) {
	t.Parallel()
	red, blue, tone := videoClip(t, "H264", "color=red:s=160x90"), videoClip(t, "H264", "color=blue:s=160x90"), toneClip(t, "opus", 440)
	for name, path := range ffmpegs(t, 1) {
		t.Run(name, func(t *testing.T) {
			s := newStudio(t, path, smallMix(cluster.MixGrid), 0)
			var changed atomic.Bool
			s.publish("a", send(tone), &recordingtest.Sender{Clip: red, Edit: func(_ time.Duration, f *recordingtest.Frame) {
				if changed.Load() {
					f.Data = blue.Frames[0]
				}
			}})
			v := s.watch()
			v.gets("start", "RRRRRRRR RRRRRRRR RRRRRRRR RRRRRRRR [440]")

			s.pids.suspend(t, "mix decoder")
			changed.Store(true)
			v.gets("decoders stopped", "RRRRRRRR RRRRRRRR RRRRRRRR RRRRRRRR []")
			s.pids.signal("mix encoder", syscall.SIGKILL)
			s.pids.signal("mix decoder", syscall.SIGKILL) // as the watchdog would, after a time that is too long to wait for
			v.gets("all restarted", "BBBBBBBB BBBBBBBB BBBBBBBB BBBBBBBB [440]")
			if got := s.failures.Load(); got < 4 {
				t.Errorf("got %d failures, want one for each of 4 processes", got)
			}
		})
	}
}

func TestE2EMixStaysLiveWhileItsHeightChanges(t *testing.T) {
	t.Parallel()
	s := newStudio(t, systemFFmpeg, cluster.Mix{Name: "mix", Height: 200}, 0)
	s.publish("a", send(toneClip(t, "opus", 440)))
	s.reports("running; a: running, off")
	mix := s.offer("mix")
	for _, step := range []struct {
		full         bool
		height, want int
		state        string
	}{
		{true, 220, 200, "running no-capacity"},
		{true, 180, 180, "running"},
		{false, 200, 200, "running"},
	} {
		s.full.Store(step.full)
		s.set(cluster.Mix{Name: "mix", Height: step.height})
		s.reports(step.state + "; a: running, off")
		until(t, fmt.Sprint(step.want), func() string { return fmt.Sprint(mix.Tracks[1].Offer().Layer.Height) })
		if got := s.offer("mix").Session; got != mix.Session {
			t.Fatalf("at height %d: got session %q, want %q", step.height, got, mix.Session)
		}
	}
}

func TestE2EMixReportsRefusals(t *testing.T) {
	t.Parallel()
	red, large := videoClip(t, "H264", "color=red:s=160x90"), recordingtest.FakeVideo("VP8", recordingtest.Large)
	s := newStudio(t, systemFFmpeg, smallMix(cluster.MixGrid, "large", "a"), 160*90)
	put := func(settings sfu.Settings) {
		if err := s.rooms.Put(testRoom, settings); err != nil {
			t.Fatal(err)
		}
	}
	s.full.Store(true)
	s.publish("a", send(red))
	s.reports("unavailable no-capacity; large: idle, idle; a: idle, idle")

	// The SFU would let the mix replace this publisher.
	put(sfu.Settings{Replace: true})
	leave := s.publish("mix", send(red))
	s.full.Store(false)
	s.reports("unavailable name-taken; large: idle, idle; a: idle, idle")
	if got := s.offer("mix").Session; got != "a.mix" {
		t.Fatalf("the name belongs to %q, want the publisher", got)
	}

	put(sfu.Settings{MaxPublications: 1})
	leave()
	s.reports("unavailable room-full; large: idle, idle; a: idle, idle")

	put(sfu.Settings{})
	s.publish("large", send(large))
	s.reports("running; large: off, unavailable too-large; a: off, running")
	s.watch().gets("without the large source", "RRRRRRRR RRRRRRRR RRRRRRRR RRRRRRRR []")
	testwait.Eventually(t, "a publisher with the name of the mix is refused", func() bool {
		claim, err := s.rooms.Publish(testRoom, "mix", sfu.ClaimConfig{})
		if err == nil { // the encoders have been silent for seconds
			claim.Close()
		}
		return errors.Is(err, sfu.ErrPublicationBusy)
	})

	put(sfu.Settings{Replace: true})
	s.publish("mix", send(red))
	s.reports("unavailable name-taken; large: idle, idle; a: idle, idle")
}
