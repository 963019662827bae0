//go:build e2e && linux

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
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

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

func TestE2EVanishedClientGoesOffline(t *testing.T) { loseClients(t) }

// loseClients kills one client, and then takes away the network of three, so that the node gets
// no FIN or RST from them. It returns how long each identity stayed online.
func loseClients(t *testing.T) map[string]time.Duration {
	t.Helper()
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

	curl := gatewaytest.StartProcess(t, "curl", remote.Command(t.Context(), "curl", "-sN", "--noproxy", "*", "-H", "Authorization: Bearer "+callToken(t, "killed"), url), nil)
	watcher.WantPresence("killed", true)
	start := time.Now()
	_ = curl.Signal(syscall.SIGKILL)
	watcher.WantPresence("killed", false)
	took := map[string]time.Duration{"killed": time.Since(start)}

	fixture.ConnectCallDevice(t, from(remote, fixture.HTTP1), url, callToken(t, "sse"))
	fixture.ConnectCallDevice(t, from(remote, fixture.HTTP2), url, callToken(t, "sse-h2"))
	holdWebSocket(t, from(remote, fixture.HTTP1), n.URL, "websocket")
	for _, identity := range []string{"sse", "sse-h2", "websocket"} {
		watcher.WantPresence(identity, true)
	}
	// This is the worst case, because the next heartbeat is a whole interval away.
	runIn(t, remote.Command(t.Context(), "ip", "address", "flush", "dev", "wan"))
	start = time.Now()
	for range 3 {
		var status presence.Status
		watcher.Receive("presence.changed", &status)
		if status.Online {
			t.Fatalf("got %+v, want it offline", status)
		}
		took[status.Identity] = time.Since(start)
	}
	return took
}

func runIn(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", cmd.Args, err, out)
	}
}

// TestE2ERingInCluster runs three nodes as processes, and kills the one that placed a call.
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

	admin := fixture.Mint(t, fixture.ClaimsWith("operator", "*", auth.Admin))
	for _, n := range c.Nodes {
		gatewaytest.Eventually(t, n.Name+" knows that all nodes vote", func() bool {
			var status struct{ Voters []string }
			return json.Unmarshal(harness.RequestWithToken(t, "GET", n.URL+"/v1/cluster", admin, "", 200), &status) == nil && len(status.Voters) == len(c.Nodes)
		})
	}
	victim := c.Leader()
	survivor := harness.OtherNodes(c, victim)[0]
	knowsBob := func() bool {
		var list struct{ Items []presence.Status }
		return json.Unmarshal(harness.RequestWithToken(t, "GET", victim.URL+"/v1/presence?identities=bob", callToken(t, "ann"), "", 200), &list) == nil && list.Items[0].Online
	}
	bob := connect(survivor, "bob", "")
	watcher := connect(survivor, "watcher", "?watch=ann")
	connect(victim, "ann", "")
	watcher.WantPresence("ann", true)
	gatewaytest.Eventually(t, "the leader knows who is online", knowsBob)
	call := post(victim, "ann", "", `{"to":["bob"]}`, 201)
	post(victim, "bob", "/"+call.ID+"/accept", "", 201)
	bob.WantCall(call, "ringing", "accepted")
	victim.Kill()
	watcher.WantPresence("ann", false)
	post(survivor, "bob", "/"+call.ID+"/hangup", "", 200)
	bob.WantCall(call, "ended")
	gatewaytest.Eventually(t, "the room is deleted", func() bool {
		var rooms struct{ Items []any }
		return json.Unmarshal(harness.RequestWithToken(t, "GET", survivor.URL+"/v1/rooms", admin, "", 200), &rooms) == nil && len(rooms.Items) == 0
	})

	victim.Start()
	victim.WaitReady(harness.JoinLimit)
	gatewaytest.Eventually(t, "the restarted node knows who is online", knowsBob)
}
