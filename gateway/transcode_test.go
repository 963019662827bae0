package gateway_test

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// ladderRoom is a room's URL in the control API, and a client that reaches it.
type ladderRoom struct {
	t          *testing.T
	client     *http.Client
	base, name string
}

type ladderPublication struct {
	Transcode struct{ State, Reason, Detail, Node string }
	Tracks    []struct {
		Layers []struct {
			RID, Codec    string
			Width, Height int
			Derived       bool
		}
	}
}

// newLadderRoom creates a room with transcode auto and further JSON fields.
func newLadderRoom(t *testing.T, client *http.Client, base, name, fields string) ladderRoom {
	t.Helper()
	r := ladderRoom{t, client, base, name}
	if status, body := r.send("POST", "/v1/rooms", `{"name":"`+name+`","transcode":"auto"`+fields+`}`); status != http.StatusCreated {
		t.Fatalf("create the room: got %d %s", status, body)
	}
	return r
}

func (r ladderRoom) send(method, path, body string) (status int, response string) {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, r.base+path, strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := r.client.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.StatusCode, string(data)
}

func (r ladderRoom) path() string { return "/v1/rooms/" + r.name }
func (r ladderRoom) whip() string { return r.base + "/whip/" + r.name }

func (r ladderRoom) setTranscode(value string) {
	r.t.Helper()
	if status, body := r.send("PATCH", r.path(), `{"transcode":"`+value+`"}`); status != http.StatusOK {
		r.t.Fatalf("got %d %s", status, body)
	}
}

// await waits until the publication is live with this state and reason.
func (r ladderRoom) await(state, reason string) (p ladderPublication) {
	r.t.Helper()
	var body string
	defer func() {
		if r.t.Failed() {
			r.t.Log("the publication:", body)
		}
	}()
	testwait.Eventually(r.t, "transcoding is "+state+" "+reason, func() bool {
		_, body = r.send("GET", r.path()+"/publications/main", "")
		p = ladderPublication{}
		return json.Unmarshal([]byte(body), &p) == nil && strings.Contains(body, `"live":true`) && p.Transcode.State == state && p.Transcode.Reason == reason
	})
	return p
}

func ladderCodec(name string) gatewaytest.Codec {
	all := gatewaytest.Codecs()
	return all[slices.IndexFunc(all, func(c gatewaytest.Codec) bool { return c.Name == name })]
}

// ladderAwaitFrames waits for n frames, and returns when the first and the last arrived.
func ladderAwaitFrames(t *testing.T, v *gatewaytest.PacketViewer, n int) (first, last time.Time) {
	t.Helper()
	for timeout := time.After(testwait.HangGuard); n > 0; {
		select {
		case p := <-v.Packets:
			if last = time.Now(); first.IsZero() {
				first = last
			}
			if p.Marker {
				n--
			}
		case <-timeout:
			t.Fatalf("timed out with %d frames to go", n)
		}
	}
	return first, last
}

func TestTranscodeWithoutFFmpeg(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t, func(c *gateway.Config) {
		c.FFmpeg, c.TranscodeLadder, c.TranscodeMaxPixels = "off", []string{"96:50k"}, 1280*720
	})
	room := newLadderRoom(t, n.Client, n.LocalURL(), "demo", "")
	if _, body := room.send("GET", room.path(), ""); !strings.Contains(body, "ffmpeg is not available") {
		t.Errorf("got %s, want a warning about ffmpeg", body)
	}
	gatewaytest.PublishClips(t, room.whip(), gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Large)})
	room.await("idle", "")
	viewer := gatewaytest.ViewPackets(t, n.LocalURL(), "demo", ladderCodec("H264"))
	if got := room.await("unavailable", "ffmpeg-missing").Transcode.Detail; !strings.Contains(got, "--ffmpeg") {
		t.Errorf("got the detail %q, want it to name the flag", got)
	}
	ladderAwaitFrames(t, viewer, len(viewer.Packets)+5)

	publication := room.path() + "/publications/main"
	_, copied := room.send("GET", publication, "")
	if status, body := room.send("PATCH", publication, copied); status != http.StatusOK {
		t.Errorf("PATCH with a copy: got %d %s, want 200", status, body)
	}
	for _, change := range []string{`{"transcode":{"state":"off"}}`, `{"transcode":"off"}`} {
		if status, body := room.send("PATCH", publication, change); status/100 != 4 || !strings.Contains(body, "transcode") {
			t.Errorf("PATCH %s: got %d %s, want a refusal that names the field", change, status, body)
		}
	}
	room.setTranscode("off")
	room.await("off", "")

	huge := newLadderRoom(t, n.Client, n.LocalURL(), "huge", "")
	gatewaytest.PublishClips(t, huge.whip(), gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeVideo("VP8", recordingtest.Picture{Width: 1920, Height: 1080, Kbps: 50})})
	if got := huge.await("unavailable", "too-large").Transcode.Detail; !strings.Contains(got, "1920x1080") {
		t.Errorf("got the detail %q, want it to name the size", got)
	}
	ladderAwaitFrames(t, gatewaytest.ViewPackets(t, n.LocalURL(), "huge", ladderCodec("VP8")), 5)
}

func TestTranscodeLadderIsChecked(t *testing.T) {
	t.Parallel()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.TranscodeLadder = []string{"360:700"}
	if err := cfg.Check(); err == nil || !strings.Contains(err.Error(), `transcode-ladder: "360:700": want a bit rate`) {
		t.Errorf("got %v, want an error that names the setting and the entry", err)
	}
}
