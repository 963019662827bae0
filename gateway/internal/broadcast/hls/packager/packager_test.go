package packager

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bluenviron/gohlslib/v2/pkg/playlist"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// variants describes a multivariant playlist as "name resolution codecs" per variant.
func variants(p *playlist.Multivariant) string {
	var all []string
	for _, v := range p.Variants {
		all = append(all, renditionOf(v)+" "+v.Resolution+" "+strings.Join(v.Codecs, ","))
	}
	return strings.Join(all, "; ")
}

func renditionOf(v *playlist.MultivariantVariant) string {
	_, file, _ := strings.Cut(v.URI, "/")
	return strings.TrimSuffix(file, playlistSuffix)
}

func checkVariants(t *testing.T, p *playlist.Multivariant, want string) {
	t.Helper()
	if got := variants(p); got != want {
		t.Fatalf("got the variants %q, want %q", got, want)
	}
}

// onAir publishes audio and video as "main", and lets some time pass.
func (s *studio) onAir(v *stream) (p *publisher, audio *stream) {
	p = s.publish("main", true)
	audio = p.audio("a")
	p.send(v)
	time.Sleep(500 * time.Millisecond)
	return p, audio
}

func TestSteadyStreamAcrossTimestampWrap(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 50})
		index := s.start()
		if waited := time.Since(s.epoch); waited > 2500*time.Millisecond {
			t.Errorf("playable after %v, want little more than one GOP", waited)
		}
		checkVariants(t, index, "source 160x80 avc1.42e01f,opus")
		s.run(20 * time.Second)
		video, audio := s.of("source"), s.of("audio")
		s.checkComplete(video.tagged("v"), 500)
		s.checkComplete(audio.tagged("a"), 1000)
		s.checkTimes(video.tagged("v"), 25, time.Millisecond)
		s.checkTimes(audio.tagged("a"), 50, playout.MaxAudioDrift+audioTolerance)
		if video.playlist.TargetDuration != 3 || video.dependentSegments()+video.discontinuities() != 0 {
			t.Errorf("want target duration 3, and every segment to start at a keyframe:\n%s", video.text)
		}
		v := s.multivariant().Variants[0]
		if text, _ := s.packager.Multivariant(t.Context()); !bytes.Contains(text, []byte(",CLOSED-CAPTIONS=NONE,")) {
			t.Errorf("players would probe for captions:\n%s", text)
		}
		peak := 0
		for i, segment := range video.segments {
			peak = max(peak, int(float64(8*len(segment.data))/segment.duration.Seconds()+float64(8*len(audio.segments[i].data))/audio.segments[i].duration.Seconds()))
		}
		if v.Bandwidth < peak || v.Bandwidth > peak*5/4 || *v.AverageBandwidth > peak || *v.FrameRate != 25 {
			t.Errorf("got bandwidth %d, average %d and %v fps, want a peak of %d and 25 fps", v.Bandwidth, *v.AverageBandwidth, *v.FrameRate, peak)
		}
	})
}

func TestRoomKinds(t *testing.T) {
	t.Run("audio only", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			p := s.publish("main", false)
			p.audio("a")
			time.Sleep(time.Second)
			checkVariants(t, s.start(), "audio  opus")
			s.run(5 * time.Second)
			s.checkComplete(s.of("audio").tagged("a"), 300)

			p.send(&stream{tag: "v", gop: 25})
			s.run(5 * time.Second)
			s.checkOpen()
			s.checkComplete(s.of("audio").tagged("a"), 550)
			checkVariants(t, s.multivariant(), "source 160x80 avc1.42e01f,opus")
		})
	})
	t.Run("video only", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			s.publish("main", true).send(&stream{tag: "v", gop: 25})
			time.Sleep(time.Second)
			index := s.start()
			checkVariants(t, index, "source 160x80 avc1.42e01f")
			s.run(5 * time.Second)
			s.checkComplete(s.of("source").tagged("v"), 150)
			if len(index.Renditions) != 0 {
				t.Error("got an audio rendition")
			}
		})
	})
	t.Run("not live", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			for _, room := range []string{testRoom, "unknown"} {
				if _, err := Start(Config{Room: room, Rooms: s.rooms}); !errors.Is(err, ErrNotLive) || s.rooms.Len() != 1 {
					t.Errorf("%s: got %v and %d rooms, want ErrNotLive and 1", room, err, s.rooms.Len())
				}
			}
		})
	})
	t.Run("VP8", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			s.onAir(&stream{codec: vp8Codec, gop: 25})
			s.launch()
			_, err := s.packager.Multivariant(t.Context())
			if !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), `VP8; publish H264, or set the room's "transcode"`) || !s.packager.Ended() {
				t.Errorf("got %v, want ErrUnsupported with advice", err)
			}
		})
	})
}

