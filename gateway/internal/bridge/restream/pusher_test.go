package restream

import (
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func TestFollowsTheProgram(t *testing.T) {
	withSchemes(t, func(s *studio, scheme string) {
		s.set(sfu.Settings{Backup: "backup"})
		s.push(scheme, "")
		pass(time.Minute)
		video, sound := &stream{tag: "main"}, audio("main")
		s.publish("main", video, sound)
		pass(time.Second)
		s.publish("guest", &stream{tag: "guest", gop: 101, bFrames: scheme == "rtmp"}, audio("guest"))
		s.publish("backup", &stream{tag: "backup", gop: 50, large: true}, audio("backup"))
		pass(2 * time.Second)
		s.set(sfu.Settings{Backup: "backup", Program: "guest"})
		pass(5 * time.Second)
		s.set(sfu.Settings{Backup: "backup"})
		pass(3 * time.Second)
		if step := longestStep(s.track(true)); step > 6*frameTime {
			s.t.Errorf("a switch paused the video for %v", step)
		}
		video.paused.Store(true)
		sound.paused.Store(true)
		pass(5 * time.Second)
		pictures := s.wantTrack(true, "main guest main backup")
		if scheme == "rtmp" {
			s.wantReports("idle", "connecting", "live audio-codec")
			return
		}
		s.wantReports("idle", "connecting", "live")
		packets, isGuest := s.wantTrack(false, "main guest main backup"), func(f received) bool { return f.tag == "guest" }
		if off := packets[slices.IndexFunc(packets, isGuest)].PTS - pictures[slices.IndexFunc(pictures, isGuest)].PTS; off.Abs() > frameTime {
			s.t.Errorf("the audio switched %v after the video", off)
		}
	})
}

func TestFollowsTheLayersOfOnePublication(t *testing.T) {
	withSchemes(t, func(s *studio, scheme string) {
		high := &stream{tag: "high", rid: "h", large: true}
		s.publish("main", &stream{tag: "main"})
		s.publish("guest", &stream{tag: "low", rid: "l"}, high)
		pass(3 * time.Second)
		s.push(scheme, "guest")
		for _, paused := range []bool{false, true, false} {
			high.paused.Store(paused)
			pass(6 * time.Second)
		}
		s.wantTrack(true, "high low high")
	})
}

func TestMuteAndReturningPublisher(t *testing.T) {
	withSchemes(t, func(s *studio, scheme string) {
		stop := s.publish("main", &stream{tag: "a"}, audio("a"))
		s.push(scheme, "")
		pass(2 * time.Second)
		s.mute(true)
		pass(time.Minute)
		s.mute(false)
		pass(2 * time.Second)
		stop()
		pass(29 * time.Second)
		stop = s.publish("main", &stream{tag: "b", large: true}, audio("b"))
		pass(2 * time.Second)
		stop()
		left := time.Now()
		if err := <-s.result; err != nil || time.Since(left).Round(time.Second) != reconnectWindow || s.connections.Load() != 1 {
			s.t.Errorf("got %v after %v and %d connections, want nil after %v and one", err, time.Since(left), s.connections.Load(), reconnectWindow)
		}
		if scheme == "http" {
			s.wantTrack(true, "a b")
			s.wantTrack(false, "a b")
		} else if step := longestStep(s.wantTrack(true, "a black a black b black")); step >= time.Second {
			s.t.Errorf("the video paused for %v", step)
		}
	})
}

func TestStartsMuted(t *testing.T) {
	withSchemes(t, func(s *studio, scheme string) {
		s.publish("main", &stream{tag: "a"})
		pass(time.Second)
		s.mute(true)
		s.push(scheme, "")
		pass(time.Second)
		s.wantReports("connecting", "live")
		s.mute(false)
		pass(time.Second)
		s.wantTrack(true, map[string]string{"rtmp": "black a", "http": "a"}[scheme])
	})
}

func TestSilentPublisherKeepsTheConnection(t *testing.T) {
	inStudio(t, func(s *studio) {
		video := &stream{tag: "a"}
		s.publish("main", video)
		s.push("rtmp", "")
		for _, paused := range []bool{false, true, false} {
			video.paused.Store(paused)
			pass(15 * time.Second)
		}
		s.wantTrack(true, "a black a")
		s.wantReports("idle", "connecting", "live")
	})
}

// The studio has no ffmpeg, and the publisher no audio.
func TestBothTracksAtOneSize(t *testing.T) {
	inStudio(t, func(s *studio) {
		s.publish("main", &stream{tag: "a", large: true})
		pass(time.Second)
		s.mute(true)
		s.push("rtmp", "")
		for _, muted := range []bool{true, false, true} {
			s.mute(muted)
			pass(3 * time.Second)
		}
		for _, f := range s.wantTrack(true, "black a black") {
			var sps h264.SPS
			if err := sps.Unmarshal(f.Format.ParameterSets[0]); err != nil || sps.Width() != 320 || sps.Height() != 192 {
				s.t.Fatalf("%s: got %dx%d and %v, want 320x192", f.tag, sps.Width(), sps.Height(), err)
			}
		}
		if sound := s.track(false); len(sound) < 400 || longestStep(sound) > 22*time.Millisecond {
			s.t.Errorf("got %d frames of audio with a step of %v, want 9 s without holes", len(sound), longestStep(sound))
		}
	})
}

func TestWarnsOfRareKeyframes(t *testing.T) {
	inStudio(t, func(s *studio) {
		stop := s.publish("main", &stream{tag: "a", gop: 125})
		s.push("rtmp", "")
		pass(22 * time.Second)
		s.wantReports("idle", "connecting", "live", "live rare-keyframes")
		stop()
		s.publish("main", &stream{tag: "b", gop: 100})
		pass(20 * time.Second)
		s.wantReports("idle", "connecting", "live", "live rare-keyframes", "live")
	})
}

func TestRequestsKeyframes(t *testing.T) {
	inStudio(t, func(s *studio) {
		keys := func() []received { return slices.DeleteFunc(s.track(true), func(f received) bool { return !f.Key }) }
		s.publish("main", &stream{tag: "a"})
		s.push("http", "")
		pass(11500 * time.Millisecond)
		if n, step := len(keys()), longestStep(keys()); n != 6 || step > keyframeInterval+frameTime {
			s.t.Errorf("got %d keyframes up to %v apart, want 6 about %v apart", n, step, keyframeInterval)
		}
		s.requests <- struct{}{}
		pass(3 * frameTime)
		if len(keys()) != 7 {
			s.t.Error("the server's request has not reached the publisher")
		}
	})
}

func TestBFramesPassThrough(t *testing.T) {
	inStudio(t, func(s *studio) {
		s.transcode()
		s.publish("main", &stream{tag: "a", gop: 25, bFrames: true})
		s.push("rtmp", "")
		pass(10 * time.Second)
		all := s.wantTrack(true, "a")
		for i, f := range all[usualDepth:] {
			if pts, dts := f.PTS-all[0].PTS, f.DTS-all[0].PTS; (pts-f.captured).Abs() > minStep || (dts-time.Duration(i)*frameTime).Abs() > minStep {
				s.t.Fatalf("got PTS %v and DTS %v, want %v and %v", pts, dts, f.captured, time.Duration(i)*frameTime)
			}
		}
	})
}

func TestRungReplacesTheSource(t *testing.T) {
	for name, c := range map[string]struct {
		scheme, want string
		source       *stream
	}{
		"VP8":               {"rtmp", "rung", &stream{tag: "a", codec: frames.VP8}},
		"VP8 by WHIP":       {"http", "a", &stream{tag: "a", codec: frames.VP8}},
		"B-frames by WHIP":  {"http", "rung", &stream{tag: "a", gop: 25, bFrames: true}},
		"mistimed B-frames": {"rtmp", "a rung", &stream{tag: "a", gop: 25, bFrames: true, mistimed: true}},
	} {
		t.Run(name, func(t *testing.T) {
			inStudio(t, func(s *studio) {
				encoders := s.transcode()
				c.source.padding = 500
				s.publish("main", c.source)
				pass(3 * time.Second)
				s.push(c.scheme, "")
				pass(10 * time.Second)
				s.wantTrack(true, c.want)
				s.wantReports("connecting", "live")
				s.stop()
				pass(70 * time.Second)
				if encoders.running.Load() != 0 {
					s.t.Error("the rung is still held")
				}
			})
		})
	}
}

func TestCodecChanges(t *testing.T) {
	withSchemes(t, func(s *studio, scheme string) {
		s.publish("main", &stream{tag: "a"})
		s.publish("guest", &stream{tag: "b", codec: frames.VP8})
		pass(time.Second)
		s.push(scheme, "")
		pass(time.Second)
		s.set(sfu.Settings{Program: "guest"})
		pass(5 * time.Second)
		if scheme == "http" {
			s.wantTrack(true, "b")
			s.wantReports("connecting", "live", "connecting", "live")
		} else {
			s.wantTrack(true, "a black")
			s.wantReports("connecting", "live", "live video-codec")
		}
	})
}

func TestG722DoesNotStopTheVideo(t *testing.T) {
	inStudio(t, func(s *studio) {
		s.publish("main", &stream{tag: "a"}, &stream{codec: frames.G722})
		s.push("http", "")
		pass(time.Second)
		s.wantTrack(true, "a")
		s.wantReports("idle", "connecting", "live audio-codec")
	})
}

func TestSlowHandshake(t *testing.T) {
	inStudio(t, func(s *studio) {
		s.stall.Store(int64(5 * time.Second))
		s.publish("main", &stream{tag: "a"}, audio("a"))
		pass(time.Second)
		s.push("http", "")
		pass(8 * time.Second)
		s.wantTrack(true, "a")
		s.wantTrack(false, "a")
		s.wantReports("connecting", "live")
	})
}

func TestStalledDestination(t *testing.T) {
	inStudio(t, func(s *studio) {
		video := &stream{tag: "a", padding: 30_000}
		s.publish("main", video)
		viewer, err := frameio.Tap(video.track, nil)
		s.must(err)
		s.wg.Go(func() {
			defer viewer.Close()
			for n := time.Duration(0); ; n++ {
				if _, err := viewer.Read(s.t.Context()); err != nil {
					return
				} else if late := time.Since(s.epoch) - s.lag - n*frameTime; late > frameTime {
					s.t.Errorf("a viewer's frame %d is %v late", n, late)
					return
				}
			}
		})
		pass(time.Second)
		s.push("rtmp", "")
		pass(time.Second)
		s.stall.Store(int64(9 * time.Second))
		pass(10*time.Second + slowFor)
		s.wantReports("connecting", "live", "live too-slow", "live")
		all := s.wantTrack(true, "a")
		for i, f := range all[1:] {
			if f.captured != all[i].captured+frameTime && !f.Key {
				s.t.Errorf("the video skips from %v to %v, which is no keyframe", all[i].captured, f.captured)
			}
		}
		last := all[len(all)-1]
		if delay := last.arrived.Sub(s.epoch) - last.captured; delay > frameTime || longestStep(all) < 2*frameTime {
			s.t.Errorf("the video is %v late after skipping %v", delay, longestStep(all))
		}
		s.stall.Store(int64(time.Hour))
		s.wantCause("too-slow")
	})
}

func TestCauses(t *testing.T) {
	for cause, c := range map[string]struct {
		url    string
		source *stream
	}{
		"unreachable":         {"rtmp://127.0.0.1:1/live/key", &stream{}},
		"unauthorized":        {"rtmp://" + serverAddress + "/live/wrong", &stream{}},
		"tls":                 {"rtmps://" + serverAddress + "/live/key", &stream{}},
		"address-not-allowed": {"srt://" + serverAddress, &stream{}},
		"video-codec":         {"rtmp://" + serverAddress + "/live/key", &stream{codec: frames.VP8}},
		"audio-codec":         {"rtmp://" + serverAddress + "/live/key", audio("a")},
		"b-frames":            {"http://" + serverAddress, &stream{gop: 25, bFrames: true}},
	} {
		t.Run(cause, func(t *testing.T) {
			inStudio(t, func(s *studio) {
				u, err := url.Parse(c.url)
				s.must(err)
				s.publish("main", c.source)
				pass(3 * time.Second)
				s.pushTo(bridge.Remote{URL: u}, "")
				s.wantCause(cause)
			})
		})
	}
}

func TestEndsWithTheRoom(t *testing.T) {
	inStudio(t, func(s *studio) {
		s.push("rtmp", "")
		pass(time.Second)
		s.must(s.rooms.Delete(testRoom))
		s.wantCause("")
	})
}

func TestResumesWithoutPublisher(t *testing.T) {
	withSchemes(t, func(s *studio, scheme string) {
		stop := s.publish("main", &stream{tag: "a", large: true}, audio("a"))
		s.push(scheme, "")
		pass(2 * time.Second)
		stop()
		left := time.Now()
		pass(10 * time.Second)
		s.stop()
		s.wantCause("")
		if scheme == "rtmp" {
			s.handover.Rate, s.handover.Channels = 44100, 1 // as after an encoder's AAC
		} else {
			s.handover.Width, s.handover.Height = 0, 0 // only black pictures need them
		}
		before := s.handover

		s.push(scheme, "")
		pass(10 * time.Second)
		s.stop()
		s.wantCause("")
		if s.handover != before || scheme == "rtmp" && before.Width != 320 || s.connections.Load() != 2 {
			s.t.Errorf("got %+v after %d connections, want %+v after two", s.handover, s.connections.Load(), before)
		}

		s.push(scheme, "")
		if err := <-s.result; err != nil || time.Since(left).Round(time.Second) != reconnectWindow || s.handover != (Handover{}) {
			s.t.Errorf("got %v and %+v after %v, want nil and no handover after %v", err, s.handover, time.Since(left), reconnectWindow)
		}
	})
}
