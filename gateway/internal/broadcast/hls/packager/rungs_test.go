package packager

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// transcoder adds generated rungs for holds, as transcode.Service adds encoded ones.
type transcoder struct {
	startup time.Duration // from a hold to its rungs

	mu    sync.Mutex // guards the fields below
	holds int
	want  transcode.Want
	rungs map[string]*stream
}

func (s *studio) transcode(p *publisher, source *stream) *transcoder {
	c := &transcoder{startup: 700 * time.Millisecond, rungs: map[string]*stream{}}
	add := func(rid string, width int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.rungs[rid] != nil {
			return
		}
		rung := &stream{rid: rid, from: source, delay: 30 * time.Millisecond}
		rung.frames = func(n int) ([]byte, int) {
			c.mu.Lock()
			defer c.mu.Unlock()
			return (&stream{tag: rid, width: width, gop: source.gop}).frame(n, c.want.Keyframes && n%50 == 0)
		}
		c.rungs[rid] = p.send(rung)
	}
	s.cfg.Status = func(string) transcode.Status { return transcode.Status{State: transcode.Starting} }
	s.cfg.Hold = func(_ string, w transcode.Want) func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.holds, c.want = c.holds+1, w
		p.wg.Go(func() {
			time.Sleep(c.startup)
			add("t80", 160)
			if w.Repair {
				add("t160", 320)
			}
		})
		return func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.holds--
		}
	}
	return c
}

func TestRungRestart(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		source := &stream{tag: "v", gop: 25, width: 320}
		p, _ := s.onAir(source)
		c := s.transcode(p, source)
		checkVariants(t, s.start(), "source 320x160 avc1.42e01f,opus; t80 160x80 avc1.42e01f,opus")
		c.mu.Lock()
		encoder := c.rungs["t80"]
		c.mu.Unlock()
		encoder.paused.Store(true)
		s.run(4 * time.Second)
		encoder.paused.Store(false)
		s.run(4 * time.Second)
		rung := s.of("t80")
		if gaps := rung.gaps(); gaps < 2*time.Second || gaps > 4*time.Second || rung.discontinuities() != 0 || rung.parts[len(rung.parts)-1].gap {
			t.Errorf("got %v of gaps, want about 3 s and then the rung:\n%s", gaps, rung.text)
		}
		s.checkComplete(s.of("source").tagged("v"), 225)
		s.checkTimes(s.of("source").tagged("v"), 25, time.Millisecond)
		s.packager.Close()
		if c.holds != 0 {
			t.Errorf("got %d holds after Close", c.holds)
		}
	})
}

func TestRungsReplaceSource(t *testing.T) {
	for name, source := range map[string]*stream{
		"VP8":      {codec: vp8Codec, gop: 25},
		"long GOP": {tag: "v", gop: 250, width: 320},
		// The rungs have square pixels, so one side of the largest is shorter than the source's.
		"wide pixels": {gop: 250, frames: func(n int) ([]byte, int) { return fakeH264OfSize(320, 224, n%250 == 0, "v"), n }},
		"tall pixels": {gop: 250, frames: func(n int) ([]byte, int) { return fakeH264OfSize(400, 160, n%250 == 0, "v"), n }},
	} {
		t.Run(name, func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				p, _ := s.onAir(source)
				c := s.transcode(p, source)
				checkVariants(t, s.start(), "t160 320x160 avc1.42e01f,opus; t80 160x80 avc1.42e01f,opus")
				s.run(10 * time.Second)
				h := s.of("t160")
				c.mu.Lock()
				defer c.mu.Unlock()
				if want := (transcode.Want{Repair: true, Keyframes: source.gop > 25}); c.want != want || c.holds != 1 {
					t.Errorf("got %d holds for %+v, want 1 for %+v", c.holds, c.want, want)
				}
				s.checkComplete(h.tagged("t160"), 250)
				if h.playlist.TargetDuration != 3 || h.dependentSegments() != 0 {
					t.Errorf("want target duration 3 and segments that start at keyframes:\n%s", h.text)
				}
			})
		})
	}
}

