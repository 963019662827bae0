//go:build e2e

package limits_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func tokenForAllRooms(t *testing.T) string {
	t.Helper()
	return fixture.Mint(t, fixture.ClaimsWith("studio", "*", auth.Publish, auth.Subscribe))
}

// startFullLink returns a node with the live rooms "demo" and "other", and room for five viewers.
func startFullLink(t *testing.T) (fixture.Room, *gatewaytest.ClipPublisher) {
	t.Helper()
	r := fixture.StartRoom(t, withMaxEgress(fiveStreams), fixture.WithDialLoopback)
	r.Node.CreateRoom(t, "all-admin-key", `{"name":"other"}`)
	var p *gatewaytest.ClipPublisher
	for _, room := range []string{"other", "demo"} {
		p = gatewaytest.PublishClips(t, r.Node.LocalURL()+"/whip/"+room, gatewaytest.Way{Token: tokenForAllRooms(t)}, &gatewaytest.FakeEncoder("", 0, 300).Sender)
	}
	time.Sleep(5 * time.Second)
	return r, p
}

func viewWith(t *testing.T, n fixture.Node, room, token string) *gatewaytest.Viewer {
	t.Helper()
	v := gatewaytest.ViewBy(t, n.LocalURL(), room, gatewaytest.Way{Token: token}, fixture.CodecNamed(t, "VP8"))
	fixture.NextFrame(t, v)
	return v
}

func TestEgressUnsentRateGivesWay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r, p := startFullLink(t)
		r.Set(`{"wait":true}`)
		for range 5 {
			viewWith(t, r.Node, "demo", tokenForAllRooms(t))
		}
		r.Offer("overloaded", "/whep/other", tokenForAllRooms(t))
		p.Close()
		time.Sleep(15 * time.Second)
		r.Offer("overloaded", "/whep/demo", tokenForAllRooms(t)) // it would only wait too
		for range 5 {
			viewWith(t, r.Node, "other", tokenForAllRooms(t))
		}
		wantEgress(t, r.Node, 5*streamRate)
	})
}

func TestEgressIsSharedByConnectedViewers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r, _ := startFullLink(t)
		for i := range 5 {
			viewWith(t, r.Node, "demo", r.Guest(fmt.Sprint("guest", i)))
		}
		viewWith(t, r.Node, "other", tokenForAllRooms(t))
		r.Offer("overloaded", "/whep/demo", r.Guest("again"))
		time.Sleep(time.Second)
		wantEgress(t, r.Node, 5*streamRate)
	})
}

func TestEgressIsSharedWithDestinations(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r, _ := startFullLink(t)
		platform := fixture.Start(t)
		for i := range 5 {
			r.Call("", "PUT", fmt.Sprint("/v1/rooms/other/destinations/d", i), "all-admin-key", fmt.Sprintf(`{"url":"%s/whip/live%d"}`, platform.LocalURL(), i))
			fixture.WaitLive(t, platform.LocalURL(), fmt.Sprint("live", i))
		}
		time.Sleep(time.Second)
		wantEgress(t, r.Node, 5*streamRate)
		viewWith(t, r.Node, "demo", r.Guest("ann"))
		time.Sleep(time.Minute) // the destination tries again
		wantEgress(t, r.Node, 5*streamRate)
	})
}

func TestEgressForgetsStalledTrack(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n, video := fixture.Start(t, withMaxEgress("10Mbit")), gatewaytest.FakeEncoder("", 0, 2000)
		gatewaytest.PublishClips(t, n.LocalURL()+"/whip/demo", gatewaytest.Way{}, &video.Sender, fixture.HLSAudio())
		time.Sleep(5 * time.Second)
		isVideoCounted := func() bool { return 8*fixture.HLSMetric(n.Metrics(t), "sluice_egress_expected_bytes_per_second") > 1e6 }
		wantCounted := func(off bool, after time.Duration, want bool) {
			t.Helper()
			video.Off.Store(off)
			time.Sleep(after)
			session := offerTogether(t, n, "/whep/demo", 1)[0]
			if got := isVideoCounted(); got != want {
				t.Errorf("%v with video off = %t: got it counted = %t, want %t", after, off, got, want)
			}
			n.Do(t, "DELETE", fixture.PathOf(t, session), nil, "")
		}
		wantCounted(false, 0, true)
		wantCounted(true, 5*time.Second, true)
		wantCounted(true, 10*time.Second, false)
		wantCounted(false, 10*time.Second, true)
	})
}
