//go:build e2e

package cluster_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// The primary encoder dies without closing its session, and is started again. One viewer is on
// the room's owner, and one on an edge.
func TestBackupTakesOverAndYields(t *testing.T) {
	t.Parallel()
	const keyframeWait = time.Second
	sim.Run(t, func(t *testing.T) {
		nodes, vp8 := fixture.StartNodes(t, 2, fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
		if resp := nodes[0].Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"room","backup":"spare"}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		var killed atomic.Bool
		primary, spare := vp8, vp8
		primary.Frame = func(n int, key bool) []byte {
			if killed.Load() {
				<-t.Context().Done()
			}
			return vp8.Frame(n, key)
		}
		spare.Frame = func(n int, key bool) []byte { return vp8.Frame(sourceSpacing+n, key) }
		gatewaytest.Publish(t, nodes[0].URL(), "room", keyframeInterval, primary)
		fixture.AwaitRegionRoom(t, nodes)
		gatewaytest.Publish(t, nodes[0].URL(), "room/spare", keyframeInterval, spare)
		var viewers []*gatewaytest.Viewer
		for _, n := range nodes {
			v, last := gatewaytest.View(t, n.URL(), "room", vp8), -1
			fixture.FollowFrames(t, v, &last, 1)
			viewers = append(viewers, v)
		}
		wantSource := func(source int, earliest, latest time.Duration) {
			t.Helper()
			start := time.Now()
			for i, v := range viewers {
				at, _ := awaitSource(t, v, source)
				if took := at.Sub(start); took < earliest || took > latest {
					t.Errorf("the viewer on %s got source %d after %v, want %v to %v", nodes[i].Name(), source, took, earliest, latest)
				}
			}
		}
		killed.Store(true)
		killedAt := time.Now()
		wantSource(1, 0, 1500*time.Millisecond+keyframeWait)
		time.Sleep(time.Until(killedAt.Add(2500 * time.Millisecond))) // until the silent session may be replaced
		gatewaytest.Publish(t, nodes[0].URL(), "room", keyframeInterval, vp8)
		wantSource(0, 10*time.Second, 15*time.Second)
	})
}

// Only the owner knows that the younger camera is on air. An edge must show it too, and so must the next owner.
func TestProgramOfSeveralCamerasIsTheSameEverywhere(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes, vp8 := fixture.StartNodes(t, 3, fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
		yard := vp8
		yard.Frame = func(n int, key bool) []byte { return vp8.Frame(sourceSpacing+n, key) }
		nodes[0].CreateRoom(t, "", `{"name":"room","program":"yard"}`)
		gatewaytest.Publish(t, nodes[0].URL(), "room/gate", keyframeInterval, vp8)
		fixture.AwaitRegionRoom(t, nodes)
		time.Sleep(time.Second)
		gatewaytest.Publish(t, nodes[0].URL(), "room/yard", keyframeInterval, yard)
		time.Sleep(time.Second)
		fixture.RequestOK(t, nodes[0].Node, "PATCH", "/v1/rooms/room", `{"program":null}`)
		wantYard := func(n fixture.Node) {
			t.Helper()
			v := gatewaytest.View(t, n.URL(), "room", vp8)
			for range 2 * keyframeInterval {
				if f := fixture.NextFrame(t, v); f.Number < sourceSpacing {
					t.Fatalf("%s: got frame %d of gate, want only yard", n.Name(), f.Number)
				}
			}
		}
		wantYard(nodes[0])
		wantYard(nodes[1])
		nodes[0].Drain(time.Minute)
		gatewaytest.Eventually(t, "the room has moved", func() bool { return nodes[0].OwnerOf("room") != nodes[0].Name() })
		wantYard(nodes[1])
		wantYard(nodes[2])
	})
}

func TestAnonymousViewersGetOnlyWhatIsOnAir(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t), fixture.WithRelayAlways)
		nodes[0].CreateRoom(t, "all-admin-key", `{"name":"demo","public":true,"wait":true}`)
		owner := fixture.Room{T: t, Node: nodes[0]}
		owner.Publish("main", "publish-key", "")
		owner.Publish("slate", "publish-key", "")
		for _, n := range nodes {
			r := fixture.Room{T: t, Node: n}
			r.Set(`{"program":null}`)
			main, program := r.Offer("", "/whep/demo/main", ""), r.Offer("", "/whep/demo", "")
			crew := r.Offer("", "/whep/demo/main", "watch-key-1")

			owner.Set(`{"program":"slate"}`)
			r.AwaitCause(main, "token-revoked")
			r.Offer("unauthorized", "/whep/demo/main", "")
			r.Offer("unauthorized", "/whep/demo/absent", "")
			r.Offer("unauthorized", "/whep/demo/main", "publish-key")
			r.Call("unauthorized", "POST", program+"/layer", "", `{"publication":"main"}`)
			slate := r.Offer("", "/whep/demo/slate", "")

			owner.Set(`{"program":"main"}`)
			r.AwaitCause(slate, "token-revoked")
			r.WantCause(program, "")
			r.WantCause(crew, "")
		}
	})
}
