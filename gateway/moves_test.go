package gateway_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
)

// sessionOf waits until the node has exactly one session of the role and returns its
// path.
func (n node) sessionOf(t *testing.T, role string) string {
	t.Helper()
	for limit := time.Now().Add(waitTimeout); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		if ids := n.SessionIDs(role); len(ids) == 1 {
			return "/s/" + ids[0]
		}
	}
	t.Fatalf("timed out waiting for exactly one %s session", role)
	return ""
}

// TestViewersMissNothingOnAMove moves a viewer back and forth between two nodes that
// receive the same packets.
func TestViewersMissNothingOnAMove(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const moves = 6
		a, b := start(t), start(t)
		codec := codecNamed(t, "VP8")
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
			delivered, err := from.Reconnect(from.sessionOf(t, "viewer"), to.URL()+"/whep/demo")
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
