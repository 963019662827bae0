package sfu

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// joinRecorder is a viewer that also records whether it was started without pacing.
type joinRecorder struct {
	viewer
	joined bool
}

func (v *joinRecorder) Join(src packet.Source, f packet.Format, packets []*packet.Packet) {
	v.joined = true
	v.viewer.Join(src, f, packets)
}

// A publisher moves to this node, and its whole keyframe arrives before it takes over. The
// keyframe must wait neither for the next frame nor for the pacer.
func TestTakeoverFromRelayedPublisherSendsKeyframeAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		live(t, rs, "r", "", ClaimConfig{Session: "old", Video: true, Relayed: &Relayed{Path: []string{"n1"}}})
		v := &joinRecorder{}
		subscribe(t, rs, "r").start([kinds]sink{video: {out: v, format: plays("video/VP8")}})
		next := publish(t, rs, "r", "", ClaimConfig{Session: "next", Video: true})
		wantErr(t, "start", next.Start(), nil)
		next.src.write(datagram(500, 4000, vp8Key))
		synctest.Wait()
		if v.from() != next.track || !slices.Equal(v.seqs(), []uint16{500}) || !v.joined {
			t.Errorf("got the packets %v (unpaced: %t), want the new publisher's keyframe unpaced", v.seqs(), v.joined)
		}
	})
}

// A publisher without a keyframe waits only while the relayed one still sends. After the loss of
// that one's node, waiting would withhold the audio for nothing.
func TestTakeoverFromSilentRelayedPublisher(t *testing.T) {
	for name, tt := range map[string]struct{ silent, wait time.Duration }{
		"sending":        {0, firstKeyframeWait},
		"falling silent": {takeoverSilence - time.Second, time.Second},
		"silent":         {takeoverSilence, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rs := newRooms(t, Config{})
				old := live(t, rs, "r", "", ClaimConfig{Session: "old", Video: true, Relayed: &Relayed{Path: []string{"n1"}}})
				time.Sleep(tt.silent)
				next := publish(t, rs, "r", "", ClaimConfig{Session: "next", Video: true})
				start := time.Now()
				wantErr(t, "start", next.Start(), nil)
				if tt.silent == 0 {
					time.Sleep(time.Second)
					old.src.write(datagram(101, 91000, vp8Key))
				}
				<-old.ended
				if got := time.Since(start); got != tt.wait {
					t.Errorf("got a takeover after %v, want %v", got, tt.wait)
				}
			})
		})
	}
}
