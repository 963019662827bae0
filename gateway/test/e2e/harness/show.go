//go:build e2e && linux

package harness

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// PlaysHLS holds while the player shows moving video from HLS.
const PlaysHLS = `window.sluice?.mode === 'hls' && sluice.session.state === 'playing' && q('#video').getVideoPlaybackQuality().totalVideoFrames > 5`

// HLSShow is a node with PageKeys and a room "show", and a browser.
type HLSShow struct {
	KeyedShow
	t      *testing.T
	Node   *gatewaytest.Binary
	inside *gatewaytest.Namespace // the node's; nil for the test's own
}

// StartHLSShow creates the room with the given JSON fields. The caller publishes.
func StartHLSShow(t *testing.T, fields string, o gatewaytest.BinaryOptions, browser gatewaytest.BrowserOptions) HLSShow {
	t.Helper()
	// Adaptation would pause the video of a browser that is short of CPU.
	keys := WriteFileIn(t, t.TempDir(), "keys.txt", []byte(PageKeys))
	o.Flags = append([]string{"--auth-token-file", keys, "--adapt", "off", "--turn", ":0", "--ffmpeg", gatewaytest.Tool(t, "ffmpeg")}, o.Flags...)
	node := gatewaytest.StartBinary(t, o)
	s := HLSShow{KeyedShow{node.URL, gatewaytest.StartBrowser(t, browser)}, t, node, o.Namespace}
	s.Call("POST", "/v1/rooms", `{"name":"show",`+fields+`}`)
	return s
}

// Call sends a request with owner-key, requires success and returns the response's body.
func (s HLSShow) Call(method, path, body string) string {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.Node.URL+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer owner-key")
	client := http.DefaultClient
	if s.inside != nil {
		client = s.inside.Client()
	}
	response, err := client.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= 300 {
		s.t.Fatalf("%s %s: got %s %s, %v", method, path, response.Status, text, err)
	}
	fixture.CheckPlaylist(s.t, response, text)
	return string(text)
}

// Publish starts a publication of the room. Without a size, it is as cheap as possible.
func (s HLSShow) Publish(name string, o gatewaytest.FFmpegOptions) *gatewaytest.FFmpeg {
	if o.Size == "" {
		o.Size, o.FPS, o.GOP, o.Bitrate = "160x90", 10, 10, "80k"
	}
	o.Token, o.Namespace = "publish-key", s.inside
	return gatewaytest.StartFFmpeg(s.t, s.Node.URL+"/whip/show/"+name, o)
}

// AwaitSegments waits until Chromium's own player can start.
func (s HLSShow) AwaitSegments() {
	s.t.Helper()
	testwait.Eventually(s.t, "three segments with media", func() bool {
		if !strings.Contains(s.Call("GET", "/v1/rooms/show", ""), `"live":true`) {
			return false
		}
		index := strings.Fields(s.Call("GET", "/hls/show/index.m3u8", ""))
		return len(fixture.HLSParse("", s.Call("GET", "/hls/show/"+index[len(index)-1], "")).Segments) >= 3
	})
}

// Watch opens a player, and logs its history if the test fails.
func (s HLSShow) Watch(path string, o gatewaytest.PageOptions) Page {
	p := Page{s.Browser.Open(s.URL+path, o)}
	p.Resize(480, 400) // pages are drawn in software
	s.t.Cleanup(func() {
		if s.t.Failed() {
			var history string
			p.Run(`window.sluice?.session.history.map((e) => [e.at, e.state, e.detail].join(' ')).join('\n')`, &history)
			s.t.Logf("%s:\n%s", p.URL, history)
		}
	})
	return p
}

// The token file, a query and an expression for tests of the pages.
const (
	PageKeys = "publish-key * publish name=Studio\nwatch-key * subscribe\nadmin-key * admin\nowner-key * all\n"
	// TinyCamera keeps encoding cheap.
	TinyCamera = "width=160&height=90&fps=5"
	IsPlaying  = `window.sluice?.session.state === 'playing' && window.sluice.session.presentedFrames > 2`
)

// KeyedShow is a node with PageKeys, ffmpeg publishing to the room "show", and a browser.
type KeyedShow struct {
	URL     string
	Browser *gatewaytest.Browser
}

// Open opens a tab, which shares no credentials with the others.
func (s KeyedShow) Open(url string) Page {
	p := s.Browser.Open(url, gatewaytest.PageOptions{})
	p.Resize(480, 400) // pages are drawn in software
	return Page{p}
}

// Call sends a JSON request as the owner, requires success, and returns the response's fields.
func (s KeyedShow) Call(t *testing.T, method, path, body string) (fields struct{ ID, Token, Secret string }) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, s.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer owner-key")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= http.StatusMultipleChoices || len(text) > 0 && json.Unmarshal(text, &fields) != nil {
		t.Fatalf("%s %s: got %s %s, %v", method, path, resp.Status, text, err)
	}
	return fields
}

// Publish starts a publication whose width identifies it.
func (s KeyedShow) Publish(t *testing.T, path, token string, width int) *gatewaytest.FFmpeg {
	t.Helper()
	size := fmt.Sprintf("%dx%d", width, width*9/16)
	return gatewaytest.StartFFmpeg(t, s.URL+"/whip/"+path, gatewaytest.FFmpegOptions{Size: size, FPS: 10, GOP: 10, Bitrate: "100k", Token: token})
}

// Summary returns a reader of the node's analytics.
func (s HLSShow) Summary() SummaryReader {
	return func(path string) string { return s.Call("GET", path, "") }
}
