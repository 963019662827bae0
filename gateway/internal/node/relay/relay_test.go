package relay

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestPacketsArriveUnchanged(t *testing.T) {
	c := newCluster(t, 0, "a", "b")
	p := publish(t, c.at("a"), "main", "s1")
	p.step(true)
	p.step(false)
	pull := c.pull("b", "a")
	ready(t, pull)
	p.flush(c.at("b"))
	for _, track := range []string{"audio", ""} {
		from, to := watch(t, c.at("a"), "main", track), watch(t, c.at("b"), "main", track)
		for range 50 {
			p.step(false)
		}
		want := 50
		if track != "audio" { // video starts at the keyframe
			want = 3 * p.frame
		}
		testwait.Eventually(t, "all packets arrive", func() bool { return from.count() == want && to.count() == want })
		if !maps.Equal(from.got, to.got) {
			t.Errorf("%q: %d packets at the source, %d here, not the same: %v %v", track, len(from.got), len(to.got), from.got, to.got)
		}
		if to.duplicates > 0 {
			t.Errorf("%q: %d packets came twice", track, to.duplicates)
		}
	}
}

func TestOnlyNewAudioIsRelayedFromItsStart(t *testing.T) {
	for age, want := range map[time.Duration]bool{100 * time.Millisecond: true, time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			c := newPipeCluster(t, "a", "b")
			p := publish(t, c.at("a"), "main", "s1")
			p.step(true)
			time.Sleep(age)
			ready(t, c.pull("b", "a"))
			p.flush(c.at("b"))
			if got := trackOf(t, c.at("b"), "main", "audio", "").First() == trackOf(t, c.at("a"), "main", "audio", "").First(); got != want {
				t.Errorf("after %v: got the first packet: %t, want %t", age, got, want)
			}
		})
	}
}
