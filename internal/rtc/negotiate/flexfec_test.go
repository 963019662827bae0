package negotiate_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestAnswerDeclaresFlexFEC(t *testing.T) {
	for _, c := range []struct {
		name, from, to string
		accept, want   bool
	}{
		{"Chromium", "", "", true, true},
		{"capitals", "flexfec-03", "FlexFEC-03", true, true},
		{"not accepted", "", "", false, false},
		{"the final format", "flexfec-03", "flexfec", true, false},
		{"another clock", "flexfec-03/90000", "flexfec-03/8000", true, false},
		{"not in the media line", "rtpmap:49 flexfec", "rtpmap:29 flexfec", true, false},
		{"the type of a codec", "rtpmap:49 flexfec", "rtpmap:96 flexfec", true, false},
		{"no transport-wide feedback", "transport-wide-cc", "other", true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			offer := parseOffer(t, strings.ReplaceAll(string(testdata(t, "offers/chromium-156-whep-play.sdp")), c.from, c.to))
			if c.accept {
				offer.AcceptFEC()
			}
			answer, sections, _, err := offer.AnswerViewer(sdpConfig)
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range sections {
				if want := c.want && s.Kind == "video"; (s.FECSSRC != 0) != want || (s.FECPayloadType == 49) != want {
					t.Errorf("%s: got the SSRC %d and the payload type %d, want FlexFEC: %v", s.Kind, s.FECSSRC, s.FECPayloadType, want)
				}
				if s.Kind != "video" {
					continue
				}
				for _, part := range []string{
					" 49\r\n", "a=rtpmap:49 flexfec-03/90000\r\na=fmtp:49 repair-window=",
					fmt.Sprintf("a=ssrc-group:FEC-FR %d %d\r\n", s.SSRC, s.FECSSRC), fmt.Sprintf("a=ssrc:%d cname:", s.FECSSRC),
				} {
					if got := strings.Contains(string(answer), part); got != c.want {
						t.Errorf("got %q in the answer: %v, want %v\n%s", part, got, c.want, answer)
					}
				}
			}
		})
	}
}
