package whep_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

// publishVP9 publishes a codec that the viewers of playVP8 lack, and returns its track.
func (n *node) publishVP9(t *testing.T, settings sfu.Settings) *sfu.Track {
	t.Helper()
	if err := n.Rooms.Put("demo", settings); err != nil {
		t.Fatal(err)
	}
	claim, err := n.Rooms.Publish("demo", "", sfu.ClaimConfig{Session: "s"})
	if err != nil {
		t.Fatal(err)
	}
	if err := claim.Start(); err != nil {
		t.Fatal(err)
	}
	src := &source{ended: make(chan struct{})}
	t.Cleanup(func() { close(src.ended) })
	track, err := claim.AddTrack(sfu.TrackConfig{Kind: "video", Codec: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP9, ClockRate: 90000}}, src)
	if err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "the room to be live", func() bool {
		info, err := n.Rooms.Info("demo")
		return err == nil && info.Live
	})
	return track
}

// deriveVP8 adds a derived layer until the test ends or end is called. Its keyframes have
// a valid size.
func deriveVP8(t *testing.T, track *sfu.Track) (end func()) {
	t.Helper()
	src := &source{ended: make(chan struct{}), payload: "\x10\x00\x00\x00\x9d\x01\x2a\x40\x01\xb4\x00key"}
	end = sync.OnceFunc(func() { close(src.ended) })
	t.Cleanup(end)
	if _, err := track.Derive(sfu.TrackConfig{RID: "t180v", Codec: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}}, src); err != nil {
		t.Fatal(err)
	}
	return end
}

// playVP8 plays with an offer whose only video codec is VP8.
func (n *node) playVP8(t *testing.T) (*viewer, *whep.ClientSession, error) {
	t.Helper()
	v := newViewer(t)
	vp8 := webrtc.RTPCodecParameters{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000, PayloadType: 96}
	if err := v.pc.GetTransceivers()[1].SetCodecPreferences([]webrtc.RTPCodecParameters{vp8}); err != nil {
		t.Fatal(err)
	}
	s, err := n.playInto(t, v)
	return v, s, err
}

// layerEvents opens a session's stream of layers events. The result waits for an event
// whose data contains all the given parts.
func (n *node) layerEvents(t *testing.T, id string) (wait func(parts ...string)) {
	t.Helper()
	events, err := n.endpoint.Events(id)
	if err != nil {
		t.Fatal(err)
	}
	n.Handle("POST /layers", func(w http.ResponseWriter, r *http.Request) error { return events.Post(w, r, "/layers") })
	n.Handle("GET /layers/{secret}", func(w http.ResponseWriter, r *http.Request) error {
		return events.GetStream(w, r, r.PathValue("secret"))
	})
	ctx, cancel := context.WithTimeout(t.Context(), hangGuard)
	t.Cleanup(cancel)
	do := func(method, url string, body io.Reader) *http.Response {
		request, _ := http.NewRequestWithContext(ctx, method, url, body)
		request.Header.Set("Content-Type", "application/json")
		response, err := n.Client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response
	}
	secret := path.Base(do(http.MethodPost, n.URL+"/layers", strings.NewReader(`["layers"]`)).Header.Get("Location"))
	lines := bufio.NewScanner(do(http.MethodGet, n.URL+"/layers/"+secret, nil).Body)
	return func(parts ...string) {
		t.Helper()
	next:
		for lines.Scan() {
			for _, part := range parts {
				if !strings.Contains(lines.Text(), part) {
					continue next
				}
			}
			return
		}
		t.Fatalf("got no event with %q: %v", parts, lines.Err())
	}
}

func TestNewSessionResumes(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.Handle("POST /s/{id}/layer", func(w http.ResponseWriter, r *http.Request) error {
		return n.endpoint.PostLayer(w, r, r.PathValue("id"))
	})
	deriveVP8(t, n.publishVP9(t, sfu.Settings{Transcode: true}))
	_, old, err := n.play(t)
	if err != nil {
		t.Fatal(err)
	}
	id := path.Base(old.Location())
	n.layerEvents(t, id)(`[{"rid":"source",`, `"selected":true,"codec":"VP9"},{"rid":"t180v"`)
	if got := n.endpoint.Resume(id); got != "" && got != "e30" { // {} in base64, once the viewer has connected
		t.Errorf("got %q for a viewer on the best layer, want no state", got)
	}
	testwait.Eventually(t, "the layer to be selected", func() bool {
		response, err := n.Client.Post(n.URL+"/s/"+id+"/layer", "application/json", strings.NewReader(`{"rid":"t180v"}`))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Log("refused:", <-n.Failed)
		}
		return response.StatusCode == http.StatusOK
	})

	v := newViewer(t)
	c := whep.Client{URL: n.URL + "/whep/demo?" + whep.ResumeParameter + "=" + n.endpoint.Resume(id), HTTP: n.Client}
	s, err := c.Play(t.Context(), v.pc)
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-v.packets:
	case <-time.After(hangGuard):
		t.Fatal("no media")
	}
	if got := n.endpoint.Layer(session.PublicID(path.Base(s.Location()))); got == nil || got.RID != "t180v" || got.Cause != "start" {
		t.Errorf("got %+v, want to start on t180v", got)
	}
}
