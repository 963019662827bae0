package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// whepOfferChecks returns the checks of the contents of a viewer's offer.
func whepOfferChecks() []Check {
	return []Check{
		{
			ID: "WHEP-POST-07", Section: "WHEP 4.3.7", Level: Client, Stage: Live,
			What: "an offer with every codec of a browser, thirty payload types or more, is answered quickly",
			Run:  whepManyCodecs,
		},
		{
			ID: "WHEP-POST-08", Section: "Sluice", Level: Choice, Stage: Live,
			What: "an offer with an additional data channel section is accepted",
			Run:  whepDataChannel,
		},
		{
			ID: "WHEP-POST-09", Section: "Sluice", Level: Choice, Stage: Live,
			What: "an audio-only or video-only offer is served with that kind",
			Run:  whepOneKind,
		},
		{
			ID: "WHEP-POST-10", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the WHEP URL of a room parallels its WHIP URL",
			Run:  whepOneURL,
		},
		{
			ID: "WHEP-POST-11", Section: "WHEP 4.3.2", Level: Choice, Stage: Live,
			What: "an offer without the published codec gets a 422 that names the codec, and not 406, which is a counter-offer",
			Run:  whepNoCommonCodec,
		},
		{
			ID: "WHEP-POST-12", Section: "Sluice", Level: Choice, Stage: Live,
			What: "the answer keeps the player's section order",
			Run:  whepOrder,
		},
	}
}

