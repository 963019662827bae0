//go:build e2e

// Package remotes_test tests sources and destinations.
package remotes_test

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	room        = "/v1/rooms/yard"
	source      = room + "/sources/main"
	destination = room + "/destinations/out"

	// Addresses in the simulated network.
	cameraAddress, platformAddress = "127.0.0.1:554", "127.0.0.1:1936"

	permanent  = `{"url":"rtsp://` + cameraAddress + `/stream"}`
	onDemand   = `{"url":"rtsp://` + cameraAddress + `/stream","on_demand":true}`
	toPlatform = `{"url":"rtmp://` + platformAddress + `/live","secret":"key"}`
)

type remote struct {
	Name, Target, State, Cause, Node, Creator string
	Detail, Warning                           string
	SeenFingerprint                           string `json:"seen_fingerprint"`
	Sealed                                    bool
}

func startCamera(t *testing.T, cfg camera.Config) *camera.Camera {
	t.Helper()
	l, err := sim.ClientEnv(t).ListenTCP(cameraAddress)
	if err != nil {
		t.Fatal(err)
	}
	return camera.Start(t, l, cfg)
}

// startPlatform starts a node with an RTMP port that both sides of a partition reach.
func startPlatform(t *testing.T) fixture.Node {
	t.Helper()
	return fixture.Start(t, func(c *gateway.Config) { c.RTMP, c.Env = platformAddress, &env.Env{Network: sim.Network(t).Outside()} })
}

// startNode starts a node with the room.
func startNode(t *testing.T, options ...func(*gateway.Config)) fixture.Node {
	t.Helper()
	n := fixture.Start(t, append(options, fixture.WithDialLoopback)...)
	n.WaitReady(t)
	send(t, n, "POST", "/v1/rooms", `{"name":"yard","hls":true}`, 201)
	return n
}

func stop(t *testing.T, n fixture.Node) {
	t.Helper()
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
}

func send(t *testing.T, n fixture.Node, method, path, body string, status int) fixture.Response {
	t.Helper()
	a := n.Do(t, method, path, fixture.AsJSON, body)
	if a.StatusCode != status {
		t.Fatalf("%s %s: got %d %s, want %d", method, path, a.StatusCode, a.Body, status)
	}
	return a
}

// await waits for a state and a cause, for longer than the longest backoff.
func await(t *testing.T, n fixture.Node, path, state, cause string) (r remote) {
	t.Helper()
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(100 * time.Millisecond) {
		r = fixture.Decode[remote](t, n.Do(t, "GET", path, nil, ""))
		if r.State == state && r.Cause == cause {
			return r
		}
	}
	t.Fatalf("%s: got %+v, want %s with the cause %q", path, r, state, cause)
	return r
}

// watch returns a viewer that has received video.
func watch(t *testing.T, n fixture.Node, name string) *gatewaytest.Viewer {
	t.Helper()
	v := gatewaytest.View(t, n.LocalURL(), name, fixture.CodecNamed(t, "H264"))
	wantVideo(t, v)
	return v
}

// wantVideo waits for frames that the viewer has not received yet.
func wantVideo(t *testing.T, v *gatewaytest.Viewer) {
	t.Helper()
	for len(v.Frames) > 0 {
		<-v.Frames
	}
	for range 10 {
		fixture.NextFrame(t, v)
	}
}

func wantConnections(t *testing.T, cam *camera.Camera, after time.Duration, open, accepted int) {
	t.Helper()
	time.Sleep(after)
	if cam.Connections() != open || cam.Accepted() != accepted {
		t.Fatalf("got %d connections, %d in all, want %d and %d", cam.Connections(), cam.Accepted(), open, accepted)
	}
}
