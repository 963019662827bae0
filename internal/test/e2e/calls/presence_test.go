//go:build e2e && long && linux

package calls_test

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/calls"
	"github.com/sluicemedia/sluice/internal/calls/presence"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
)

const offlineLimit = 20 * time.Second

// signingFlags makes a node accept the tokens of mint.
func signingFlags(t *testing.T) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	fixture.WriteFile(t, file, fixture.SigningSecret)
	return []string{"--auth-key-file", file, "--turn", "off"}
}

func callToken(t *testing.T, identity string) string {
	t.Helper()
	return fixture.Mint(t, fixture.ClaimsWith(identity, "*", auth.Call))
}

// holdWebSocket keeps an identity online over a WebSocket until the test ends.
func holdWebSocket(t *testing.T, client *http.Client, base, identity string) {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), base+"/v1/me/events", &websocket.DialOptions{
		HTTPClient: client, Subprotocols: []string{"sluice.events", "bearer." + callToken(t, identity)},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := conn.Read(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	conn.CloseRead(t.Context()) // answers pings
}

// TestE2EVanishedClientGoesOffline lets the token of one client expire, kills another, and
// then takes away the network of three, so that the node gets no FIN or RST from them.
func TestE2EVanishedClientGoesOffline(t *testing.T) {
	lab := gatewaytest.NewLab(t)
	server, remote := lab.Namespace("server"), lab.Namespace("client")
	lab.Veth("wan", server, netip.MustParsePrefix("10.9.0.1/24"), remote, netip.MustParsePrefix("10.9.0.2/24"))
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: "10.9.0.1", Namespace: server, Flags: signingFlags(t)})
	url := n.URL + "/v1/me/events"
	from := func(ns *gatewaytest.Namespace, version fixture.HTTPVersion) *http.Client {
		client := version.Client(t)
		client.Transport.(*http.Transport).DialContext = ns.Dial
		return client
	}
	watcher := fixture.ConnectCallDevice(t, from(server, fixture.HTTP1), url+"?watch=killed,sse,sse-h2,websocket", callToken(t, "watcher"))

	claims := fixture.ClaimsWith("killed", "*", auth.Call)
	claims.Expires = time.Now().Add(3 * time.Second)
	fixture.ConnectCallDevice(t, from(remote, fixture.HTTP2), url, fixture.Mint(t, claims)).WaitEnd(t)
	watcher.WantPresence("killed", true)
	watcher.WantPresence("killed", false)

	curl := gatewaytest.StartProcess(t, "curl", remote.Command(t.Context(), "curl", "-sN", "--noproxy", "*", "-H", "Authorization: Bearer "+callToken(t, "killed"), url), nil)
	watcher.WantPresence("killed", true)
	start := time.Now()
	_ = curl.Signal(syscall.SIGKILL)
	watcher.WantPresence("killed", false)
	checkOffline(t, "killed", time.Since(start))

	fixture.ConnectCallDevice(t, from(remote, fixture.HTTP1), url, callToken(t, "sse"))
	fixture.ConnectCallDevice(t, from(remote, fixture.HTTP2), url, callToken(t, "sse-h2"))
	holdWebSocket(t, from(remote, fixture.HTTP1), n.URL, "websocket")
	for _, identity := range []string{"sse", "sse-h2", "websocket"} {
		watcher.WantPresence(identity, true)
	}
	harness.Pause(t, 16500*time.Millisecond) // just after the second heartbeat, which is the worst case
	if len(watcher.Events) > 0 {
		t.Fatalf("got %+v while all clients were connected", <-watcher.Events)
	}
	runIn(t, remote.Command(t.Context(), "ip", "address", "flush", "dev", "wan"))
	start = time.Now()
	for range 3 {
		var status presence.Status
		watcher.Receive("presence.changed", &status)
		checkOffline(t, status.Identity, time.Since(start))
	}
}

func runIn(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", cmd.Args, err, out)
	}
}

func checkOffline(t *testing.T, identity string, took time.Duration) {
	t.Helper()
	t.Logf("%s: offline after %v", identity, took.Round(time.Millisecond))
	if took > offlineLimit {
		t.Errorf("%s: got offline after %v, want at most %v", identity, took, offlineLimit)
	}
}

