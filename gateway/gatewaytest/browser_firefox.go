//go:build linux

package gatewaytest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
)

// firefoxTimeout limits the start of Firefox and each page load.
const firefoxTimeout = 2 * time.Minute

// firefoxPrefs leave ICE at its defaults. Remote control itself switches off
// updates, telemetry and most other background requests; the last group covers the rest.
const firefoxPrefs = `
user_pref("media.navigator.streams.fake", true);
user_pref("media.navigator.permission.disabled", true);
user_pref("media.autoplay.default", 0);
user_pref("media.cubeb.force_null_context", true);

user_pref("browser.newtabpage.enabled", false);
user_pref("browser.startup.page", 0);
user_pref("dom.ipc.processPrelaunch.enabled", false);

user_pref("app.normandy.enabled", false);
user_pref("app.shield.optoutstudies.enabled", false);
user_pref("services.settings.server", "data:,#remote-settings-dummy/v1");
user_pref("browser.region.update.enabled", false);
user_pref("media.gmp-manager.updateEnabled", false);
user_pref("network.captive-portal-service.enabled", false);
user_pref("network.connectivity-service.enabled", false);
user_pref("network.dns.disabled", true);
user_pref("network.trr.mode", 5);
`

// Firefox is a headless Firefox with a fake camera and microphone, driven by WebDriver BiDi.
type Firefox struct {
	t testing.TB

	mu     sync.Mutex // guards the fields below; held for one command
	conn   *websocket.Conn
	lastID int
}

// StartFirefox starts a Firefox that is stopped when the test ends. It runs in a
// namespace, so it can reach only the test's network. Firefox does not use loopback for
// media, so the namespace needs another address and a default route.
func StartFirefox(t testing.TB, ns *Namespace) *Firefox {
	t.Helper()
	profile := t.TempDir()
	if err := os.WriteFile(filepath.Join(profile, "user.js"), []byte(firefoxPrefs), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := ns.Command(context.Background(), Tool(t, "firefox-esr"), "--headless", "--no-remote", "--profile", profile, "--remote-debugging-port", "0")
	cmd.Env = append(os.Environ(), "HOME="+profile, "MOZ_CRASHREPORTER_DISABLE=1", "MOZ_HEADLESS_WIDTH=800", "MOZ_HEADLESS_HEIGHT=600",
		"MOZ_REMOTE_SETTINGS_DEVTOOLS=1") // or services.settings.server is ignored
	listening := make(chan string, 1)
	process := StartProcess(t, "firefox", cmd, func(line string) bool {
		if url, ok := strings.CutPrefix(line, "WebDriver BiDi listening on "); ok {
			listening <- url
		}
		return true
	})
	ctx, cancel := context.WithTimeout(t.Context(), firefoxTimeout)
	defer cancel()
	var url string
	select {
	case url = <-listening:
	case <-process.Done():
		t.Fatalf("firefox ended at once: %v", process.Err())
	case <-ctx.Done():
		t.Fatalf("firefox did not listen within %v", firefoxTimeout)
	}
	client := &http.Client{Transport: &http.Transport{DialContext: ns.Dial}}
	conn, _, err := websocket.Dial(ctx, url+"/session", &websocket.DialOptions{HTTPClient: client})
	if err != nil {
		t.Fatalf("firefox: %v", err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	conn.SetReadLimit(16 << 20)
	f := &Firefox{t: t, conn: conn}
	f.mustCall("session.new", object{"capabilities": object{}}, nil)
	return f
}

// object is a JSON object.
type object = map[string]any

// call sends a command and stores its result in out, which may be nil. The
// session subscribes to no events, so the next message is the response.
func (f *Firefox) call(ctx context.Context, method string, params object, out any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lastID++
	if err := wsjson.Write(ctx, f.conn, object{"id": f.lastID, "method": method, "params": params}); err != nil {
		return fmt.Errorf("firefox: %s: %w", method, err)
	}
	response := struct {
		Error, Message string
		Result         any
	}{Result: out}
	if err := wsjson.Read(ctx, f.conn, &response); err != nil {
		return fmt.Errorf("firefox: %s: %w", method, err)
	}
	if response.Error != "" {
		return fmt.Errorf("firefox: %s: %s: %s", method, response.Error, response.Message)
	}
	return nil
}

func (f *Firefox) mustCall(method string, params object, out any) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), firefoxTimeout)
	defer cancel()
	if err := f.call(ctx, method, params, out); err != nil {
		f.t.Fatal(err)
	}
}

// Open opens a page in its own window and waits until it has loaded. The page
// supports Close, Eval and the methods that read the probe. Screenshot, Resize,
// Navigate, CloseTab and the options Private and Decoded need Chromium.
func (f *Firefox) Open(url string, o PageOptions) *Page {
	f.t.Helper()
	settings, err := json.Marshal(o.settings())
	if err != nil {
		f.t.Fatal(err)
	}
	var window struct{ Context string }
	f.mustCall("browsingContext.create", object{"type": "window"}, &window)
	f.mustCall("script.addPreloadScript", object{
		"functionDeclaration": fmt.Sprintf("() => { window.__settings = %s;\n%s }", settings, probe),
		"contexts":            []string{window.Context},
	}, nil)
	f.mustCall("browsingContext.navigate", object{"context": window.Context, "url": url, "wait": "complete"}, nil)
	return &Page{t: f.t, ctx: f.t.Context(), URL: url, firefox: &firefoxWindow{f, window.Context}}
}

// firefoxWindow is the browsing context of a Page.
type firefoxWindow struct {
	browser *Firefox
	id      string
}

// evaluate returns the value of an expression that resolves to a string.
func (w *firefoxWindow) evaluate(ctx context.Context, expression string) (string, error) {
	var out struct {
		Result           struct{ Value string }
		ExceptionDetails *struct{ Text string }
	}
	err := w.browser.call(ctx, "script.evaluate", object{"expression": expression, "target": object{"context": w.id}, "awaitPromise": true}, &out)
	if err == nil && out.ExceptionDetails != nil {
		err = fmt.Errorf("firefox: %s", out.ExceptionDetails.Text)
	}
	return out.Result.Value, err
}

func (w *firefoxWindow) close() {
	w.browser.t.Helper()
	// Closing the window at once would cut off the page's pagehide listener.
	w.browser.mustCall("browsingContext.navigate", object{"context": w.id, "url": "about:blank", "wait": "complete"}, nil)
	w.browser.mustCall("browsingContext.close", object{"context": w.id}, nil)
}
