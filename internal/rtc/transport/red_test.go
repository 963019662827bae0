package transport

import (
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

func TestREDAndOpusAreOneTrack(t *testing.T) {
	r := &recorder{}
	in := newInbound(r, []*inboundSection{{
		kind: "audio", codec: negotiate.Codec{PayloadType: 111}, redPayloadType: 63, layers: []*inboundLayer{{}},
	}})
	for i, pt := range []uint8{63, 111, 63} {
		in.receive(packetOf(t, rtp.Header{PayloadType: pt, SequenceNumber: uint16(i), SSRC: 1}, "x"), time.Now())
		if len(r.tracks) != 1 {
			t.Fatalf("got %d tracks, want 1", len(r.tracks))
		}
		if p, _ := next(t, r.tracks[0]); p.PayloadType != pt {
			t.Errorf("packet %d: got payload type %d, want %d", i, p.PayloadType, pt)
		}
	}
	if track := r.tracks[0]; track.PayloadType != 111 || track.REDPayloadType != 63 {
		t.Errorf("got payload types %d and %d, want 111 and 63", track.PayloadType, track.REDPayloadType)
	}
}
