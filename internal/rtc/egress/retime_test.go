package egress

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestRetimedStartFollowsArrivalTimes(t *testing.T) {
	// A keyframe arrives while the two longest backlogs are being sent.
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
				if skips := age > 3*time.Second; frames == cam.frame == skips {
					t.Errorf("got %d of %d frames, want all unless a keyframe arrives during the backlog", frames, cam.frame)
				}
			})
		})
	}
}

// The timestamp of a B-frame is interpolated between those of the retimed frames, which are
// forgotten later. Without RTX, another timestamp would be encrypted with the same index.
func TestRetransmissionWithoutRTXKeepsItsTimestamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		s, source := v.Stream("video"), newTrack(90000)
		s.RetimeStart()
		var backlog []*packet.Packet
		for i := range uint64(10) {
			p := source.packet(base+i, uint32(i)*9000, "P")
			p.Key, p.Marker = i == 0, true
			backlog = append(backlog, p)
		}
		s.Bind(source, plainFormat, backlog)
		time.Sleep(time.Second)
		s.Write(source.packet(base+10, 9*9000-3000, "B"))
		first := client.takeRTP(videoSSRC)[10]

		var repeated int
		for range keepRetimed/time.Second + 2 {
			time.Sleep(time.Second)
			client.nack(v, videoSSRC, first.SequenceNumber)
			for _, p := range client.takeRTP(videoSSRC) {
				repeated++
				if p.Timestamp != first.Timestamp {
					t.Errorf("got the timestamp %d, want %d as before", p.Timestamp, first.Timestamp)
				}
			}
		}
		if repeated == 0 {
			t.Error("got no retransmission, want some")
		}
	})
}
