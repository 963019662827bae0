//go:build e2e && linux

package harness

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// AwaitSessions waits until the node has only healthy sessions, with that many viewers among them.
func (c *DirectCall) AwaitSessions(viewers int) {
	c.T.Helper()
	gatewaytest.Eventually(c.T, fmt.Sprint("all sessions are live without a cause, and ", viewers, " are viewers"), func() bool {
		var list struct {
			Items []struct{ Role, State, Cause string }
		}
		c.Request("GET", "/v1/rooms/duo/sessions", "", &list)
		found := 0
		for _, s := range list.Items {
			if s.State != "live" || s.Cause != "" {
				return false
			}
			if s.Role == "viewer" {
				found++
			}
		}
		return found == viewers
	})
}

// StartLocalDirectCall starts a direct call in one browser, without TURN. Only Ann has a
// microphone, because processing its audio takes most of a page's CPU.
func StartLocalDirectCall(t *testing.T) (*DirectCall, *gatewaytest.Browser, []*Guest) {
	t.Helper()
	c := StartDirectCall(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}}, `"direct":"auto"`)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	guests := []*Guest{c.Join(b, "ann", PeerCamera), c.Join(b, "bob", PeerCamera+"&audio=0")}
	c.AwaitStandby(2)
	return c, b, guests
}

// DirectCall is a room that allows direct connections, on a node of its own.
type DirectCall struct {
	T      *testing.T
	Node   *gatewaytest.Binary
	Client *http.Client
	// Machine, if set, judges the timeouts of Await.
	Machine *realtime.Machine
}

// DirectState is the response of GET /v1/rooms/{room}/direct.
type DirectState struct {
	Mode, Reason string
	Limit        int
	Standby      []string
	Peers        []struct {
		Identity    string
		Uplink      int64
		MeshBitrate int64 `json:"mesh_bitrate"`
		Paths       []struct{ Publication, Path, Cause string }
	}
}

// StartDirectCall starts a node and creates the room with the given settings.
func StartDirectCall(t *testing.T, o gatewaytest.BinaryOptions, settings string) *DirectCall {
	t.Helper()
	c := &DirectCall{T: t, Node: gatewaytest.StartBinary(t, o), Client: http.DefaultClient}
	if o.Namespace != nil {
		c.Client = o.Namespace.Client()
	}
	c.Request("POST", "/v1/rooms", `{"name":"duo",`+settings+`}`, nil)
	return c
}

// Request requires success, and decodes the response into out unless that is nil.
func (c *DirectCall) Request(method, path, body string, out any) {
	c.T.Helper()
	req, err := http.NewRequestWithContext(c.T.Context(), method, c.Node.URL+path, strings.NewReader(body))
	if err != nil {
		c.T.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.Client.Do(req)
	if err != nil {
		c.T.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err == nil && out != nil {
		err = json.Unmarshal(text, out)
	}
	if err != nil || resp.StatusCode >= 300 {
		c.T.Fatalf("%s %s: got %d %s, %v", method, path, resp.StatusCode, text, err)
	}
}

// Join opens the call page. The participant's identity and camera have its name.
func (c *DirectCall) Join(b *gatewaytest.Browser, name, query string) *Guest {
	url := fmt.Sprintf("%s/meet/duo?auto=1&name=%s&identity=%[2]s&%s", c.Node.URL, name, query)
	g := &Guest{b.Open(url, gatewaytest.PageOptions{Private: true, Light: true}), name}
	g.Resize(480, 320) // pages are drawn in software
	return g
}

// Await polls the room's state until it satisfies ok.
func (c *DirectCall) Await(what string, limit time.Duration, ok func(DirectState) bool) DirectState {
	c.T.Helper()
	tick, deadline := time.NewTicker(50*time.Millisecond), time.Now().Add(limit)
	defer tick.Stop()
	for ; ; <-tick.C {
		var s DirectState
		c.Request("GET", "/v1/rooms/duo/direct", "", &s)
		if ok(s) {
			return s
		}
		if time.Now().After(deadline) {
			fatalf := c.T.Fatalf
			if c.Machine != nil {
				fatalf = c.Machine.Fatalf
			}
			fatalf("timed out waiting for %s: got %+v", what, s)
		}
	}
}

// AwaitStandby waits until the call is direct, with n publications on standby.
func (c *DirectCall) AwaitStandby(n int) DirectState {
	c.T.Helper()
	return c.Await(fmt.Sprint(n, " publications on standby"), 2*JoinLimit, func(s DirectState) bool { return s.Mode == "direct" && len(s.Standby) == n })
}

// AwaitGateway waits until the guests play each other from the gateway.
func (c *DirectCall) AwaitGateway(reason string, guests ...*Guest) {
	c.T.Helper()
	c.Await("the reason "+reason, JoinLimit, func(s DirectState) bool { return s.Mode == "gateway" && s.Reason == reason && len(s.Standby) == 0 })
	for _, g := range guests {
		g.WaitFor(`window.sluice.call.receiver.sources.size === 0 && document.querySelector('#direct').hidden`, JoinLimit)
		g.WaitFor(PeerConnections+`.length === 0`, JoinLimit)
	}
}

// Reset turns direct connections off and on again. That ends the minute for which a call stays
// on the gateway.
func (c *DirectCall) Reset() {
	c.T.Helper()
	c.Request("PATCH", "/v1/rooms/duo", `{"direct":"off"}`, nil)
	c.Await("the reason off", JoinLimit, func(s DirectState) bool { return s.Reason == "off" })
	c.Request("PATCH", "/v1/rooms/duo", `{"direct":"auto"}`, nil)
}

// PeerConnections is a page's open connections to other browsers. The gateway is ICE-lite.
const PeerConnections = `window.__probe.connections.filter((pc) => pc.signalingState !== 'closed' && pc.remoteDescription?.sdp.includes('a=ice-lite') === false)`

// PeerCamera is the query for a small camera.
const PeerCamera = "width=320&height=180&fps=15"

// Summary returns a reader of the node's analytics.
func (c *DirectCall) Summary() SummaryReader {
	return func(path string) string {
		var body json.RawMessage
		c.Request("GET", path, "", &body)
		return string(body)
	}
}
