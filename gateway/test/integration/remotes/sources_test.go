//go:build e2e

package remotes_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestCamera(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, n := startCamera(t, camera.Config{Audio: true}), startNode(t)
		stream := fixture.OpenStream(t, sim.Client(t), n.LocalURL()+room+"/events")
		send(t, n, "PUT", source, permanent, 201)
		stream.WaitContaining(t, "source.changed", `"name":"main"`, `"state":"live"`)
		v := watch(t, n, "yard")
		n.WantMetrics(t, `sluice_sources{state="live"} 1`)
		send(t, n, "PUT", source, permanent, 200)
		wantConnections(t, cam, time.Second, 1, 1)

		cam.Close()
		await(t, n, source, "retrying", "unreachable")
		cam = startCamera(t, camera.Config{})
		await(t, n, source, "live", "")
		wantVideo(t, v)

		send(t, n, "POST", room+"/end", "", 204)
		wantConnections(t, cam, 5*time.Second, 1, 2)
		send(t, n, "DELETE", source, "", 204)
		wantConnections(t, cam, time.Second, 0, 2)
		send(t, n, "PUT", source, permanent, 201)
		await(t, n, source, "live", "")
		send(t, n, "DELETE", room, "", 204)
		wantConnections(t, cam, 5*time.Second, 0, 3)
		send(t, n, "GET", room, "", 404)
	})
}

func TestBackoff(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, n := startCamera(t, camera.Config{User: "ann", Password: "secret"}), startNode(t)
		send(t, n, "PUT", source, permanent, 201)
		await(t, n, source, "retrying", "unauthorized")
		wantConnections(t, cam, 800*time.Millisecond, 0, 1)
		time.Sleep(time.Minute)
		before := cam.Accepted()
		time.Sleep(2 * time.Minute)
		if got := cam.Accepted() - before; got < 4 || got > 8 {
			t.Errorf("got %d attempts in two minutes, want 4 to 8", got)
		}
	})
}

func TestOnDemandViewers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, n := startCamera(t, camera.Config{}), startNode(t)
		for i := range 100 {
			if i%10 == 0 {
				send(t, n, "POST", "/v1/rooms", fmt.Sprintf(`{"name":"r%d"}`, i/10), 201)
			}
			send(t, n, "PUT", fmt.Sprintf("/v1/rooms/r%d/sources/c%d", i/10, i%10), onDemand, 201)
		}
		wantConnections(t, cam, time.Minute, 0, 0)
		n.WantMetrics(t, `sluice_sources{state="idle"} 100`)
		if got := len(n.Sessions().List()); got != 0 { // every child process belongs to one
			t.Errorf("got %d sessions, want none", got)
		}

		named, program := watch(t, n, "r1/c5"), watch(t, n, "r2")
		wantConnections(t, cam, 35*time.Second, 2, 2)
		named.Close(t)
		program.Close(t)
		wantConnections(t, cam, 28*time.Second, 2, 2)
		wantConnections(t, cam, 4*time.Second, 0, 2)
		await(t, n, "/v1/rooms/r1/sources/c5", "idle", "")
	})
}

func TestBurstOfACameraIsRecorded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const burst = 12 * time.Second
		cam := startCamera(t, camera.Config{Audio: true, Burst: burst})
		n := startNode(t, fixture.WithRecording)
		send(t, n, "PATCH", room, `{"record":"auto"}`, 200)
		send(t, n, "PUT", source, permanent, 201)
		await(t, n, source, "live", "")
		time.Sleep(time.Second)
		cam.Close()
		send(t, n, "PATCH", room, `{"record":"off"}`, 200)
		var list fixture.RecordingPage
		gatewaytest.Eventually(t, "the recording is finished", func() bool {
			list = fixture.Decode[fixture.RecordingPage](t, send(t, n, "GET", room+"/recordings", "", 200))
			return fixture.AllEnded(list.Items)
		})
		got := list.Items[0]
		if !got.Complete || len(got.Parts) != 1 || len(got.Parts[0].Tracks) != 2 {
			t.Fatalf("got %+v, want one complete part with two tracks", got)
		}
		for _, track := range got.Parts[0].Tracks {
			want := int((burst + time.Second) / camera.FrameInterval)
			if track.Kind == "audio" {
				want *= 2 // in packets of 20 ms
			}
			if track.Frames < want-2 {
				t.Errorf("%s: got %d frames, want %d", track.Kind, track.Frames, want)
			}
		}
	})
}

func TestMissingTrackHasACause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		quirks                     []camera.Quirk
		audio, state, cause, words string
	}{
		"no keyframe":       {[]camera.Quirk{camera.NoKeyframes}, "PCMU/8000", "live", "no-keyframe", "keyframe"},
		"no keyframe alone": {[]camera.Quirk{camera.NoKeyframes}, "", "connecting", "no-keyframe", "keyframe"},
		"no video":          {[]camera.Quirk{camera.NoVideo}, "PCMU/8000", "live", "no-video", "announced"},
		"no audio":          {[]camera.Quirk{camera.NoAudio}, "PCMU/8000", "live", "no-audio", "announced"},
		"audio refused":     {[]camera.Quirk{camera.AudioRefused}, "PCMU/8000", "live", "no-audio", "announced"},
		"unknown audio":     {nil, "GSM/8000", "live", "audio-codec", "format"},
		"UDP blocked":       {[]camera.Quirk{camera.UDPOnly, camera.OtherSender}, "", "retrying", "publisher-silent", "UDP"},
		"G.722":             {nil, "G722/8000", "live", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				device, n := camera.Numbered(sim.ClientEnv(t), c.quirks...), startNode(t)
				device.Audio.RTPMap = c.audio
				send(t, n, "PUT", source, `{"url":"`+device.Start(t)+`"}`, 201)
				time.Sleep(15 * time.Second)
				got := fixture.Decode[remote](t, send(t, n, "GET", source, "", 200))
				if got.State != c.state || got.Cause != c.cause || !strings.Contains(got.Detail, c.words) {
					t.Errorf("got %+v, want %s with the cause %q and %q in the detail", got, c.state, c.cause, c.words)
				}
			})
		})
	}
}