func TestKeyframeIntervals(t *testing.T) {
	t.Run("on request", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			s.onAir(&stream{tag: "v"})
			time.Sleep(8 * time.Second) // the cached keyframe grows old
			began := time.Now()
			s.start()
			waited := time.Since(began)
			s.run(10 * time.Second)
			if h := s.of("source"); h.playlist.TargetDuration != 3 || h.dependentSegments() != 0 || waited > 3*time.Second {
				t.Errorf("after %v, want target duration 3 and segments that start at keyframes:\n%s", waited, h.text)
			}
		})
	})
	t.Run("250 frames", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			s.onAir(&stream{tag: "v", gop: 250})
			time.Sleep(4 * time.Second)
			s.start()
			s.run(21 * time.Second)
			h := s.of("source")
			s.checkComplete(h.tagged("v"), 750)
			if s.packager.TargetDuration() != 11*time.Second || h.dependentSegments() != 0 {
				t.Errorf("want target duration 11 and segments that start at keyframes:\n%s", h.text)
			}
		})
	})
	t.Run("growing", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			s.onAir(&stream{frames: func(n int) ([]byte, int) {
				return (&stream{tag: "v", gop: 250}).frame(n, n == 30 || n == 70)
			}})
			s.start()
			s.run(12 * time.Second)
			h := s.of("source")
			s.checkComplete(h.tagged("v"), 325)
			if h.playlist.TargetDuration != 3 || h.dependentSegments() < 2 {
				t.Errorf("want target duration 3 and cuts between keyframes:\n%s", h.text)
			}
		})
	})
}

func TestBFrames(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 31, reorders: true})
		s.start()
		s.run(8 * time.Second)
		h := s.of("source")
		samples := h.tagged("v")
		s.checkTimes(samples[4:], 25, 81*time.Millisecond) // without sender reports, the clock is that of the P-frames
		slices.SortFunc(samples, func(a, b tagged) int { return int(a.pts - b.pts) })
		s.checkComplete(samples[:len(samples)-3], 200)
		if h.dependentSegments() != 0 {
			t.Errorf("a segment does not start at a keyframe:\n%s", h.text)
		}
	})
}

func TestMute(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v"})
		s.start()
		from := time.Since(s.epoch)
		s.mute(sfu.Muted{Audio: true, Video: true})
		s.run(6 * time.Second)
		to := time.Since(s.epoch)
		s.mute(sfu.Muted{})
		s.run(4 * time.Second)
		for _, kind := range []struct {
			rendition, tag string
			interval       time.Duration
		}{{"source", "v", 40 * time.Millisecond}, {"audio", "a", 20 * time.Millisecond}} {
			h, after := s.of(kind.rendition), 0
			for _, f := range h.tagged(kind.tag) {
				if at := time.Duration(f.n) * kind.interval; at > from && at < to {
					t.Fatalf("%s has frame %d, which was sent during the mute", kind.rendition, f.n)
				} else if at > to {
					after++
				}
			}
			if time.Duration(after)*kind.interval < 3*time.Second || h.gaps() != 0 || h.discontinuities() != 2 {
				t.Errorf("got %d frames after the mute, want 3 s, no gaps and 2 discontinuities:\n%s", after, h.text)
			}
		}
		if n := len(slices.DeleteFunc(s.of("source").samples(), func(f seenSample) bool { return !isBlack(f.data) })); n < 75 {
			t.Errorf("got %d black frames, want those of 5 s", n)
		}
		checkVariants(t, s.multivariant(), "source 160x80 avc1.42e01f,opus")
	})
}

