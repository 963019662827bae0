package transport

import (
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// Audio and video may use the same payload type if their SSRCs are announced.
func TestSharedPayloadType(t *testing.T) {
	offer := "v=0\na=group:BUNDLE v a\na=ice-ufrag:test\na=ice-pwd:" + strings.Repeat("p", 22) +
		"\na=fingerprint:sha-256 " + strings.Repeat("AB", 32) + "\na=rtcp-mux\n" +
		"m=video 9 UDP/TLS/RTP/SAVPF 96 97\na=mid:v\na=rtpmap:96 VP8/90000\na=rtpmap:97 rtx/90000\na=fmtp:97 apt=96\na=ssrc-group:FID 1 3\n" +
		"m=audio 9 UDP/TLS/RTP/SAVPF PT\na=mid:a\na=rtpmap:PT opus/48000/2\na=ssrc:2 cname:c\n"
	for text, pt := range map[string]uint8{"96": 96, "97": 97} {
		o, err := negotiate.ParseOffer([]byte(strings.ReplaceAll(offer, "PT", text)))
		if err != nil {
			t.Fatal(err)
		}
		plan, err := o.PlanIngest()
		if err != nil {
			t.Fatal(err)
		}
		r := &recorder{}
		in := newInbound(r, sectionsOf(o, plan))
		in.receive(packetOf(t, rtp.Header{PayloadType: 96, SSRC: 1}, "video"), time.Now())
		in.receive(packetOf(t, rtp.Header{PayloadType: pt, SSRC: 2}, "audio"), time.Now())
		in.receive(packetOf(t, rtp.Header{PayloadType: 97, SSRC: 3}, "\x00\x09again"), time.Now())
		in.receive(packetOf(t, rtp.Header{PayloadType: pt, SSRC: 4}, "unknown"), time.Now())
		if len(r.tracks) != 2 {
			t.Fatalf("audio as %d: got %d tracks, want 2", pt, len(r.tracks))
		}
		for _, track := range r.tracks {
			_, first := next(t, track)
			_, second := next(t, track)
			if want := map[string]string{"video": "again"}[track.Kind]; first != track.Kind || second != want {
				t.Errorf("audio as %d: the %s track got %q and %q, want %q and %q", pt, track.Kind, first, second, track.Kind, want)
			}
		}
	}
}
