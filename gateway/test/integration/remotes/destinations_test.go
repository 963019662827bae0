//go:build e2e

package remotes_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestDestination(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, platform, n := startCamera(t, camera.Config{}), startPlatform(t), startNode(t)
		send(t, n, "PUT", destination, toPlatform, 201)
		await(t, n, destination, "idle", "")
		send(t, n, "PUT", source, onDemand, 201)
		await(t, n, destination, "live", "")
		fixture.WaitLive(t, platform.LocalURL(), "live")
		watch(t, platform, "live").Close(t)
		wantConnections(t, cam, 35*time.Second, 1, 1)

		stop(t, platform)
		await(t, n, destination, "retrying", "unreachable")
		platform = startPlatform(t)
		await(t, n, destination, "live", "")
		fixture.WaitLive(t, platform.LocalURL(), "live")

		send(t, n, "PUT", destination, `{"enabled":false,`+toPlatform[1:], 200)
		wantConnections(t, cam, 32*time.Second, 0, 1)
		if platform.IsLive("live") {
			t.Error("a disabled destination is live")
		}
	})
}

func TestWHEPToWHIP(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		other, n := startPlatform(t), startNode(t)
		gatewaytest.Publish(t, other.LocalURL(), "in", 10, fixture.CodecNamed(t, "VP8"))
		send(t, n, "PUT", source, `{"url":"`+other.LocalURL()+`/whep/in"}`, 201)
		send(t, n, "PUT", destination, `{"url":"`+other.LocalURL()+`/whip/out"}`, 201)
		await(t, n, destination, "live", "")
		fixture.WaitLive(t, other.LocalURL(), "out")
		wantVideo(t, gatewaytest.View(t, other.LocalURL(), "out", fixture.CodecNamed(t, "VP8")))
	})
}
