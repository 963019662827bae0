package uplink

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// play starts viewers of one address.
func (n *fakeNode) play(host byte, count int) (viewers []*viewer) {
	for range count {
		v := n.offer(host).answer()
		v.connected = true
		v.setFlow(mbit, true)
		viewers = append(viewers, v)
		time.Sleep(maxSumAge)
	}
	return viewers
}

func wantClosed(t *testing.T, name string, viewers []*viewer, want int) {
	t.Helper()
	synctest.Wait()
	if got := len(slices.DeleteFunc(slices.Clone(viewers), func(v *viewer) bool { return !v.closed })); got != want {
		t.Errorf("%s: got %d viewers closed, want %d", name, got, want)
	}
}

func TestLargestCallerGivesWayDownToTheMargin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 20*mbit)
		household, large := n.play(1, 3), n.play(2, 17)
		n.offer(3).done()
		wantClosed(t, "after an offer that failed", large, 0)
		unconnected := n.offer(3).answer()
		time.Sleep(2 * sampleInterval)
		wantClosed(t, "after an offer that does not connect", large, 0)
		unconnected.event.Close("")
		n.play(3, 6)
		if n.offer(3) != nil || n.offer(2) != nil {
			t.Error("two callers within the margin displace each other")
		}
		wantClosed(t, "the largest caller's newest", large[11:], 6)
		wantClosed(t, "the others", append(household, large[:11]...), 0)
	})
}

func TestLearnedLimitTakesOnlyIdleRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 0)
		viewers := n.play(1, 9)
		n.send(10, 30, 10)
		if n.offer(2) != nil {
			t.Error("a viewer has given way at a limit that may be wrong")
		}
		viewers[0].setFlow(mbit, false)
		n.send(int(idleAfter.Seconds())+1, 30, 10)
		n.play(2, 1)
		time.Sleep(sampleInterval)
		wantClosed(t, "idle", viewers[:1], 1)
	})
}

func TestIdleRateGivesWayToResumedMediaAndRelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 3*mbit)
		viewers, resuming := n.play(1, 2), n.play(1, 1)[0]
		for _, v := range viewers {
			v.setFlow(mbit, false)
		}
		time.Sleep(idleAfter / 2)
		if n.ReserveRelay("r", "n2", mbit) {
			t.Error("a viewer has given way while its publisher may be reconnecting")
		}
		time.Sleep(idleAfter)
		if !n.ReserveRelay("r", "n2", mbit) || n.Raise(resuming.event.Labels, mbit, 2*mbit) != nil {
			t.Error("got a refusal for a rate that is not sent")
		}
		wantClosed(t, "idle", viewers, 2)
	})
}

func TestRaisedRateGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 20*mbit)
		greedy := n.play(1, 5)
		var others []*viewer
		for host := range byte(8) {
			others = append(others, n.play(2+host, 1)...)
		}
		raise := func(rate int64) {
			for _, v := range greedy {
				v.setFlow(rate, true)
			}
			time.Sleep(2 * overloadReadings * sampleInterval)
		}
		raise(3 * mbit)
		wantClosed(t, "within the headroom", greedy, 0)
		raise(6 * mbit)
		wantClosed(t, "overloaded", greedy, 3)
		wantClosed(t, "the others", others, 0)
	})
}

func TestAudienceIsNotOneCaller(t *testing.T) {
	for _, credential := range []string{"", "one token for all"} {
		synctest.Test(t, func(t *testing.T) {
			n := startNode(t, 20*mbit)
			start := func(host byte, credential string) *viewer {
				v := n.offerAs(host, credential).answer()
				v.connected = true
				v.setFlow(mbit, true)
				time.Sleep(maxSumAge)
				return v
			}
			guest := start(100, "guest")
			var audience []*viewer
			for host := range byte(19) {
				audience = append(audience, start(host, credential))
			}
			if n.offerAs(101, "newcomer") != nil {
				t.Error("got a newcomer admitted in place of the audience")
			}
			guest.setFlow(8*mbit, true)
			time.Sleep(2 * overloadReadings * sampleInterval)
			wantClosed(t, "the guest that raised its rate", []*viewer{guest}, 1)
			wantClosed(t, "the audience", audience, 0)
		})
	}
}
