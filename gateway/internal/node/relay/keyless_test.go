package relay

import (
	"testing"
	"testing/synctest"
	"time"
)

// Video without keyframes reaches the other node, which would otherwise tell its viewers
// that there is no video.
func TestVideoWithoutKeyframes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, pipes: true, nodes: make(map[string]*node)}
		a, b := c.add("a", 0), c.add("b", 0)
		p := publish(t, a, "main", "session")
		run := func(seconds int) {
			for range 2 * seconds {
				p.step(false)
				time.Sleep(time.Second / 2)
				for len(p.tracks[1].keyframeRequests) > 0 {
					<-p.tracks[1].keyframeRequests
				}
			}
		}
		p.step(true)
		run(20)
		ready(t, c.pull("b", "a"))
		w := watch(t, b, "main", "video")
		run(5)
		if w.count() == 0 {
			t.Error("got no video at the other node")
		}
	})
}
