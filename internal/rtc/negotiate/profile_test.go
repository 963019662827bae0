package negotiate_test

import (
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

func TestLacksProfile(t *testing.T) {
	h264 := func(profile string) webrtc.RTPCodecCapability {
		return webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeH264, SDPFmtpLine: "packetization-mode=1;profile-level-id=" + profile}
	}
	for _, tt := range []struct {
		offered, sent string
		want          bool
	}{
		{"42e01f", "42c028", false},
		{"42e01f", "4d401f", true},
		{"42e01f 4d001f", "640028", true},
		{"42e01f 64001f", "4d401f", false},
		{"640c1f", "640028", false},
		{"64001f", "f4001f", true},
		{"f4001f", "6e001f", false},
	} {
		var s negotiate.ViewerSection
		for profile := range strings.FieldsSeq(tt.offered) {
			s.Codecs = append(s.Codecs, negotiate.Codec{RTPCodecCapability: h264(profile)})
		}
		if got := s.LacksProfile(h264(tt.sent)); got != tt.want {
			t.Errorf("%s offered, %s sent: got %t, want %t", tt.offered, tt.sent, got, tt.want)
		}
		if s.LacksProfile(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8}) {
			t.Error("got a missing profile for VP8")
		}
	}
}
