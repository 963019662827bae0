//go:build e2e

package remotes_test

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const (
	operator       = "all-admin-key"
	serverAddress  = "127.0.0.1:555" // see startServer
	sourcesPerRoom = 16
)

// startServer passes each connection to serve, and then keeps it until the client closes it. It
// returns the number of open connections.
func startServer(t *testing.T, serve func(net.Conn)) (open *atomic.Int64) {
	t.Helper()
	l, err := sim.ClientEnv(t).ListenTCP(serverAddress)
	if err != nil {
		t.Fatal(err)
	}
	open = new(atomic.Int64)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				open.Add(1)
				defer open.Add(-1)
				defer c.Close()
				serve(c)
				_, _ = io.Copy(io.Discard, c)
			})
		}
	})
	t.Cleanup(func() { _ = l.Close(); serving.Wait() })
	return open
}

func tenantToken(t *testing.T) string {
	t.Helper()
	return fixture.Mint(t, fixture.ClaimsWith("acme", "acme-*", auth.Admin))
}

// storeSources fills rooms of the tenant with sources, and returns their paths.
func storeSources(t *testing.T, b fixture.Room, count, perRoom int, body string) (paths []string) {
	t.Helper()
	token := tenantToken(t)
	for i := range count {
		name := fmt.Sprint("acme-", i/perRoom)
		if i%perRoom == 0 {
			b.Node.CreateRoom(t, token, `{"name":"`+name+`"}`)
		}
		paths = append(paths, fmt.Sprintf("/v1/rooms/%s/sources/c%d", name, i))
		b.Call("", "PUT", paths[i], token, body)
	}
	return paths
}

func stateOf(b fixture.Room, path string) remote {
	b.T.Helper()
	return fixture.Decode[remote](b.T, b.Call("", "GET", path, operator, ""))
}

func wantState(b fixture.Room, path, state, cause string) {
	b.T.Helper()
	if got := stateOf(b, path); got.State != state || got.Cause != cause {
		b.T.Errorf("%s: got %+v, want %s with the cause %q", path, got, state, cause)
	}
}

func TestStalledSourcesGiveWay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const places = 256
		open := startServer(t, func(net.Conn) {})
		startCamera(t, camera.Config{})
		b := fixture.StartRoom(t, fixture.WithDialLoopback)
		stalled := storeSources(t, b, places+2*sourcesPerRoom, sourcesPerRoom, `{"url":"rtsp://`+serverAddress+`/stream"}`)
		time.Sleep(2 * time.Second)
		waiting := 0
		for _, path := range stalled {
			if stateOf(b, path).Cause == "overloaded" {
				waiting++
			}
		}
		if open.Load() != places || waiting != len(stalled)-places {
			t.Errorf("got %d connections and %d sources that wait, want %d and the rest of %d", open.Load(), waiting, places, len(stalled))
		}

		// Another room gets in before any of them times out, even one of the same tenant.
		b.Node.CreateRoom(t, tenantToken(t), `{"name":"acme-yard"}`)
		b.Call("", "PUT", "/v1/rooms/acme-yard/sources/main", tenantToken(t), permanent)
		b.Call("", "PUT", "/v1/rooms/demo/sources/main", operator, permanent)
		time.Sleep(2 * time.Second)
		wantState(b, "/v1/rooms/acme-yard/sources/main", "live", "")
		wantState(b, "/v1/rooms/demo/sources/main", "live", "")
	})
}

func TestCamerasOfOneAdministrator(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, b := startCamera(t, camera.Config{}), fixture.StartRoom(t, fixture.WithDialLoopback)
		storeSources(t, b, 100, sourcesPerRoom, permanent)
		wantConnections(t, cam, 500*time.Millisecond, 100, 100)
		b.Node.WantMetrics(t, `sluice_sources{state="live"} 100`)
	})
}

func TestStoredWorkWaitsForCapacity(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, platform := startCamera(t, camera.Config{}), startPlatform(t)
		n, load := fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler), fixture.WithDialLoopback)
		n.CreateRoom(t, "", `{"name":"yard"}`)
		gatewaytest.Publish(t, n.LocalURL(), "yard", 10, fixture.CodecNamed(t, "VP8"))
		load.Percent.Store(100)
		time.Sleep(5 * time.Second)

		send(t, n, "PUT", room+"/sources/gate", permanent, 201)
		send(t, n, "PUT", destination, `{"url":"`+platform.LocalURL()+`/whip/out"}`, 201)
		send(t, n, "PATCH", room, `{"mix":{}}`, 200)
		wantConnections(t, cam, 5*time.Second, 0, 0)
		await(t, n, room+"/sources/gate", "retrying", "overloaded")
		await(t, n, destination, "retrying", "overloaded")
		if got := len(platform.Sessions().List()); got != 0 {
			t.Errorf("got %d sessions at the destination, want none", got)
		}
		if got := send(t, n, "GET", room+"/mix", "", 200).Body; !strings.Contains(got, `"reason":"overloaded"`) {
			t.Errorf("got the mix %s, want the reason overloaded", got)
		}

		send(t, n, "PATCH", room, `{"mix":null}`, 200)
		load.Percent.Store(0)
		await(t, n, room+"/sources/gate", "live", "")
		await(t, n, destination, "live", "")
	})
}

func TestResponseHeadersAreLimited(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		startServer(t, func(c net.Conn) {
			fmt.Fprint(c, "RTSP/1.0 200 OK\r\n")
			for i := range 20 {
				fmt.Fprintf(c, "X-%d: %s\r\n", i, strings.Repeat("x", 2000))
			}
		})
		b := fixture.StartRoom(t, fixture.WithDialLoopback)
		paths := storeSources(t, b, 1, 1, `{"url":"rtsp://`+serverAddress+`/stream"}`)
		time.Sleep(500 * time.Millisecond)
		wantState(b, paths[0], "retrying", "stream-malformed")
	})
}

// Like stream keys and invites, sources and destinations belong to the room.
func TestCreator(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, b := startCamera(t, camera.Config{}), fixture.StartRoom(t, fixture.WithDialLoopback)
		startPlatform(t)
		paths := append(storeSources(t, b, 1, 1, permanent), "/v1/rooms/acme-0/destinations/out")
		b.Call("", "PUT", paths[1], tenantToken(t), toPlatform)
		time.Sleep(5 * time.Second)
		b.Node.Revoke(t, operator, `{"identity":"acme"}`)
		wantConnections(t, cam, 5*time.Second, 1, 1)
		for _, path := range paths {
			wantState(b, path, "live", "")
			if got := stateOf(b, path).Creator; got != "acme" {
				t.Errorf("%s: got the creator %q, want acme", path, got)
			}
		}
	})
}
