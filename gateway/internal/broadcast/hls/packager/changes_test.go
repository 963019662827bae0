package packager

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// checkOpen fails if the generation has ended.
func (s *studio) checkOpen() {
	s.t.Helper()
	for name, h := range s.histories {
		if h.playlist.Endlist || s.packager.Ended() {
			s.t.Fatalf("at %v, %s has ended:\n%s", time.Since(s.epoch), name, h.text)
		}
	}
}

// checkShows fails unless a rendition ends with a frame that has a tag, or is black for "".
func (s *studio) checkShows(name, tag string) {
	s.t.Helper()
	h := s.of(name)
	samples, got := h.parts[len(h.parts)-1].samples, "a gap"
	if len(samples) > 0 {
		data := samples[len(samples)-1].data
		got = "a repeated picture"
		if isBlack(data) {
			got = ""
		} else if m := tagPattern.FindSubmatch(data); m != nil {
			got = string(m[1])
		}
	}
	if got != tag {
		s.t.Fatalf("at %v, %s shows %q, want %q", time.Since(s.epoch), name, got, tag)
	}
}

func (s *studio) announceBoth() *publisher {
	return s.announce("main", sfu.ClaimConfig{Video: true, AudioCodec: webrtc.MimeTypeOpus, VideoCodec: webrtc.MimeTypeH264})
}

func TestFirstVariantFollowsTheSourceSize(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		c := s.announceBoth().camera(true, 160, s.transcoder())
		time.Sleep(100 * time.Millisecond)
		s.start()
		for _, step := range []struct {
			width int
			want  string
		}{
			{320, "t80 320x160 avc1.42e01f,opus; t80_2 160x80 avc1.42e01f,opus"},
			{640, "t80 640x320 avc1.42e01f,opus; t80_2 160x80 avc1.42e01f,opus"},
			{160, "t80 160x80 avc1.42e01f,opus"},
			{480, "t80 480x240 avc1.42e01f,opus; t80_2 160x80 avc1.42e01f,opus"},
		} {
			c.width.Store(int64(step.width))
			s.run(9 * time.Second)
			s.checkShows("t80", fmt.Sprint("t", step.width/2))
			checkVariants(t, s.multivariant(), step.want)
		}
		if len(s.histories) != 3 {
			t.Errorf("got %d renditions, want none for the rungs that were replaced", len(s.histories))
		}
	})
}

func TestStreamOutlastsItsRungs(t *testing.T) {
	for _, cause := range []transcode.Reason{transcode.NotNeeded, transcode.TooLarge, transcode.NoCapacity, transcode.Failed} {
		t.Run(string(cause), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				p, service := s.announceBoth(), s.transcoder()
				c := p.camera(true, 160, service)
				p.audio("a")
				time.Sleep(100 * time.Millisecond)
				s.start()
				if cause == transcode.NotNeeded {
					c.width.Store(tiny)
				} else {
					service.fail(cause)
				}
				s.run(maxStartup + 5*time.Second)
				s.checkOpen()
				s.checkShows("t80", "")
				c.width.Store(160)
				service.fail("")
				s.run(3 * time.Second)
				s.checkShows("t80", "t80")
				s.checkComplete(s.of("audio").tagged("a"), 1000)
			})
		})
	}
}

// vp9 sends keyframes with the tag "vp9", and returns their track.
func (p *publisher) vp9() *sfu.Track {
	black, _ := playout.NewBlack(frames.Track{Codec: frames.VP9}).Picture(0)
	track := p.play(&recordingtest.Sender{Clip: &recordingtest.Clip{
		Codec:  webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP9, ClockRate: cmaf.VideoRate},
		Frames: slices.Repeat([][]byte{append(bytes.Clone(black), "#vp9:0#"...)}, 25),
	}, Edit: func(_ time.Duration, f *recordingtest.Frame) {
		f.Offset = 1<<32 - 1 - 9*cmaf.VideoRate/2 // the timestamps of a stream, which its rungs have
	}})
	time.Sleep(100 * time.Millisecond)
	return track
}

func TestStartWithATinyPicture(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		c := s.announceBoth().camera(true, tiny, s.transcoder())
		time.Sleep(100 * time.Millisecond)
		s.start()
		if time.Since(s.epoch) > 2*trackWait {
			t.Errorf("waited %v for rungs that cannot come", time.Since(s.epoch))
		}
		s.checkShows("source", "")
		c.width.Store(320)
		s.run(3 * time.Second)
		s.checkShows("source", "t160")
	})
}