func TestSlowRepairRungIsAwaited(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		source := &stream{tag: "v", gop: 250, width: 320}
		p, _ := s.onAir(source)
		s.transcode(p, source).startup = rungWait + 2*time.Second
		checkVariants(t, s.start(), "t160 320x160 avc1.42e01f,opus; t80 160x80 avc1.42e01f,opus")
	})
}

func TestOldCachedKeyframeNeedsNoRepair(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		source := &stream{tag: "v", width: 320}
		p, _ := s.onAir(source)
		time.Sleep(5 * time.Second)
		c := s.transcode(p, source)
		s.cfg.Hold = func(_ string, w transcode.Want) func() { c.want = w; return func() {} } // the rungs never come
		checkVariants(t, s.start(), "source 320x160 avc1.42e01f,opus")
		s.packager.Close()
		if c.want != (transcode.Want{}) || s.packager.TargetDuration() != minTarget {
			t.Errorf("got %+v and target duration %v for a publisher that answers keyframe requests", c.want, s.packager.TargetDuration())
		}
	})
}

func TestVP8MutedAtStart(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		source := &stream{codec: vp8Codec, gop: 25}
		p, _ := s.onAir(source)
		s.mute(sfu.Muted{Video: true})
		s.transcode(p, source)
		checkVariants(t, s.start(), "source 320x180 avc1.42c01f,opus")
		s.mute(sfu.Muted{})
		s.run(6 * time.Second)
		s.checkComplete(s.of("source").tagged("t160"), 75)
	})
}

func TestSlowRungDoesNotDelaySource(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		source := &stream{tag: "v", gop: 25, width: 320}
		p, _ := s.onAir(source)
		s.start()
		p.send(&stream{tag: "t80", rid: "t80", from: source, gop: 25, delay: 1800 * time.Millisecond})
		s.run(10 * time.Second)
		s.checkTimes(s.of("source").tagged("v"), 25, time.Millisecond)
		if len(s.of("t80").tagged("t80")) < 100 {
			t.Errorf("the rung has too few frames:\n%s", s.of("t80").text)
		}
	})
}

func TestRepairRungTakesOverWhenGOPGrows(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		source := &stream{gop: 125, frames: func(n int) ([]byte, int) {
			return (&stream{tag: "v", gop: 125, width: 320}).frame(n, n < 150 && n%25 == 0)
		}}
		p, _ := s.onAir(source)
		s.transcode(p, source)
		s.start()
		s.run(18 * time.Second)
		s.checkComplete(s.of("source").tagged("t160"), 100)
	})
}

func TestTranscoderUnavailable(t *testing.T) {
	unavailable := func(s *studio) {
		s.cfg.Hold = func(string, transcode.Want) func() { return func() {} }
		s.cfg.Status = func(string) transcode.Status {
			return transcode.Status{State: transcode.Unavailable, Detail: "No node has capacity."}
		}
	}
	t.Run("H264", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			unavailable(s)
			s.onAir(&stream{gop: 25})
			checkVariants(t, s.start(), "source 160x80 avc1.42e01f,opus")
			if time.Since(s.epoch) > 3*time.Second {
				t.Errorf("waited %v for rungs that cannot come", time.Since(s.epoch))
			}
		})
	})
	t.Run("VP8", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			unavailable(s)
			s.onAir(&stream{codec: vp8Codec, gop: 25})
			s.launch()
			if _, err := s.packager.Multivariant(t.Context()); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "No node has capacity.") {
				t.Errorf("got %v, want ErrUnsupported with the reason", err)
			}
		})
	})
}

func TestCodecChangeEndsGeneration(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		p, _ := s.onAir(&stream{gop: 25})
		s.start()
		p.stop()
		s.onAir(&stream{codec: vp8Codec, gop: 25})
		s.run(maxMismatch + time.Second)
		if !s.of("source").playlist.Endlist {
			t.Errorf("want the end:\n%s", s.of("source").text)
		}
	})
}
