//go:build e2e

package encoders_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// recordedGaps ends the room's recording, and returns it with its gaps in whole seconds.
func recordedGaps(r fixture.Room) (got fixture.RecordingJSON, gaps []string) {
	r.T.Helper()
	r.Set(`{"record":"off"}`)
	got = fixture.RecordingClient{T: r.T, Node: r.Node, Token: "record-key-1"}.Await("the recording is finished", fixture.AllEnded)[0]
	for _, part := range got.Parts {
		for _, g := range part.Missing {
			gaps = append(gaps, fmt.Sprintf("%s %s %d+%d", g.Kind, g.Reason, (g.At+500)/1000, (g.Length+500)/1000))
		}
	}
	return got, gaps
}

// wantAudioLoss ends the room's recording, and checks its gaps.
func wantAudioLoss(r fixture.Room, lost bool, want ...string) {
	r.T.Helper()
	got, gaps := recordedGaps(r)
	if got.Complete == lost || strings.Contains(fmt.Sprint(got.Omitted), "audio-codec") != lost || !slices.Equal(gaps, want) {
		r.T.Errorf("got complete = %t, omitted %q and the gaps %q, want complete = %t and %q", got.Complete, got.Omitted, gaps, !lost, want)
	}
}

func TestRecordingReportsRefusedFrames(t *testing.T) {
	t.Parallel()
	const good, tooLargeToKeep, tooLarge = 160, 5 << 10, 17 << 10
	for name, c := range map[string]struct {
		sizes []int // of the audio frames, for two seconds each
		lost  bool
		gaps  []string
	}{
		"at the start":  {[]int{tooLarge, good}, true, []string{"audio loss 0+2"}},
		"in the middle": {[]int{good, tooLargeToKeep, good}, true, []string{"audio loss 2+2"}},
		"at the end":    {[]int{good, tooLarge}, true, []string{"audio loss 2+2"}},
		"a pause":       {[]int{good, 0}, false, []string{"audio paused 2+2"}},
		"no audio":      {[]int{0}, false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				r := fixture.StartRoom(t, fixture.WithRecording)
				r.Set(`{"record":"auto"}`)
				w, err := connect(t, r.Node, r.StreamKey().Secret, aac, h264)
				for i := 0; i < gop*len(c.sizes) && err == nil; i++ {
					audio := frame(aac, i)
					audio.Data = make([]byte, c.sizes[i/gop])
					if err = w.Write(frame(h264, i)); err == nil && len(audio.Data) > 0 {
						err = w.Write(audio)
					}
					time.Sleep(frameTime)
				}
				if err != nil {
					t.Fatal(err)
				}
				wantAudioLoss(r, c.lost, c.gaps...)
			})
		})
	}
}

func TestRecordingReportsUnsupportedAudio(t *testing.T) {
	t.Parallel()
	start := func(r fixture.Room, quirks ...camera.Quirk) {
		device := camera.Numbered(sim.ClientEnv(r.T), quirks...)
		device.Audio.RTPMap = "GSM/8000"
		r.Call("", "PUT", "/v1/rooms/demo/sources/camera", admin, `{"url":"`+device.Start(r.T)+`"}`)
		time.Sleep(4 * time.Second)
	}
	for name, test := range map[string]func(fixture.Room){
		"with video": func(r fixture.Room) {
			r.Set(`{"record":"auto"}`)
			start(r)
			wantAudioLoss(r, true, "audio loss 0+4")
		},
		"without video": func(r fixture.Room) {
			r.Set(`{"record":"auto"}`)
			publish(r.T, r.Node, r.StreamKey().Secret, opus, h264)
			start(r, camera.NoVideo)
			time.Sleep(6 * time.Second) // the node first waits for the announced video
			wantAudioLoss(r, true)
		},
		"muted": func(r fixture.Room) {
			start(r)
			r.Call("", "POST", "/v1/rooms/demo/mute", "moderate-key", `{"audio":true}`)
			r.Set(`{"record":"auto"}`)
			time.Sleep(4 * time.Second)
			wantAudioLoss(r, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) { test(fixture.StartRoom(t, fixture.WithRecording, fixture.WithDialLoopback)) })
		})
	}
}

func TestRecordingReportsASecondAudioTrack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		isSent, isMuted bool
		gaps            []string
	}{
		"one track":  {},
		"two tracks": {isSent: true, gaps: []string{"audio dropped-track 0+4"}},
		"muted":      {isSent: true, isMuted: true},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				r := fixture.StartRoom(t, fixture.WithRecording, fixture.WithDialLoopback)
				l, err := sim.ClientEnv(t).ListenTCP("127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				device := camera.Start(t, l, camera.Config{Audio: true, SecondAudio: c.isSent})
				r.Call("", "PUT", "/v1/rooms/demo/sources/camera", admin, `{"url":"`+device.URL+`"}`)
				time.Sleep(4 * time.Second)
				if c.isMuted {
					r.Call("", "POST", "/v1/rooms/demo/mute", "moderate-key", `{"audio":true}`)
				}
				r.Set(`{"record":"auto"}`)
				time.Sleep(4 * time.Second)
				got, gaps := recordedGaps(r)
				gaps = slices.DeleteFunc(gaps, func(gap string) bool { return strings.Contains(gap, "muted") })
				if isComplete := c.gaps == nil; got.Complete != isComplete || !slices.Equal(gaps, c.gaps) {
					t.Errorf("got complete = %t and the gaps %q, want %t and %q", got.Complete, gaps, isComplete, c.gaps)
				}
			})
		})
	}
}
