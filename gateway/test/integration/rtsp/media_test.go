//go:build e2e

package rtsp_test

import (
	"bytes"
	"context"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/headers"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtsp"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// pull returns a function that reads the next frame of a kind.
func (r room) pull() func(video bool) bridge.Frame {
	reader, err := rtsp.Pull(r.T.Context(), dialer{t: r.T}, bridge.Remote{URL: r.url, Secret: viewerKey})
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { reader.Close() })
	return func(video bool) bridge.Frame {
		for {
			f, err := reader.Read()
			if err != nil {
				r.T.Fatal(err)
			}
			if f.Format.Video == video {
				return f
			}
		}
	}
}

func TestStartsAtCachedKeyframeAndStaysInSync(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.publish("main", "H264")
		time.Sleep(2500 * time.Millisecond)
		start, next := time.Now(), r.pull()
		if f := next(true); !f.Key || time.Since(start) > 100*time.Millisecond {
			t.Errorf("got the first frame after %v, key %t, want a keyframe at once", time.Since(start), f.Key)
		}
		r.publish("other", "H264")
		for _, program := range []string{"main", "other"} {
			r.Set(`{"program":"` + program + `"}`)
			for range 90 {
				next(true)
			}
			if skew := next(true).PTS - next(false).PTS; skew.Abs() > 25*time.Millisecond {
				t.Errorf("%s: video is %v ahead of the next audio", program, skew)
			}
		}
	})
}

func TestContinuity(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		first := r.publish("main", "H264")
		c := r.play(viewerKey)
		c.wantMedia()
		first.Close()
		r.publish("main", "H264")
		c.wantMedia()

		r.Call("", "PATCH", "/v1/rooms/demo/publications/main", "moderate-key", `{"muted":{"video":true}}`)
		c.read(time.Second)
		if n := c.read(2 * time.Second); n[0] != 0 || n[1] == 0 || n[2] == 0 {
			t.Errorf("got %v packets, want all but video", n)
		}
		r.Call("", "PATCH", "/v1/rooms/demo/publications/main", "moderate-key", `{"muted":{"video":false}}`)
		c.wantMedia()
		r.publish("other", "H264")
		r.Set(`{"program":"other"}`)
		c.wantMedia()
	})
}

// A camera's audio starts at once, but its video only at a keyframe.
func TestWaitsForVideoOfCamera(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t, fixture.WithDialLoopback)
		l, err := sim.ClientEnv(t).ListenTCP("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		cam := camera.Start(t, l, camera.Config{Audio: true, FirstKeyframe: 5 * time.Second})
		r.Call("", "PUT", "/v1/rooms/demo/sources/main", admin, `{"on_demand":true,"url":"`+cam.URL+`"}`)
		r.play(viewerKey).wantMedia()
	})
}

func TestClientReturnsForLateVideo(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t, fixture.WithDialLoopback)
		l, err := sim.ClientEnv(t).ListenTCP("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		cam := camera.Start(t, l, camera.Config{Audio: true, FirstKeyframe: 20 * time.Second})
		r.Call("", "PUT", "/v1/rooms/demo/sources/main", admin, `{"on_demand":true,"url":"`+cam.URL+`"}`)
		r.dial(viewerKey).do(404, "DESCRIBE", "", "")
		c := r.dial(viewerKey)
		c.do(200, "DESCRIBE", "", "")
		c.do(200, "SETUP", "/track=audio", "RTP/AVP/TCP;interleaved=2-3")
		c.do(200, "PLAY", "/", "")
		if n := c.read(2 * time.Second); n[2] == 0 {
			t.Errorf("got %v packets, want audio", n)
		}
		c.wantEnd(6 * time.Second)
		r.play(viewerKey).wantMedia()
	})
}

func TestClientBeginsWithSetup(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.publishClips("main", recordingtest.FakeVideo("H264", recordingtest.Small), recordingtest.FakeAudio())
		for _, key := range []string{"", "wrong"} {
			r.dial(key).do(401, "SETUP", "/track=video", "RTP/AVP/TCP")
		}
		c := r.dial(viewerKey)
		c.start()
		c.wantMedia()
	})
}

