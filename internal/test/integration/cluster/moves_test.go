package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/fixture"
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
		if longest > 500*time.Millisecond {
			t.Errorf("a pause of %v", longest)
		}
	})
}