func TestStartWhileMuted(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 25})
		s.mute(sfu.Muted{Video: true})
		checkVariants(t, s.start(), "source 160x80 avc1.42c01f,opus")
		s.mute(sfu.Muted{})
		s.run(4 * time.Second)
		s.checkComplete(s.of("source").tagged("v"), 50)
	})
}

func TestStaticVideoAndDTX(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		video := &stream{tag: "v", gop: 50}
		_, audio := s.onAir(video)
		s.maxLag += playout.AudioGrace
		s.start()
		s.run(time.Second)
		for _, pause := range []time.Duration{750 * time.Millisecond, 8 * time.Second} {
			video.paused.Store(true)
			audio.paused.Store(true)
			s.run(pause)
			video.paused.Store(false)
			audio.paused.Store(false)
			s.run(2500 * time.Millisecond)
		}
		h := s.of("source")
		if h.gaps() != 0 || h.discontinuities() != 0 {
			t.Errorf("want no gaps and no discontinuities:\n%s", h.text)
		}
		// A player that joins during the long pause needs a keyframe.
		var lastKey time.Duration
		for _, f := range h.samples() {
			if lastKey != 0 && f.dts-lastKey > replayAfter+2*minTarget {
				t.Fatalf("no keyframe from %v to %v", lastKey, f.dts)
			} else if f.key {
				lastKey = f.dts
			}
		}
		s.checkTimes(s.of("audio").tagged("a"), 50, playout.MaxAudioDrift+audioTolerance)
		samples := h.tagged("v")
		s.checkTimes(samples[len(samples)-25:], 25, 40*time.Millisecond)
	})
}

func TestPublisherReturnsThenLeaves(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		p, _ := s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		p.stop()
		s.run(time.Second)
		p, _ = s.onAir(&stream{tag: "w", gop: 25, width: 320})
		s.run(4 * time.Second)
		s.checkComplete(s.of("source").tagged("w"), 90)
		if v, a := s.of("source").discontinuities(), s.of("audio").discontinuities(); v != 1 || a != 1 {
			t.Errorf("got %d and %d discontinuities, want 1 in each rendition", v, a)
		}
		checkVariants(t, s.multivariant(), "source 320x160 avc1.42e01f,opus")
		p.stop()
		s.run(reconnectWindow - time.Second)
		if s.packager.Ended() {
			t.Fatal("ended early")
		}
		s.run(2 * time.Second)
		if !s.packager.Ended() || !s.of("source").playlist.Endlist || !s.of("audio").playlist.Endlist {
			t.Errorf("want the end:\n%s", s.of("source").text)
		}
		if s.packager.Handover() != nil {
			t.Error("an ended stream was handed over")
		}
	})
}

func TestRoomEnds(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		if err := s.rooms.Delete(testRoom); err != nil {
			t.Fatal(err)
		}
		s.run(500 * time.Millisecond)
		if !s.of("source").playlist.Endlist {
			t.Errorf("want the end:\n%s", s.of("source").text)
		}
	})
}

func TestProgramChange(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 25})
		guest := s.publish("guest", true)
		guest.audio("b")
		guest.send(&stream{tag: "w", gop: 125})
		s.start()
		update := func(settings sfu.Settings) {
			if _, err := s.rooms.Update(testRoom, settings); err != nil {
				t.Fatal(err)
			}
			s.run(8 * time.Second)
		}
		update(sfu.Settings{Program: "guest", ProgramAudio: "main"})
		video, audio := s.of("source"), s.of("audio")
		old, next := video.tagged("v"), video.tagged("w")
		s.checkComplete(slices.Concat(old, next), 150) // the old program runs until the new one has a keyframe
		if len(next) == 0 || len(audio.tagged("b")) != 0 || video.discontinuities() != 1 {
			t.Fatalf("got %d new frames, want some, the old audio and 1 discontinuity:\n%s", len(next), video.text)
		}
		update(sfu.Settings{Program: "guest"})
		s.checkComplete(audio.tagged("b"), 200)
	})
}

