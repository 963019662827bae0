package negotiate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// singleSection returns an offer with one section that has the given formats and
// attributes.
func singleSection(kind, direction, formats, attributes string) string {
	return written(head+mline(kind, 9, "0", formats, transport, muxed, attributes), direction)
}

// An rtpmap may omit what the codec's name implies.
func TestRTPMapDefaults(t *testing.T) {
	t.Parallel()
	table := newTable(t, enableSimulcast)
	for _, tt := range []struct{ kind, offered, answered string }{
		{"audio", "OPUS/48000", "opus/48000/2"},
		{"audio", "opus", "opus/48000/2"},
		{"audio", "opus/48000/1", "opus/48000/1"},
		{"audio", "Opus / 48000 / 2", "opus/48000/2"},
		{"audio", "pcma", "PCMA/8000"},
		{"audio", "PCMU/8000/1", "PCMU/8000"},
		{"audio", "g722", "G722/8000"},
		{"video", "h264", "H264/90000"},
		{"video", "h265", "H265/90000"},
		{"video", "vp8/", "VP8/90000"},
		{"video", "vp9", "VP9/90000"},
		{"video", "av1", "AV1/90000"},
		{"audio", "opus/16000", ""},
		{"audio", "opus/48000/6", ""},
		{"audio", "PCMU/8000/2", ""},
		{"video", "H264/1000", ""},
	} {
		for _, direction := range []string{"sendonly", "recvonly"} {
			answer, refused := answerOf(t, table, singleSection(tt.kind, direction, "100", "a=rtpmap:100 "+tt.offered+"\n"), direction == "recvonly")
			if tt.answered == "" && refused != noCodec || tt.answered != "" && !strings.Contains(answer, "a=rtpmap:100 "+tt.answered+"\r\n") {
				t.Errorf("%s, %s: got %q, want %q\n%s", tt.offered, direction, refused, tt.answered, answer)
			}
		}
	}
}

// A viewer that omits a parameter plays any value of it, unless it offers a better match.
func TestAbsentFormatParameters(t *testing.T) {
	const h264, vp9, av1, h265 = webrtc.MimeTypeH264, webrtc.MimeTypeVP9, webrtc.MimeTypeAV1, webrtc.MimeTypeH265
	const high = "packetization-mode=1;profile-level-id=640028"
	for _, tt := range []struct {
		name, mime, source string
		offered            []string // fmtp of payload types 100, 101, ...
		want               uint8    // 0 if refused
	}{
		{"H264 without fmtp", h264, high, []string{""}, 100},
		{"H264 with a profile only", h264, high, []string{"profile-level-id=42e01f"}, 100},
		{"mode 1 beats a better profile", h264, high, []string{"profile-level-id=640028", "packetization-mode=1;profile-level-id=42e01f"}, 101},
		{"the profile ranks absent modes", h264, high, []string{"profile-level-id=42e01f", "profile-level-id=640028"}, 101},
		{"an absent mode beats mode 0", h264, high, []string{"packetization-mode=0", ""}, 101},
		{"mode 0 only", h264, high, []string{"packetization-mode=0"}, 0},
		{"a publisher without a mode may fragment", h264, "", []string{"packetization-mode=0", "packetization-mode=1"}, 101},
		{"a publisher without a mode, a viewer of mode 0", h264, "", []string{"packetization-mode=0"}, 100},
		{"H265 without fmtp", h265, "profile-id=2;tier-flag=1", []string{""}, 100},
		{"VP9 without fmtp", vp9, "profile-id=2", []string{""}, 100},
		{"VP9 without a profile", vp9, "profile-id=0", []string{"max-fs=12288"}, 100},
		{"VP9 with other parameters has profile 0", vp9, "profile-id=2", []string{"max-fs=12288"}, 0},
		{"VP9 that lists its profiles", vp9, "profile-id=2", []string{"", "profile-id=1"}, 0},
		{"AV1 without fmtp", av1, "profile=1", []string{""}, 100},
		{"AV1 of another profile", av1, "profile=1", []string{"profile=0"}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var formats, lines strings.Builder
			for i, fmtp := range tt.offered {
				fmt.Fprintf(&formats, " %d", 100+i)
				fmt.Fprintf(&lines, "a=rtpmap:%d %s/90000\n", 100+i, strings.TrimPrefix(tt.mime, "video/"))
				if fmtp != "" {
					fmt.Fprintf(&lines, "a=fmtp:%d %s\n", 100+i, fmtp)
				}
			}
			config := sdpConfig
			config.Prefer = []webrtc.RTPCodecCapability{capability(tt.mime, tt.source)}
			_, sections, _, err := parseOffer(t, singleSection("video", "recvonly", formats.String()[1:], lines.String())).AnswerViewer(config)
			if err != nil {
				if tt.want != 0 || problem(t, err) != negotiate.ProblemNoCommonCodec {
					t.Fatalf("got %v, want payload type %d", err, tt.want)
				}
				return
			}
			if f, _ := sections[0].Format(config.Prefer[0]); f.PayloadType != tt.want || tt.want == 0 {
				t.Errorf("got payload type %d, want %d", f.PayloadType, tt.want)
			}
		})
	}
}
