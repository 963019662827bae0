package negotiate_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

const (
	dataSection = "m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\nc=IN IP4 0.0.0.0\r\na=mid:d\r\n"
	dataAudio   = "m=audio 9 UDP/TLS/RTP/SAVPF 111\r\nc=IN IP4 0.0.0.0\r\na=mid:a\r\na=rtcp-mux\r\na=rtpmap:111 opus/48000/2\r\n"
)

func offerAcceptingData(t *testing.T, group, sections string) *negotiate.Offer {
	t.Helper()
	o, err := negotiate.ParseOffer([]byte("v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE " + group +
		"\r\na=ice-ufrag:abcd\r\na=ice-pwd:0123456789012345678901\r\na=fingerprint:sha-256 00" + strings.Repeat(":00", 31) + "\r\n" + sections))
	if err != nil {
		t.Fatal(err)
	}
	o.AcceptData()
	return o
}

func TestDataSectionParameters(t *testing.T) {
	for section, want := range map[string]int{
		dataSection: 64 << 10,
		dataSection + "a=max-message-size:1000\r\n":                                           1000,
		dataSection + "a=max-message-size:0\r\n":                                              256 << 10,
		dataSection + "a=max-message-size:1073741823\r\n":                                     256 << 10,
		dataSection + "a=max-message-size:-1\r\n":                                             64 << 10,
		dataSection + "a=sctp-port:5001\r\n":                                                  0,
		strings.Replace(dataSection, " 9 ", " 0 ", 1):                                         0,
		strings.Replace(dataSection, " 9 ", " 0 ", 1) + "a=bundle-only\r\n":                   64 << 10,
		strings.Replace(dataSection, "UDP/DTLS/SCTP webrtc-datachannel", "DTLS/SCTP 5000", 1): 0,
	} {
		o := offerAcceptingData(t, "a d", dataAudio+section)
		answer, _, _, err := o.AnswerViewer(sdpConfig)
		if rejected := strings.Contains(string(answer), "m=application 0 "); err != nil || o.MaxMessage() != want || rejected != (want == 0) {
			t.Errorf("%q: got the size %d, %v, want %d, with the answer\n%s", section, o.MaxMessage(), err, want, answer)
		}
		if err := o.CheckPublish(); (err != nil) != (want == 0) {
			t.Errorf("%q from a publisher: got %v", section, err)
		}
	}
}

func TestDataSectionComesFirst(t *testing.T) {
	o := offerAcceptingData(t, "d a", dataSection+dataAudio)
	viewer, _, _, err := o.AnswerViewer(sdpConfig)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := o.PlanIngest()
	if err != nil {
		t.Fatal(err)
	}
	publisher, err := o.FinishIngest(strings.ReplaceAll(plan.Offer, "actpass", "passive"), sdpConfig)
	if err != nil {
		t.Fatal(err)
	}
	for _, answer := range [][]byte{viewer, publisher} {
		first, _, _ := strings.Cut(string(answer), "m=audio 9 ")
		for _, want := range []string{"a=group:BUNDLE d a\r\n", "m=application 9 ", "a=sctp-port:5000\r\n", "a=max-message-size:65536\r\n", "a=candidate:"} {
			if !strings.Contains(first, want) {
				t.Errorf("no %q before the audio section of\n%s", want, answer)
			}
		}
	}
}

func TestPublisherHasMediaAndOneDataSection(t *testing.T) {
	second := strings.Replace(dataSection, "mid:d", "mid:e", 1)
	for group, sections := range map[string]string{"d": dataSection, "a d e": dataAudio + dataSection + second} {
		if got := problem(t, offerAcceptingData(t, group, sections).CheckPublish()); got != negotiate.ProblemNoCommonCodec {
			t.Errorf("%s: got %q", group, got)
		}
	}
}
