package egress

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRetimedStartFollowsArrivalTimes(t *testing.T) {
	// A keyframe arrives while the longest backlog is being sent.
	for _, age := range []time.Duration{10 * time.Millisecond, time.Second, 3900 * time.Millisecond, 9 * time.Second} {
		t.Run(age.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				plane, v, client := start(t, gcm, defaultStreams())
				defer plane.Close()
				l, cam := newLink(client, 0, time.Hour), newCamera(0.8e6, max(120, int(age/time.Second+1)*30))
				v.Stream("video").RetimeStart()
				runCatchup(t, v, l, cam, videoFormat, age, 3*time.Second)
				last, frames := l.delivered[len(l.delivered)-1], 0
				if got, want := last.packet.Timestamp, uint32(cam.frame-1)*3000; got != want {
					t.Errorf("got the live timestamp %d, want the source's %d", got, want)
				}
				previous := int64(-1)
				for _, a := range l.delivered {
					if !a.packet.Marker {
						continue
					}
					frames++
					stamped := time.Duration(last.packet.Timestamp-a.packet.Timestamp) * time.Second / 90000
					if late := stamped - last.at.Sub(a.at); late.Abs() > 80*time.Millisecond || int64(a.packet.Timestamp) <= previous {
						t.Fatalf("frame %d: got timestamp %d after %d, %v late", frames, a.packet.Timestamp, previous, late)
					}
					previous = int64(a.packet.Timestamp)
				}
				if frames != cam.frame {
					t.Errorf("got %d frames, want %d", frames, cam.frame)
				}
			})
		})
	}
}
