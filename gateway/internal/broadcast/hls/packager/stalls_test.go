package packager

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const audioInterval = 20 * time.Millisecond // of publisher.audio

func TestStallsLoseNothing(t *testing.T) {
	for _, length := range []time.Duration{300 * time.Millisecond, 500 * time.Millisecond, time.Second} {
		for _, video := range []bool{false, true} {
			t.Run(fmt.Sprint(length, " video ", video), func(t *testing.T) {
				inStudio(t, func(t *testing.T, s *studio) {
					for at := 3 * time.Second; at < 12*time.Second; at += 2130 * time.Millisecond {
						s.stalls = append(s.stalls, [2]time.Duration{at, at + length})
					}
					s.maxLag += length
					p := s.publish("main", video)
					p.audio("a")
					if video {
						p.send(&stream{tag: "v", gop: 25})
					}
					time.Sleep(100 * time.Millisecond)
					s.start()
					s.run(12 * time.Second)
					if late := s.cfg.Silence.Late(); late != 0 {
						t.Errorf("got %v of late audio, want none", late)
					}
					s.checkComplete(s.of("audio").tagged("a"), 600)
					s.checkTimes(s.of("audio").tagged("a"), 50, playout.MaxAudioDrift+audioTolerance)
					if video {
						s.checkComplete(s.of("source").tagged("v"), 300)
						s.checkTimes(s.of("source").tagged("v"), 25, time.Millisecond)
					}
				})
			})
		}
	}
}

func TestReplacedAudioIsCountedAndLogged(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		var log strings.Builder
		s.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		s.maxLag += playout.AudioGrace
		for _, at := range []time.Duration{12 * time.Second, 16 * time.Second, 20 * time.Second} {
			s.stalls = append(s.stalls, [2]time.Duration{at, at + 2*time.Second})
		}
		_, audio := s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		audio.paused.Store(true)
		s.run(3 * time.Second)
		audio.paused.Store(false)
		s.mute(sfu.Muted{Audio: true})
		s.run(3 * time.Second)
		s.mute(sfu.Muted{})
		s.run(time.Second)
		if s.cfg.Silence.Late() != 0 {
			t.Errorf("got %v of late audio after a pause and a mute, want none", s.cfg.Silence.Late())
		}
		from := int(time.Since(s.epoch) / audioInterval)
		s.run(15 * time.Second)
		samples := slices.DeleteFunc(s.of("audio").tagged("a"), func(f tagged) bool { return f.n < from })
		missing := time.Duration(samples[len(samples)-1].n-from+1-len(samples)) * audioInterval
		if late := s.cfg.Silence.Late(); late != missing || late < 2*time.Second || s.cfg.Silence.Encoder() != 0 {
			t.Errorf("got %v of late audio and %v for the encoder, want the missing %v and none", late, s.cfg.Silence.Encoder(), missing)
		}
		s.packager.Close()
		if got := strings.Count(log.String(), `replaced by silence" room=show late=`); got != 2 {
			t.Errorf("got %d lines, want one for the first stall and one for the others:\n%s", got, &log)
		}
	})
}

func TestFailedEncoderIsCounted(t *testing.T) {
	t.Parallel()
	b := newBench(t, minTarget, frames.AAC, frames.H264)
	encoded := playout.AudioFrame{At: b.now, Duration: playout.DefaultAAC().FrameDuration(), Data: []byte{1}}
	for _, phase := range []struct {
		works bool
		want  time.Duration
	}{{true, 0}, {false, 3 * time.Second}, {true, 3 * time.Second}} {
		for range 3 * 25 {
			for ; encoded.At < b.now; encoded.At += encoded.Duration {
				if phase.works {
					b.audio.push(encoded, b.now)
				}
			}
			b.feed(40*time.Millisecond, 10, 25)
		}
		if b.replaced > phase.want+playout.DefaultAAC().FrameDuration() || b.replaced < phase.want-2*partTarget || b.now-b.at > 2*partTarget {
			t.Errorf("got %v of silence and a delay of %v, want about %v and a part", b.replaced, b.now-b.at, phase.want)
		}
	}
}

