//go:build e2e && long && linux && amd64

package platforms_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// webKit is a session of WebDriver with WebKitGTK's MiniBrowser.
type webKit struct {
	t       *testing.T
	session string // its URL
}

// startWebKit starts a browser, with a display and a sound server of its own.
func startWebKit(t *testing.T) webKit {
	t.Helper()
	dir, port := t.TempDir(), testenv.FreePorts(t, 1)[0]
	sound := filepath.Join(dir, "sound")
	debian := inDebian(t, fmt.Sprint("DISPLAY=:", port), "PULSE_SERVER=unix:"+sound, "XDG_RUNTIME_DIR="+dir, "WEBKIT_DISABLE_COMPOSITING_MODE=1")
	display := gatewaytest.StartProcess(t, "Xvfb", command(dir, debian, "Xvfb", fmt.Sprint(":", port), "-screen", "0", "1100x800x24", "-nolisten", "tcp", "-displayfd", "1"), nil)
	t.Cleanup(func() { _ = display.Stop(syscall.SIGTERM, testwait.HangGuard) }) // it then removes its socket
	gatewaytest.StartProcess(t, "pulseaudio", command(dir, debian, "pulseaudio", "-n", "--exit-idle-time=-1", "--disable-shm",
		"-L", "module-null-sink", "-L", "module-native-protocol-unix auth-anonymous=1 socket="+sound), nil)
	gatewaytest.StartProcess(t, "WebKitWebDriver", command(dir, debian, "WebKitWebDriver", fmt.Sprint("--port=", port)), nil)
	address := fmt.Sprint("127.0.0.1:", port)
	testwait.Eventually(t, "the display, the sound server and the driver run", func() bool {
		_, soundErr := os.Stat(sound)
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil && soundErr == nil && len(display.Output()) > 0
	})
	w := webKit{t, "http://" + address + "/session"}
	options := map[string]any{"binary": "/usr/lib/x86_64-linux-gnu/webkit2gtk-4.1/MiniBrowser", "args": []string{"--automation"}}
	var created struct{ SessionID string }
	w.post("", map[string]any{"capabilities": map[string]any{"alwaysMatch": map[string]any{"webkitgtk:browserOptions": options}}}, &created)
	w.session += "/" + created.SessionID
	return w
}

// post sends a command, and decodes its value into out unless that is nil.
func (w webKit) post(path string, parameters map[string]any, out any) {
	w.t.Helper()
	body, err := json.Marshal(parameters)
	if err != nil {
		w.t.Fatal(err)
	}
	response := harness.Request(w.t, http.StatusOK, "POST", w.session+path, string(body))
	if err := json.NewDecoder(bytes.NewReader(response)).Decode(&struct{ Value any }{out}); err != nil {
		w.t.Fatalf("%s: %v", response, err)
	}
}

// run evaluates an expression in which q is document.querySelector, and video is the player's element.
func (w webKit) run(expression string, out any) {
	w.t.Helper()
	const names = "const q = (selector) => document.querySelector(selector), video = (q('sluice-player')?.shadowRoot ?? document).querySelector('video');"
	w.post("/execute/sync", map[string]any{"script": names + "return " + expression, "args": []any{}}, out)
}

// open loads a page, and collects its uncaught errors from then on.
func (w webKit) open(url string) {
	w.t.Helper()
	w.post("/url", map[string]any{"url": url}, nil)
	w.run(`void (window.uncaught = [], ['error', 'unhandledrejection'].map((type) => addEventListener(type, (e) => uncaught.push(String(e.reason ?? e.message)))))`, nil)
}

// until waits until an expression is true. The page must have had no uncaught error.
func (w webKit) until(expression string) {
	w.t.Helper()
	var page struct {
		Holds    bool
		Uncaught []string
		Text     string
	}
	defer func() {
		if !page.Holds {
			w.t.Logf("the page shows: %s", page.Text)
		}
	}()
	testwait.Within(w.t, harness.UIHangGuard, expression, func() bool {
		w.run(`{holds: !!(`+expression+`), uncaught, text: document.body.innerText}`, &page)
		return page.Holds || len(page.Uncaught) > 0
	})
	if len(page.Uncaught) > 0 {
		w.t.Fatalf("got the uncaught errors %q", page.Uncaught)
	}
}

func TestE2EWebKit(t *testing.T) {
	n := initialize(t, []string{gatewaytest.Build(t)})
	n.start("--ffmpeg", gatewaytest.Tool(t, "ffmpeg"))
	n.call(http.StatusCreated, "POST", "/v1/rooms", `{"name":"demo","public":true,"hls":true,"dvr":{"keep":3600,"viewers":true}}`, nil)
	gatewaytest.StartFFmpeg(t, n.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", FPS: 15, GOP: 15, Bitrate: "200k", Token: n.key})
	w := startWebKit(t)
	n.awaitStored("demo")

	// This browser has no WebRTC, so the pages play HLS. They must start without a click, and stay muted.
	const advances = `video && !video.paused && video.videoWidth === 320 && video.currentTime - (window.began ??= video.currentTime) > 6`
	for _, page := range []string{"/play/demo", "/embed/demo"} {
		w.open(n.URL + page)
		w.until(advances)
		w.until(`video.muted`)
	}

	w.open(n.URL + "/admin")
	w.until(`q('#token')?.checkVisibility()`)
	w.run(fmt.Sprintf(`void (q('#token').value = %q, q('#token-form button').click())`, n.key), nil)
	w.until(`q('a[href*="room=demo"]')?.checkVisibility()`)
	w.run(`q('a[href*="room=demo"]').click()`, nil)
	w.until(advances)
	var tabs []string
	w.run(`[...document.querySelectorAll('#tabs a:not([hidden])')].map((a) => a.dataset.view)`, &tabs)
	if len(tabs) < 4 {
		t.Fatalf("got the tabs %q, want all", tabs)
	}
	for _, tab := range tabs {
		link := "q('#tabs [data-view=" + tab + "]')"
		w.run(link+".click()", nil)
		w.until(link + ".ariaCurrent")
	}
}
