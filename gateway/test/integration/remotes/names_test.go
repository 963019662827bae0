//go:build e2e

package remotes_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestStoredWorkOwnsItsName(t *testing.T) {
	t.Parallel()
	const path = "/v1/rooms/demo/sources/main"
	for name, store := range map[string]func(fixture.Room, *camera.Camera){
		"idle source": func(b fixture.Room, _ *camera.Camera) { b.Call("", "PUT", path, operator, onDemand) },
		"stalled source": func(b fixture.Room, cam *camera.Camera) {
			b.Call("", "PUT", path, operator, permanent)
			time.Sleep(time.Second)
			cam.Stall(true)
		},
		"live source in a room with replace": func(b fixture.Room, _ *camera.Camera) {
			b.Set(`{"conflict":"replace"}`)
			b.Call("", "PUT", path, operator, permanent)
		},
		"mix": func(b fixture.Room, _ *camera.Camera) { b.Set(`{"mix":{"name":"main"}}`) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				cam, b := startCamera(t, camera.Config{}), fixture.StartRoom(t, fixture.WithDialLoopback)
				store(b, cam)
				time.Sleep(3 * time.Second)
				b.Offer("publication-busy", "/whip/demo/main", b.Guest("eve"))
				b.Offer("", "/whip/demo/eve", b.Guest("eve"))
			})
		})
	}
}

func TestNewOwnerOfANameEndsItsGuest(t *testing.T) {
	t.Parallel()
	for name, reserve := range map[string]func(fixture.Room){
		"source": func(b fixture.Room) { b.Call("", "PUT", "/v1/rooms/demo/sources/ann", operator, permanent) },
		"mix":    func(b fixture.Room) { b.Set(`{"mix":{"name":"ann"}}`) },
		"member": func(b fixture.Room) { b.Set(`{"members":["ann"]}`) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				startCamera(t, camera.Config{})
				b := fixture.StartRoom(t, fixture.WithDialLoopback)
				taken, own := b.Offer("", "/whip/demo/ann", b.Guest("eve")), b.Offer("", "/whip/demo/bob", b.Guest("bob"))
				reserve(b)
				time.Sleep(time.Second)
				b.WantCause(taken, "publication-busy")
				b.WantCause(own, "")
			})
		})
	}
}
