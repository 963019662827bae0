package negotiate_test

import (
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"
)

// Answers keep RED as it was offered, and keep in-band FEC with or without RED.
func TestAnswersKeepREDAndFEC(t *testing.T) {
	for _, c := range []struct{ name, from, to, formats, blocks string }{
		{"after Opus", "", "", "111 63", "111/111"},
		{"preferred", "SAVPF 111 63", "SAVPF 63 111", "63 111", "111/111"},
		{"capitals", "red/48000", "RED/48000", "111 63", "111/111"},
		{"three blocks", "111/111", "111/111/111", "111 63", "111/111/111"},
		{"not offered", "SAVPF 111 63", "SAVPF 111", "111", ""},
		{"mixed blocks", "111/111", "111/0", "111", ""},
		{"of another codec", "111/111", "9/9", "111", ""},
		{"another clock", "red/48000/2", "red/8000", "111", ""},
		{"no blocks", "fmtp:63 111/111", "x", "111", ""},
		{"too many blocks", "111/111", "111" + strings.Repeat("/111", 255), "111", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			offer := func(name string) string {
				return strings.Replace(string(testdata(t, "offers/chromium-156-"+name+".sdp")), c.from, c.to, 1)
			}
			_, published := ingest(t, offer("publish-h264"))
			played, sections, _, err := parseOffer(t, offer("whep-play")).AnswerViewer(sdpConfig)
			if err != nil {
				t.Fatal(err)
			}
			red := c.blocks != ""
			for answer, rest := range map[string]string{published: "\r\n", string(played): " 9 0 8\r\n"} {
				want := []string{"m=audio 9 UDP/TLS/RTP/SAVPF " + c.formats + rest, "a=fmtp:111 minptime=10;useinbandfec=1"}
				if red {
					want = append(want, "a=rtpmap:63 red/48000/2\r\na=fmtp:63 "+c.blocks+"\r\n")
				}
				for _, part := range want {
					if !strings.Contains(answer, part) {
						t.Errorf("no %q in\n%s", part, answer)
					}
				}
			}
			for _, s := range sections {
				opus, _ := s.Format(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus})
				g722, _ := s.Format(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeG722})
				if (opus.REDPayloadType == 63) != (red && s.Kind == "audio") || g722.REDPayloadType != 0 {
					t.Errorf("%s: got %+v for Opus and %+v for G722", s.Kind, opus, g722)
				}
			}
		})
	}
}