// manyCodecs returns a video section with every codec that a browser offers, each with
// RTX.
func manyCodecs() Media {
	m := Media{Kind: "video", MID: "1", Direction: "recvonly"}
	var lines, formats strings.Builder
	for i, codec := range []struct{ name, fmtp string }{
		{"VP8", ""},
		{"VP9", "profile-id=0"},
		{"VP9", "profile-id=2"},
		{"H264", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42001f"},
		{"H264", "level-asymmetry-allowed=1;packetization-mode=0;profile-level-id=42001f"},
		{"H264", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"},
		{"H264", "level-asymmetry-allowed=1;packetization-mode=0;profile-level-id=42e01f"},
		{"H264", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=4d001f"},
		{"H264", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=64001f"},
		{"H265", "level-id=93;profile-id=1;tier-flag=0;tx-mode=SRST"},
		{"AV1", "level-idx=5;profile=0;tier=0"},
	} {
		pt := 35 + 2*i
		if pt > 63 {
			pt += 33 // 64 to 95 conflict with RTCP
		}
		fmt.Fprintf(&formats, "%d %d ", pt, pt+1)
		fmt.Fprintf(&lines, "a=rtpmap:%d %s/90000\r\n", pt, codec.name)
		for _, feedback := range []string{"goog-remb", "transport-cc", "ccm fir", "nack", "nack pli"} {
			fmt.Fprintf(&lines, "a=rtcp-fb:%d %s\r\n", pt, feedback)
		}
		if codec.fmtp != "" {
			fmt.Fprintf(&lines, "a=fmtp:%d %s\r\n", pt, codec.fmtp)
		}
		fmt.Fprintf(&lines, "a=rtpmap:%d rtx/90000\r\na=fmtp:%d apt=%d\r\n", pt+1, pt+1, pt)
	}
	formats.WriteString("112 113 114")
	lines.WriteString("a=rtpmap:112 red/90000\r\na=rtpmap:113 rtx/90000\r\na=fmtp:113 apt=112\r\na=rtpmap:114 ulpfec/90000\r\n")
	m.Formats, m.Codecs = formats.String(), lines.String()
	return m
}

// latencyAttempts is the number of attempts to get a quick answer, so that other load
// on the machine does not fail the check.
const latencyAttempts = 6

func whepManyCodecs(t *T) {
	limit := 2 * time.Second
	if t.Strict() {
		limit = 300 * time.Millisecond
	}
	var best time.Duration
	for n := range latencyAttempts {
		r := t.postOffer(t.Room.WHEP, Offer(opusSection("recvonly"), manyCodecs()))
		if !t.Want(r, "201", Is(http.StatusCreated)) {
			return
		}
		if n == 0 || r.Took < best {
			best = r.Took
		}
		if best < limit {
			return
		}
	}
	t.Errorf("expected an answer within %v in one of %d tries, got %v", limit, latencyAttempts, best)
}

// dataSection returns a data channel section.
func dataSection() Media {
	return Media{Kind: "application", MID: "2", Direction: "sendrecv", Formats: "webrtc-datachannel", Codecs: "a=sctp-port:5000\r\na=max-message-size:262144\r\n"}
}

// withData returns an offer for sections that include a dataSection.
func withData(sections ...Media) string {
	return Edit(Edit(Offer(sections...), "m=application 9 UDP/TLS/RTP/SAVPF", "m=application 9 UDP/DTLS/SCTP"), "a=rtcp-mux\r\na=sendrecv\r\na=msid:stream track2\r\n", "")
}

func whepDataChannel(t *T) {
	s := t.openViewer(withData(opusSection("recvonly"), h264Section("recvonly"), dataSection()))
	t.wantOrder(s)
}

func whepOneKind(t *T) {
	for _, m := range []Media{opusSection("recvonly"), h264Section("recvonly")} {
		s := t.openViewer(Offer(m))
		sections := mediaLines(s.Answer)
		switch {
		case len(sections) != 1 || !strings.HasPrefix(sections[0], m.Kind+" "):
			t.Errorf("%s alone: expected one section of it, got %q", m.Kind, sections)
		case strings.HasPrefix(sections[0], m.Kind+" 0 "):
			t.Errorf("%s alone: expected it to be served, got port 0", m.Kind)
		}
	}
}

func whepOneURL(t *T) {
	if t.Room.WHIP == "" {
		t.Skipf("no WHIP endpoint was given to compare with")
	}
	t.openViewer(playOffer())
	whip, err := url.Parse(t.Room.WHIP)
	if err != nil {
		t.Fatalf("expected a URL, got %q", t.Room.WHIP)
	}
	whip.Path = strings.Replace(whip.Path, "whip", "whep", 1)
	if whip.String() != t.Room.WHEP {
		t.strictErrorf("expected the WHEP URL to be %s with whip replaced by whep, got %s", t.Room.WHIP, t.Room.WHEP)
	}
}

// vp8Section returns a section whose codec the live room does not publish.
func vp8Section() Media {
	return Media{
		Kind: "video", MID: "1", Direction: "recvonly", Formats: "98",
		Codecs: "a=rtpmap:98 VP8/90000\r\na=rtcp-fb:98 nack\r\na=rtcp-fb:98 nack pli\r\n",
	}
}

func whepNoCommonCodec(t *T) {
	if t.Room.WHIP == "" {
		t.Skipf("the published codec is unknown: no WHIP endpoint was given")
	}
	r := t.postOffer(t.Room.WHEP, Offer(vp8Section()))
	if r.Status == http.StatusCreated {
		t.strictErrorf("expected 422 to a VP8 offer while H264 is published, got 201")
		return
	}
	if r.Status == http.StatusNotAcceptable {
		t.Errorf("expected 422, got 406, which is a counter-offer")
		return
	}
	if !t.wantChoice(r, http.StatusUnprocessableEntity, "4xx", ClientError) || !t.Strict() {
		return
	}
	if got := problemType(r); got != "sdp-no-common-codec" {
		t.Errorf("expected the problem sdp-no-common-codec, got %q", got)
	}
	var document struct {
		Detail string `json:"detail"`
	}
	if err := json.Unmarshal([]byte(r.Body), &document); err != nil || !strings.Contains(document.Detail, "H264") {
		t.Errorf("expected a detail that names H264, got %q", document.Detail)
	}
}

func whepOrder(t *T) {
	audio, video := opusSection("recvonly"), h264Section("recvonly")
	t.wantOrder(t.openViewer(Offer(audio, video)))
	t.wantOrder(t.openViewer(Offer(video, audio)))
	t.wantOrder(t.openViewer(withData(video, dataSection(), audio)))
}

// wantOrder checks that the answer has the offer's kinds and mids in the same order.
func (t *T) wantOrder(s *Session) {
	offered, answered := mediaLines(s.Offer), mediaLines(s.Answer)
	if len(offered) != len(answered) {
		t.Errorf("expected %d sections, got %d", len(offered), len(answered))
		return
	}
	for i, line := range offered {
		want, _, _ := strings.Cut(line, " ")
		if got, _, _ := strings.Cut(answered[i], " "); got != want {
			t.Errorf("section %d: expected %s, got %s", i, want, got)
		}
	}
	if want, got := sdpValues(s.Offer, "a=mid:"), sdpValues(s.Answer, "a=mid:"); strings.Join(want, " ") != strings.Join(got, " ") {
		t.Errorf("expected the mids %q, got %q", want, got)
	}
}

// mediaLines returns the values of the m= lines of an SDP.
func mediaLines(text string) []string { return sdpValues(text, "m=") }

// sdpValues returns the rest of every line that begins with prefix.
func sdpValues(text, prefix string) []string {
	var list []string
	for line := range strings.SplitSeq(text, "\n") {
		if v, ok := strings.CutPrefix(strings.TrimSuffix(line, "\r"), prefix); ok {
			list = append(list, v)
		}
	}
	return list
}
