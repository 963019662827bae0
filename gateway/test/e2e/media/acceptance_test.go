//go:build e2e && linux

package media_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/whep"
)

// TestE2EAcceptance takes a room from creation to deletion with curl, jq and ffmpeg,
// and validates every request and response against openapi.yaml. It then checks that
// one guest can play what another publishes.
func TestE2EAcceptance(t *testing.T) {
	t.Parallel()
	n := harness.StartWithOperatorKey(t, t.TempDir())
	record := t.TempDir()
	cmd := exec.Command(filepath.Join(gatewaytest.Root(t), "scripts", "acceptance", "room.sh"), n.URL)
	cmd.Env = append(os.Environ(), "ADMIN_TOKEN=operator-key", "RECORD="+record, "FFMPEG="+gatewaytest.Tool(t, "ffmpeg"))
	cmd.WaitDelay = time.Second // do not wait for processes that the script left behind
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	if err != nil {
		t.Fatal(err)
	}
	if checked := validateExchanges(t, record); checked < 25 {
		t.Errorf("only %d responses were validated against openapi.yaml", checked)
	}
	checkGuestPlayback(t, n.URL)
}

// validateExchanges validates the requests and responses that the script saved in dir
// and returns their number.
func validateExchanges(t *testing.T, dir string) int {
	t.Helper()
	router := fixture.DocumentedRoutes(t)
	c := &fixture.ValidatingTransport{T: t, Router: router}
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		base := strings.TrimSuffix(file, ".json")
		var saved struct {
			Method, URL, Body string
			Status            int
			Headers           []string
		}
		if err := json.Unmarshal(readFile(t, file), &saved); err != nil {
			t.Fatal(err)
		}
		req, err := http.NewRequestWithContext(t.Context(), saved.Method, saved.URL, strings.NewReader(saved.Body))
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range saved.Headers {
			name, value, _ := strings.Cut(h, ": ")
			req.Header.Add(name, value)
		}
		resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(readFile(t, base+".headers"))), req)
		if err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != saved.Status {
			t.Errorf("%s: the headers say %d, curl %d", file, resp.StatusCode, saved.Status)
		}
		c.Check(t.Context(), req, []byte(saved.Body), resp, readFile(t, base+".body"))
	}
	return len(files)
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// checkGuestPlayback joins as two guests that use only the join response: ffmpeg
// publishes, and a viewer receives its packets.
func checkGuestPlayback(t *testing.T, url string) {
	t.Helper()
	harness.RequestWithToken(t, "POST", url+"/v1/rooms", "operator-key", `{"name":"seen","password":"correct horse","guests":["publish","subscribe"],"wait":true}`, http.StatusCreated)
	join := func(identity string) (in fixture.JoinResponse) {
		t.Helper()
		body := harness.RequestWithToken(t, "POST", url+"/v1/rooms/seen/join", "", fmt.Sprintf(`{"identity":%q,"password":"correct horse"}`, identity), http.StatusCreated)
		if err := json.Unmarshal(body, &in); err != nil {
			t.Fatal(err)
		}
		return in
	}
	bob := join("bob")
	gatewaytest.StartFFmpeg(t, bob.WHIP, gatewaytest.FFmpegOptions{Token: bob.Token, Muted: true})
	anna := join("anna")
	pc, err := webrtc.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pc.Close() }) // the test is over
	if _, err := pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
		t.Fatal(err)
	}
	seen := make(chan struct{})
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for range 50 {
			if _, _, err := track.ReadRTP(); err != nil {
				return
			}
		}
		close(seen)
	})
	if _, err := (&whep.Client{URL: anna.Program, Token: anna.Token}).Play(t.Context(), pc); err != nil {
		t.Fatal(err)
	}
	select {
	case <-seen:
	case <-time.After(harness.JoinLimit):
		t.Error("the viewer got no video")
	}
}