func TestSimulcast(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		p, _ := s.onAir(&stream{tag: "l", rid: "l", gop: 50})
		checkVariants(t, s.start(), "source 160x80 avc1.42e01f,opus")
		high := p.send(&stream{tag: "h", rid: "h", gop: 50, width: 640})
		s.run(12 * time.Second) // the first players know only "source"
		checkVariants(t, s.multivariant(), "source 640x320 avc1.42e01f,opus; source_2 160x80 avc1.42e01f,opus")
		if h := s.of("source_2"); h.dependentSegments()+h.discontinuities() != 0 {
			t.Errorf("want segments that start at keyframes:\n%s", h.text)
		}

		high.paused.Store(true) // its players get the other layer, and new ones are told of that once
		s.run(8 * time.Second)
		checkVariants(t, s.multivariant(), "source 160x80 avc1.42e01f,opus")
		high.paused.Store(false)
		s.run(8 * time.Second)
		checkVariants(t, s.multivariant(), "source 640x320 avc1.42e01f,opus; source_2 160x80 avc1.42e01f,opus")
		s.checkComplete(s.of("source_2").tagged("l"), 500)
	})
}

func TestHandover(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 50})
		s.start()
		s.run(3 * time.Second)
		old := s.packager
		var wire bytes.Buffer
		if err := old.Handover().Encode(&wire); err != nil {
			t.Fatal(err)
		}
		s.observe()
		if _, err := old.Object(t.Context(), s.of("source").hint); !errors.Is(err, ErrClosed) {
			t.Errorf("the old node's hinted part: got %v, want ErrClosed", err)
		}
		if _, err := DecodeHandover(bytes.NewReader(wire.Bytes()[:wire.Len()/2])); err == nil {
			t.Error("half a handover was accepted")
		}
		var err error
		s.cfg.Resume, err = DecodeHandover(&wire)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
		s.of("audio").end = 0 // audio frames overhang the discontinuity
		checkVariants(t, s.start(), "source 160x80 avc1.42e01f,opus")
		for name := range s.sums {
			s.get(name)
		}
		s.run(5 * time.Second)
		h := s.of("source")
		if s.packager.Generation() != old.Generation() || h.discontinuities() != 1 || h.dependentSegments() != 0 {
			t.Errorf("want the same generation, with 1 discontinuity at a keyframe:\n%s", h.text)
		}
		samples := h.tagged("v")
		s.checkTimes(samples[len(samples)-75:], 25, time.Millisecond)
	})
}

func TestHandoverLateInALongGOP(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		v := &stream{tag: "v", gop: 250}
		s.onAir(v)
		s.start()
		s.run(17*time.Second - time.Since(s.epoch))
		s.cfg.Resume = s.packager.Handover()
		s.observe()
		before, moved := len(s.of("source").samples()), int(v.last.Load())
		s.of("audio").end = 0 // audio frames overhang the discontinuity
		s.start()
		s.run(2 * time.Second)
		h := s.of("source")
		if fillers := len(h.samples()) - len(h.tagged("v")); fillers > 0 {
			t.Fatalf("got %d pictures that are not the publisher's, want none", fillers)
		}
		samples := h.tagged("v")[before:]
		s.checkComplete(samples, 200)
		s.checkTimes(samples[moved-250:], 25, time.Millisecond)
	})
}

func TestHoldBackGrowsAtLowFrameRates(t *testing.T) {
	for fps, want := range map[int]string{30: "1.500", 15: "1.500", 10: "2.000", 5: "3.000"} {
		t.Run(fmt.Sprint(fps), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				s.publish("main", true).send(&stream{tag: "v", fps: fps, gop: 2 * fps})
				time.Sleep(time.Second)
				s.start()
				text, err := s.packager.Playlist(t.Context(), "source.m3u8", -1, -1)
				if err != nil || !strings.Contains(string(text), "PART-HOLD-BACK="+want) {
					t.Errorf("%d fps: got %v and %.150s, want a hold-back of %s", fps, err, text, want)
				}
			})
		})
	}
}

// TargetDuration returns the target duration, which is final once a playlist exists.
func (p *Packager) TargetDuration() time.Duration {
	p.window.mu.RLock()
	defer p.window.mu.RUnlock()
	return p.window.target
}