func TestLateTracks(t *testing.T) {
	t.Run("announced audio", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			p := s.announceBoth()
			p.camera(false, 160, nil)
			time.Sleep(100 * time.Millisecond)
			checkVariants(t, s.start(), "source 160x80 avc1.42e01f,opus")
			s.run(12 * time.Second)
			p.audio("a")
			s.run(3 * time.Second)
			s.checkOpen()
			s.checkComplete(s.of("audio").tagged("a"), 120)
			s.checkTimes(s.of("audio").tagged("a"), 50, playout.MaxAudioDrift+audioTolerance)
		})
	})
	for tag, vp8 := range map[string]bool{"v": false, "t160": true} {
		t.Run(fmt.Sprint("announced video, VP8 ", vp8), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				p, service := s.announceBoth(), s.transcoder()
				p.audio("a")
				time.Sleep(100 * time.Millisecond)
				checkVariants(t, s.start(), "source 320x180 avc1.42c01f,opus")
				s.run(9 * time.Second)
				s.checkShows("source", "")
				p.camera(vp8, 320, service)
				s.run(3 * time.Second)
				s.checkOpen()
				s.checkShows("source", tag)
			})
		})
	}
	t.Run("audio of the next publisher", func(t *testing.T) {
		inStudio(t, func(t *testing.T, s *studio) {
			p := s.publish("main", true)
			p.camera(false, 160, nil)
			time.Sleep(100 * time.Millisecond)
			checkVariants(t, s.start(), "source 160x80 avc1.42e01f")
			p.stop()
			s.onAir(&stream{tag: "w", gop: 25})
			s.run(5 * time.Second)
			s.checkOpen()
			checkVariants(t, s.multivariant(), "source 160x80 avc1.42e01f,opus")
			s.checkComplete(s.of("audio").tagged("a"), 150)
			s.checkTimes(s.of("audio").tagged("a"), 50, playout.MaxAudioDrift+audioTolerance)
			if h := s.of("source"); h.dependentSegments() != 0 {
				t.Errorf("the audio has cut the video between keyframes:\n%s", h.text)
			}
		})
	})
}

func TestLateG711IsLeftOutWithoutFFmpeg(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.announce("main", sfu.ClaimConfig{Video: true, AudioCodec: webrtc.MimeTypePCMU}).camera(false, 160, nil)
		time.Sleep(100 * time.Millisecond)
		checkVariants(t, s.start(), "source 160x80 avc1.42e01f")
	})
}

func TestLateVideoIsListedInItsCodec(t *testing.T) {
	for _, c := range []struct {
		codec      string
		transcodes bool
		want       string
	}{{"VP9", false, "vp09"}, {"AV1", false, "av01"}, {"H265", false, "hvc1"}, {"VP9", true, "avc1"}, {"VP8", true, "avc1"}} {
		t.Run(c.codec+" as "+c.want, func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				p := s.announce("main", sfu.ClaimConfig{Video: true, VideoCodec: "video/" + c.codec})
				p.audio("a")
				s.cfg.CanTranscode = func(string) bool { return c.transcodes }
				time.Sleep(100 * time.Millisecond)
				if got := variants(s.start()); !strings.HasPrefix(got, "source 320x180 "+c.want) {
					t.Fatalf("got the variants %q, want %s", got, c.want)
				}
				if c.want == "vp09" {
					s.run(9 * time.Second)
					p.vp9()
					s.run(3 * time.Second)
					s.checkShows("source", "vp9")
				}
			})
		})
	}
}

func TestChangeToAnotherCodecOfHLS(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		p, _ := s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		p.stop()
		black, _ := playout.NewBlack(frames.Track{Codec: frames.VP9}).Picture(0)
		p = s.publish("main", true)
		p.play(&recordingtest.Sender{Clip: &recordingtest.Clip{
			Codec:  webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP9, ClockRate: cmaf.VideoRate},
			Frames: [][]byte{append(bytes.Clone(black), "#vp9:0#"...)},
		}})
		s.run(5 * time.Second)
		s.checkOpen()
		s.checkShows("source", "vp9")
		if got := variants(s.multivariant()); !strings.HasPrefix(got, "source 320x180 vp09") || strings.Contains(got, ";") {
			t.Errorf("got the variants %q, want one of VP9", got)
		}
		s.mute(sfu.Muted{Video: true})
		s.run(2 * time.Second)
		if samples := s.of("source").samples(); !bytes.Equal(samples[len(samples)-1].data, black) {
			t.Error("a mute changes the codec")
		}
		s.mute(sfu.Muted{})
		p.stop()
		s.onAir(&stream{tag: "w", gop: 25})
		s.run(3 * time.Second)
		s.checkShows("source", "w")
	})
}

func TestCodecThatCannotBeTranscodedEndsGeneration(t *testing.T) {
	for _, cause := range []transcode.Reason{transcode.FFmpegMissing, transcode.NoEncoder, transcode.NoDecoder} {
		t.Run(string(cause), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				p, service := s.announceBoth(), s.transcoder()
				service.fail(cause)
				p.camera(false, 320, service)
				time.Sleep(100 * time.Millisecond)
				s.start()
				p.stop()
				s.announceBoth().camera(true, 320, service)
				s.run(maxMismatch + time.Second)
				if !s.of("source").playlist.Endlist {
					t.Errorf("want the end:\n%s", s.of("source").text)
				}
			})
		})
	}
}

// Two publications of which neither is "main" leave the room without a program.
func TestSecondPublisherDoesNotEndGeneration(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.publish("ann", true).send(&stream{tag: "v", gop: 25})
		time.Sleep(100 * time.Millisecond)
		s.start()
		guest := s.publish("bob", false)
		guest.audio("b")
		s.run(reconnectWindow + 2*time.Second)
		s.checkOpen()
		guest.stop()
		s.run(3 * time.Second)
		s.checkShows("source", "v")
	})
}