// TestE2ERingInCluster runs three nodes as processes. It checks that presence writes
// nothing, times the ring between each pair, and kills the node that placed two calls.
func TestE2ERingInCluster(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: signingFlags(t)})
	post := func(n *gatewaytest.Member, identity, path, body string, status int) (call calls.Call) {
		t.Helper()
		_ = json.Unmarshal(harness.RequestWithToken(t, "POST", n.URL+"/v1/calls"+path, callToken(t, identity), body, status), &call)
		return call
	}
	connect := func(n *gatewaytest.Member, identity, query string) *fixture.CallDevice {
		t.Helper()
		return fixture.ConnectCallDevice(t, fixture.HTTP1.Client(t), n.URL+"/v1/me/events"+query, callToken(t, identity))
	}
	applied := func() float64 {
		index, err := c.Leader().Metric(t.Context(), "sluice_registry_applied_index", "")
		if err != nil {
			t.Fatal(err)
		}
		return index
	}
	harness.Pause(t, 6*time.Second) // the nodes store their first keys
	before := applied()
	devices := map[*gatewaytest.Member]*fixture.CallDevice{}
	for _, n := range c.Nodes {
		devices[n] = connect(n, "on-"+n.Name, "")
		holdWebSocket(t, fixture.HTTP1.Client(t), n.URL, "socket-"+n.Name)
		connect(n, "brief", "").Close()
	}
	harness.Pause(t, 17*time.Second)
	if after := applied(); after != before {
		t.Errorf("connections and two heartbeats: got %v registry writes, want 0", after-before)
	}

	var slowest time.Duration
	for _, from := range c.Nodes {
		for _, to := range harness.OtherNodes(c, from) {
			start := time.Now()
			call := post(from, "ann", "", `{"to":["on-`+to.Name+`"]}`, 201)
			devices[to].WantCall(call, "ringing")
			slowest = max(slowest, time.Since(start))
			post(to, "on-"+to.Name, "/"+call.ID+"/decline", "", 200)
			devices[to].WantCall(call, "declined")
		}
	}
	t.Logf("the slowest of 6 rings between nodes took %v", slowest.Round(time.Millisecond))
	if slowest > 300*time.Millisecond {
		t.Errorf("got a ring after %v, want at most 300 ms", slowest)
	}

	victim := c.Leader()
	survivor := harness.OtherNodes(c, victim)[0]
	bob := connect(survivor, "bob", "")
	watcher := connect(survivor, "watcher", "?watch=on-"+victim.Name)
	answered := post(victim, "ann", "", `{"to":["bob"]}`, 201)
	post(victim, "bob", "/"+answered.ID+"/accept", "", 201)
	bob.WantCall(answered, "ringing", "accepted")
	unanswered := post(victim, "cy", "", `{"to":["bob"],"timeout_ms":8000}`, 201)
	bob.WantCall(unanswered, "ringing")
	victim.Kill()
	start := time.Now()
	watcher.WantPresence("on-"+victim.Name, false)
	checkOffline(t, "a client of the killed leader", time.Since(start))
	bob.WantCall(unanswered, "missed")
	post(survivor, "ann", "/"+answered.ID+"/join", "", 201)
	bob.WantCall(answered, "ended") // nobody entered the room
	admin := fixture.Mint(t, fixture.ClaimsWith("operator", "*", auth.Admin))
	gatewaytest.Eventually(t, "the room is deleted", func() bool {
		var rooms struct{ Items []any }
		return json.Unmarshal(harness.RequestWithToken(t, "GET", survivor.URL+"/v1/rooms", admin, "", 200), &rooms) == nil && len(rooms.Items) == 0
	})

	victim.Start()
	victim.WaitReady(offlineLimit)
	gatewaytest.Eventually(t, "the restarted node knows who is online", func() bool {
		var list struct{ Items []presence.Status }
		return json.Unmarshal(harness.RequestWithToken(t, "GET", victim.URL+"/v1/presence?identities=bob", callToken(t, "ann"), "", 200), &list) == nil && list.Items[0].Online
	})
}
