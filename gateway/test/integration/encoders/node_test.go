//go:build e2e

package encoders_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestTracks(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		audio, video *bridge.Format
		play, cause  string
	}{
		"both":               {opus, h264, "opus", ""},
		"video":              {nil, h264, "H264", ""},
		"audio":              {pcma, nil, "PCMA", ""},
		"AAC without ffmpeg": {aac, h264, "H264", "audio-codec"},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				r := fixture.StartRoom(t, fixture.HLSWithoutFFmpeg)
				v := watch(t, r.Node, tt.play)
				<-v.Up
				began := time.Now()
				e := publish(t, r.Node, r.StreamKey().Secret, tt.audio, tt.video)
				if took := fixture.NextFrame(t, v).At.Sub(began); took > 500*time.Millisecond {
					t.Errorf("got the first frame after %v, want at most 500 ms", took)
				}
				e.wantConnected(t, 15*time.Second, true)
				wantEveryFrame(t, v)
				type status struct{ Protocol, Transport, State, Cause string }
				got := fixture.Decode[status](t, r.Call("", "GET", r.Node.SessionOf(t, "publisher")+"/status", "", ""))
				if want := (status{"rtmp", "tcp", "live", tt.cause}); got != want {
					t.Errorf("got %+v, want %+v", got, want)
				}
			})
		})
	}
}

func TestOutputsAndMute(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t, fixture.HLSWithoutFFmpeg, fixture.WithRecording)
		r.Set(`{"hls":true}`)
		v := watch(t, r.Node, "H264")
		publish(t, r.Node, r.StreamKey().Secret, opus, h264)
		fixture.NextFrame(t, v)
		r.Call("", "POST", "/v1/rooms/demo/recordings", "record-key-1", "{}")
		fixture.HLSOpen(t, r.Node, fixture.BearerOf(viewer)...)
		fixture.RecordingClient{T: t, Node: r.Node, Token: "record-key-1"}.Await("media", fixture.HasMedia)
		r.Call("", "PATCH", "/v1/rooms/demo/publications/main", "moderate-key", `{"muted":{"video":true}}`)
		time.Sleep(3 * time.Second)
		if _, pause := received(t, v); pause < 2900*time.Millisecond {
			t.Errorf("got a pause of %v in a mute of 3 s", pause)
		}
	})
}

func TestFileIsPaced(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t)
		v := watch(t, r.Node, "H264")
		<-v.Up
		w, err := connect(t, r.Node, r.StreamKey().Secret, nil, h264)
		began := time.Now()
		for i := 0; i <= 300 && err == nil; i++ {
			err = w.Write(frame(h264, i))
		}
		if err != nil {
			t.Fatal(err)
		}
		for n := 0; n < 250; {
			n = fixture.NextFrame(t, v).Number
		}
		if took := time.Since(began); (took - 3*time.Second).Abs() > 100*time.Millisecond {
			t.Errorf("got 5 s of video in %v, want 3 s", took)
		}
		session := r.Node.SessionOf(t, "publisher")
		time.Sleep(time.Second + bridge.SilenceTimeout + time.Second)
		r.WantText(r.Call("", "GET", session+"/status", "", ""), `"ended"`, `"publisher-silent"`, `"transport":"tcp"`)
	})
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	eachEntry(t, func(t *testing.T, c testCluster, entry fixture.Node) {
		t.Helper()
		refuse := func(key, problem string, unauthorized bool) {
			t.Helper()
			time.Sleep(time.Second) // for the settings to reach all nodes
			if _, err := connect(t, entry, key, nil, h264); err == nil || errors.Is(err, bridge.ErrUnauthorized) != unauthorized {
				t.Fatalf("%s: got %v, want a refusal", problem, err)
			}
			entry.WantMetrics(t, `sluice_session_refused_total{cause="`+problem+`",role="publisher"} 1`)
			if got := lastRefusal(t, entry); got.Problem != problem || strings.Contains(got.Detail, key) {
				t.Errorf("got the last refusal %+v, want %s without the key", got, problem)
			}
		}
		c.Set(`{"e2ee":true}`)
		refuse(c.StreamKey().Secret, "room-encrypted", false)
		c.Set(`{"e2ee":false}`)
		e := c.publish(t, entry, c.StreamKey().Secret)
		if got := lastRefusal(t, entry); got != (refusal{}) {
			t.Errorf("got %+v after an encoder was accepted", got)
		}
		refuse("wrong-key", "invalid-token", true)
		refuse(c.StreamKey().Secret+"/publish-key", "not-found", false)
		refuse(viewer, "insufficient-scope", true)
		refuse(c.StreamKey().Secret, "publication-busy", false)
		c.Set(`{"locked":true}`)
		refuse(c.StreamKey().Secret, "room-locked", true)
		e.wantConnected(t, time.Second, true)
		wantEveryFrame(t, c.viewer)
	})
}

func TestKeyOfAnotherRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startCluster(t)
		got := c.Node.Do(t, "POST", "/whip/live", []string{"Authorization", "Bearer " + c.StreamKey().Secret, "Content-Type", "application/sdp"}, "v=0")
		if got.StatusCode != http.StatusForbidden || !strings.Contains(got.Body, "for the room `demo`") {
			t.Errorf("got %d %s, want 403 with the key's room", got.StatusCode, got.Body)
		}
	})
}

func TestEndings(t *testing.T) {
	t.Parallel()
	eachEntry(t, func(t *testing.T, c testCluster, entry fixture.Node) {
		t.Helper()
		for _, cause := range []string{"closed-by-peer", "kicked", "token-revoked", "replaced", "room-ended"} {
			key := c.StreamKey()
			e := c.publish(t, entry, key.Secret)
			session := c.Node.SessionOf(t, "publisher")
			switch cause {
			case "closed-by-peer":
				_ = e.Close()
			case "kicked":
				c.Kick(session)
			case "token-revoked":
				c.Call("", "DELETE", "/v1/rooms/demo/keys/"+key.ID, admin, "")
			case "replaced":
				_ = c.publish(t, entry, key.Secret).Close()
			case "room-ended":
				c.Call("", "DELETE", "/v1/rooms/demo", admin, "")
			}
			e.wantConnected(t, time.Second, false)
			c.AwaitCause(session, cause)
			entry.WaitMetric(t, "sluice_ingest_encoders 0")
		}
	})
}
