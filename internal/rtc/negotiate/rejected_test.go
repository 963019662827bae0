package negotiate_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// GStreamer refuses an answer unless every section has ICE and DTLS attributes.
func TestRejectedSectionsCarryTransport(t *testing.T) {
	three := strings.ReplaceAll(plainOffer(), "BUNDLE 0 1", "BUNDLE 0 1 2")
	for name, tt := range map[string]struct{ offer, mid string }{
		"second audio":   {three + strings.ReplaceAll(plainAudio(), "a=mid:0", "a=mid:2"), "2"},
		"second video":   {three + strings.ReplaceAll(plainVideo(), "a=mid:1", "a=mid:2"), "2"},
		"data channel":   {three + "m=application 9 UDP/DTLS/SCTP webrtc-datachannel\na=mid:2\n", "2"},
		"unknown codec":  {replaced("opus/48000/2", "speex/8000"), "0"},
		"offered port 0": {replaced("m=video 9", "m=video 0"), "1"},
	} {
		t.Run(name, func(t *testing.T) {
			answer, _, _ := answerViewer(t, written(tt.offer, "recvonly"))
			got := section(t, answer, tt.mid)
			if port := strings.Fields(got)[1]; port != "0" {
				t.Errorf("got port %s, want 0", port)
			}
			for _, want := range []string{"ice-ufrag:" + sdpConfig.UFrag, "ice-pwd:" + sdpConfig.Pwd, "fingerprint:sha-256 " + sdpConfig.Fingerprint, "setup:passive"} {
				if !strings.Contains(got, "\r\na="+want+"\r\n") {
					t.Errorf("no a=%s in\n%s", want, got)
				}
			}
		})
	}
}

// A bundle-only section cannot be tagged, so the first section must carry the transport.
func TestUnusedTaggedSection(t *testing.T) {
	offer := written(replaced("opus/48000/2", "AMR/8000", "m=video 9", "m=video 0", "a=mid:1\n", "a=mid:1\na=bundle-only\n"), "recvonly")
	answer, sections, _ := answerViewer(t, offer)
	if len(sections) != 1 || sections[0].Kind != "video" {
		t.Errorf("got the sections %+v, want video alone", sections)
	}
	for _, want := range []string{"m=audio 9 ", "a=inactive\r\n", "a=rtpmap:111 AMR/8000\r\n", "a=candidate:", "a=fingerprint:"} {
		if got := section(t, answer, "0"); !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	for _, text := range []string{answer, string(negotiate.RestartReply(parseOffer(t, offer), sdpConfig))} {
		if !strings.Contains(text, "a=group:BUNDLE 0 1\r\nm=audio 9 ") && !strings.Contains(text, "a=group:BUNDLE 0 1\r\na=ice-lite") {
			t.Errorf("the first section is not the tagged one:\n%s", text)
		}
	}
}

// The attributes of rejected sections must not push an answer over its size limit.
func TestManyRejectedSections(t *testing.T) {
	var mids, sections strings.Builder
	for i := range 32 {
		mids.WriteString(" " + strconv.Itoa(i))
		sections.WriteString(strings.ReplaceAll(plainAudio(), "a=mid:0", "a=mid:"+strconv.Itoa(i)))
	}
	offer := written(head+"a=group:BUNDLE"+mids.String()+"\n"+sections.String(), "recvonly")
	if _, refused := answerOf(t, newTable(t, enableSimulcast), offer, true); refused != "" {
		t.Errorf("got %s, want an answer", refused)
	}
}
