package cluster_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
)

// TestViewersMissNothingOnAMove moves a viewer back and forth between two nodes that
// receive the same packets.
func TestViewersMissNothingOnAMove(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const moves = 6
		a, b := fixture.Start(t), fixture.Start(t)
		codec := fixture.CodecNamed(t, "VP8")
		gatewaytest.PublishStaying(t, "demo", 30, codec, a.URL(), b.URL())
		other := gatewaytest.ViewStaying(t, b.URL(), "demo", codec)
		<-other.Frames
		if err := other.Close(); err != nil {
			t.Fatal(err)
		}
		v := gatewaytest.ViewStaying(t, a.URL(), "demo", codec)
		f := <-v.Frames
		for first := f.Number; f.Number < first+30; { // a joining viewer may skip to the next keyframe
			f = <-v.Frames
		}
		last, at := f.Number, f.At
		var longest time.Duration
		follow := func() {
			f := <-v.Frames
			if f.Number != last+1 {
				t.Errorf("frame %d came after %d", f.Number, last)
			}
			longest = max(longest, f.At.Sub(at))
			last, at = f.Number, f.At
		}
		from, to := a, b
		for range moves {
			delivered, err := from.Reconnect(from.SessionOf(t, "viewer"), to.URL()+"/whep/demo")
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("reconnect event delivered: %t", delivered)
			for moved := false; !moved; {
				select {
				case s := <-v.Steps:
					if s.What == whep.Lost || s.What == whep.Failed {
						t.Fatalf("%+v", s)
					}
					moved = s.What == whep.Moved
				default:
					follow()
				}
			}
			from, to = to, from
		}
		for range 10 {
			follow()
		}
		t.Logf("%d moves, %d frames, longest pause %v", moves, last, longest)
		if longest > moveFreeze {
			t.Errorf("a pause of %v", longest)
		}
	})
}

// A room of 2.5 Mbit/s moves, and its publisher follows. The viewers stay on the former owner,
// the new owner and an edge.
func TestViewersMissNothingWhenThePublisherMoves(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c, small := startBalancedCluster(t, 3, fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
		large := small
		large.Frame = func(n int, key bool) []byte { return bytes.Repeat(small.Frame(n, key), 6) }
		publisher := c.publish(0, "room", large)
		fixture.AwaitRegionRoom(t, c.nodes)
		var viewers []*viewer
		for _, n := range c.nodes {
			viewers = append(viewers, playPlainly(t, n.LocalURL()+"/whep/room", large))
		}
		awaitPlaying(t, viewers...)
		c.nodes[0].Drain(time.Minute)
		publisher.Wait(t, string(whep.Moved), fixture.WaitTimeout)
		time.Sleep(time.Second)
		wantAllFrames(t, moveFreeze, viewers...)
	})
}