// On a busy node the encoder starts late, and then gets the CPU only now and then.
func TestUnsteadyEncoderIsAwaited(t *testing.T) {
	t.Parallel()
	b := newBench(t, minTarget, frames.AAC, frames.H264)
	encoded := playout.AudioFrame{At: b.now, Duration: playout.DefaultAAC().FrameDuration(), Data: []byte{1}}
	b.feed(2*time.Second, 10, 25)
	atStart := b.replaced
	for range 10 {
		for ; encoded.At < b.now-partTarget; encoded.At += encoded.Duration {
			b.audio.push(encoded, b.now)
		}
		b.feed(time.Second, 10, 25)
	}
	if atStart < time.Second || b.replaced != atStart {
		t.Errorf("got %v of silence at the start and %v later, want some and none", atStart, b.replaced-atStart)
	}
}

// randomShow is a series of publishers.
type randomShow struct {
	*studio
	r       *rand.Rand
	service *service // nil if the room does not transcode
	audio   []sentAudio
	top     string // the first variant that the first viewer was told of
}

// sentAudio is a range of packets that a session sent while the stream was playing.
type sentAudio struct {
	tag         string
	first, last int
}

func (s *randomShow) upTo(d time.Duration) time.Duration {
	return time.Duration(s.r.Int64N(int64(d))).Truncate(time.Millisecond)
}

// awaitFlow runs until no stall is near. A track's first packet defines its clock, so it cannot be late.
func (s *randomShow) awaitFlow() {
	for {
		now, flows := time.Since(s.epoch), true
		for _, stall := range s.stalls {
			flows = flows && (now >= stall[1]+audioInterval || now+2*tickInterval < stall[0])
		}
		if flows {
			return
		}
		time.Sleep(audioInterval)
	}
}

func (s *randomShow) session(tag string) {
	s.awaitFlow()
	p := s.announceBoth()
	widths := []int{160, 320, 480, 640, tiny}
	var video *camera
	var audio *stream
	var audible time.Duration // from when the packager must have the audio
	tracks := []func(){
		func() {
			video = p.camera(s.service != nil && s.r.IntN(3) > 0, widths[s.r.IntN(len(widths))], s.service)
		},
		func() { audio, audible = p.audio(tag), time.Since(s.epoch)+2*tickInterval },
	}
	first, late := s.r.IntN(2), s.r.IntN(2) == 0
	tracks[first]()
	if !late {
		tracks[1-first]()
	}
	if s.packager == nil {
		time.Sleep(100 * time.Millisecond)
		s.top = renditionOf(s.start().Variants[0])
		audible = time.Since(s.epoch)
	}
	if late {
		s.run(s.upTo(6 * time.Second))
		s.awaitFlow()
		tracks[1-first]()
	}
	for range 3 {
		s.run(s.upTo(4 * time.Second))
		video.width.Store(int64(widths[s.r.IntN(len(widths))]))
		video.source.SetRotation(90 * s.r.IntN(2))
	}
	s.run(s.upTo(2 * time.Second))
	s.checkOpen()
	s.checkTop(video)
	audio.paused.Store(true)
	s.run(tickInterval)
	p.stop()
	s.audio = append(s.audio, sentAudio{tag, int(audible/audioInterval) + 1, int(audio.last.Load())})
}

// checkTop requires that the first viewer gets the source's size once that is steady.
func (s *randomShow) checkTop(video *camera) {
	s.t.Helper()
	video.width.CompareAndSwap(tiny, 320)
	width := int(video.width.Load())
	for limit := time.Now().Add(20 * time.Second); ; s.run(time.Second) {
		s.window.mu.RLock()
		got := 0
		for _, r := range s.window.renditions {
			if r.Name == s.top && !r.last().Filled {
				got = r.Width
			}
		}
		s.window.mu.RUnlock()
		if got == width {
			return
		}
		if time.Now().After(limit) {
			s.t.Fatalf("%s is %d wide, want %d", s.top, got, width)
		}
	}
}

// checkAudio requires every packet that was at most a second late, at its time.
func (s *randomShow) checkAudio() {
	s.t.Helper()
	for _, sent := range s.audio {
		samples, got := s.of("audio").tagged(sent.tag), map[int]bool{}
		for _, f := range samples {
			got[f.n] = true
		}
		for n := sent.first; n <= sent.last; n++ {
			at := time.Duration(n) * audioInterval
			if late := s.arrival(at) - at; late <= time.Second && !got[n] {
				s.t.Fatalf("%s: the packet of %v is missing, which was %v late", sent.tag, at, late)
			}
		}
		s.checkTimes(samples, 50, playout.MaxAudioDrift+audioTolerance+audioInterval)
	}
}
