package sfu

import (
	"testing"
	"testing/synctest"
	"time"
)

// Players other than browsers can start at a recovery point, so video without keyframes
// is still forwarded. A recovery point never replaces a cached keyframe, and NoKeyframe
// is still diagnosed.
func TestRecoveryPoints(t *testing.T) {
	s := h264Syntax()
	point := [][]byte{s.sets[0], s.sets[1], []byte("\x06\x06\x01\xc4\x80"), s.delta}
	for _, pack := range []func(...[]byte) [][]byte{s.single, s.aggregate} {
		synctest.Test(t, func(t *testing.T) {
			in := newStream(t, s.codec)
			in.frame(1, s.aggregate(s.withHeaders(s.key)...)...)
			time.Sleep(maxCacheAge - time.Second)
			in.frame(2, pack(point...)...)
			if got := keys(in.joined()); got != "1@1KM" {
				t.Errorf("with a cached keyframe: got the start %q, want 1@1KM", got)
			}
			time.Sleep(keyframeTimeout)
			before := int(in.seq)
			in.frame(3, pack(point...)...)
			in.frame(4, pack(s.withHeaders(s.delta)...)...)
			if got, want := in.joined(), in.live.packets()[before:]; outline(got) != outline(want) {
				t.Errorf("got %q, want %q", outline(got), outline(want))
			}
			wantTrouble(t, "publisher", in.claim.Diagnose(time.Now()), NoKeyframe)
		})
	}
}