// The video begins at a cached keyframe, and the audio in the present.
func TestRTPInfoAlignsTheTracks(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t, fixture.WithDialLoopback)
		r.Call("", "PUT", "/v1/rooms/demo/sources/main", admin, `{"url":"`+camera.Numbered(sim.ClientEnv(t)).Start(t)+`"}`)
		time.Sleep(5500 * time.Millisecond)
		c := r.dial(viewerKey)
		c.do(200, "SETUP", "/track=video", "RTP/AVP/TCP")
		c.do(200, "SETUP", "/track=audio", "RTP/AVP/TCP")
		c.send("PLAY", "/", "")
		var info headers.RTPInfo
		if res, err := c.messages.ReadResponse(); err != nil || info.Unmarshal(res.Header["RTP-Info"]) != nil {
			t.Fatalf("got %v, %v, want RTP-Info", res, err)
		}
		c.read(time.Second)
		video, audio := int32(c.last[0].Timestamp-*info[0].Timestamp)/90, int32(c.last[2].Timestamp-*info[1].Timestamp)/8
		if video < 2000 || max(video-audio, audio-video) > 60 { // one packet of each
			t.Errorf("got video at %d ms and audio at %d ms, want the same time since the keyframe", video, audio)
		}
	})
}

func TestDescriptionHasParameterSets(t *testing.T) {
	for codec, want := range map[string]int{"H264": 2, "H265": 3} {
		t.Run(codec, func(t *testing.T) {
			clip := recordingtest.Video(t, codec, recordingtest.Small)
			sim.Run(t, func(t *testing.T) {
				r := startRoom(t)
				r.publishClips("main", clip, recordingtest.FakeAudio())
				sets := r.pull()(true).Format.ParameterSets // those of the SDP
				if len(sets) != want || slices.ContainsFunc(sets, func(set []byte) bool { return !bytes.Contains(clip.Frames[0], set) }) {
					t.Errorf("got the sets %x, want the %d of the keyframe", sets, want)
				}
			})
		})
	}
}

func TestStalledClientDelaysNobody(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.publishClips("main", recordingtest.FakeVideo("H264", recordingtest.Picture{Kbps: 4000}), recordingtest.FakeAudio())
		r.play(viewerKey)
		stalled, c := r.Node.SessionOf(t, "viewer"), r.play(viewerKey)
		for range 7 {
			c.wantMedia()
		}
		r.WantCause(stalled, "tcp-stalled")
	})
}

func TestEveryNodeServes(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t), withRTSP)
		nodes[0].CreateRoom(t, admin, fixture.DemoRoomJSON)
		var rooms []room
		for _, n := range nodes {
			rooms = append(rooms, enable(fixture.Room{T: t, Node: n}))
		}
		var clients []*client
		for _, r := range rooms[:2] { // the owner and an edge, before the publisher
			c := r.dial(viewerKey)
			c.send("DESCRIBE", "", "")
			r.Node.SessionOf(t, "viewer")
			clients = append(clients, c)
		}
		rooms[0].publish("main", "H264")
		for _, c := range clients {
			c.expect(200)
			c.start()
			c.wantMedia()
		}
		late := rooms[2].play(viewerKey)
		late.wantMedia()
		rooms[2].Node.SessionOf(t, "viewer")
		rooms[0].Set(`{"rtsp":false}`)
		for _, c := range append(clients, late) {
			c.wantEnd(time.Second)
		}
	})
}

func TestAV1Alone(t *testing.T) {
	clip := recordingtest.Video(t, "AV1", recordingtest.Small)
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.publishClips("main", clip)
		next := r.pull()
		for i, want := range clip.Frames {
			if got := next(true).Data; !bytes.Equal(got, want[2:]) { // without the temporal delimiter
				t.Fatalf("frame %d differs", i)
			}
		}
	})
}

// The programs try UDP first, and send the key only after a challenge.
func TestFFmpeg(t *testing.T) {
	for _, c := range [][3]string{{"H264", "opus", "h264,160 opus"}, {"VP8", "PCMA", "vp8,160 pcm_alaw"}} {
		t.Run(c[0], func(t *testing.T) {
			t.Parallel()
			r := startRoom(t)
			r.publishClips("main", recordingtest.Video(t, c[0], recordingtest.Small), recordingtest.Audio(t, c[1]))
			run := func(program, args string) string {
				ctx, cancel := context.WithTimeout(t.Context(), fixture.WaitTimeout)
				defer cancel()
				cmd := exec.CommandContext(ctx, program, strings.Fields("-v warning -i rtsp://any:"+viewerKey+"@"+r.url.Host+"/demo "+args)...)
				cmd.Stderr = t.Output()
				out, err := cmd.Output()
				if err != nil {
					t.Fatalf("%s: %v", program, err)
				}
				return strings.Join(strings.Fields(string(out)), " ")
			}
			if got := run(testenv.Tool(t, "ffprobe"), "-show_entries stream=codec_name,width -of csv=p=0"); got != c[2] {
				t.Errorf("got %q, want %q", got, c[2])
			}
			for _, ffmpeg := range gatewaytest.FFmpegs(t) {
				if got := strings.Count(run(ffmpeg, "-xerror -an -frames:v 20 -f framecrc -"), " 0x"); got != 20 {
					t.Errorf("%s decoded %d frames, want 20", ffmpeg, got)
				}
			}
		})
	}
}
