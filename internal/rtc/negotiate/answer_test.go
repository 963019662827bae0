package negotiate_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

func capability(mime, fmtp string) webrtc.RTPCodecCapability {
	return webrtc.RTPCodecCapability{MimeType: mime, SDPFmtpLine: fmtp}
}

func h264Capability(profile string, mode int) webrtc.RTPCodecCapability {
	return capability(webrtc.MimeTypeH264, fmt.Sprintf("level-asymmetry-allowed=1;packetization-mode=%d;profile-level-id=%s", mode, profile))
}

var opus = capability(webrtc.MimeTypeOpus, "minptime=10")

// answerViewer answers a viewer's offer and validates the result with checkAnswer.
func answerViewer(t *testing.T, offer string, prefer ...webrtc.RTPCodecCapability) (string, []negotiate.ViewerSection, bool) {
	t.Helper()
	o := parseOffer(t, offer)
	if err := o.CheckPlay(); err != nil {
		t.Fatal(err)
	}
	c := sdpConfig
	c.Prefer = prefer
	answer, sections, active, err := o.AnswerViewer(c)
	if err != nil {
		t.Fatal(err)
	}
	checkAnswer(t, []byte(offer), answer, "sendonly")
	return string(answer), sections, active
}

// firstFormat returns the preferred payload type of a section of an answer.
func firstFormat(t *testing.T, answer, mid string) string {
	t.Helper()
	return strings.Fields(section(t, answer, mid))[3]
}

func TestAnswerBrowsers(t *testing.T) {
	cases := []struct {
		file, mid string
		live      webrtc.RTPCodecCapability
		first     string
	}{
		{"chromium-156-whep-play", "1", capability(webrtc.MimeTypeVP8, ""), "96"},
		{"chromium-156-whep-play", "1", capability(webrtc.MimeTypeVP9, "profile-id=2"), "100"},
		{"chromium-156-whep-play", "1", h264Capability("42e01f", 1), "108"},
		{"chromium-156-whep-play", "1", h264Capability("42001e", 1), "102"}, // ffmpeg
		{"chromium-156-whep-play", "1", h264Capability("42c01e", 1), "108"}, // GStreamer: constrained baseline too
		{"chromium-156-whep-play", "1", h264Capability("42001e", 0), "104"},
		{"chromium-156-whep-play", "0", opus, "111"},
		{"chromium-156-whep-play", "0", capability(webrtc.MimeTypePCMA, ""), "8"},
		{"firefox-esr-153-whep-play", "1", capability(webrtc.MimeTypeVP9, ""), "121"},
		{"firefox-esr-153-whep-play", "0", capability(webrtc.MimeTypeG722, ""), "9"},
	}
	for _, c := range cases {
		t.Run(c.file+" "+c.live.MimeType+" "+c.live.SDPFmtpLine, func(t *testing.T) {
			offer := string(testdata(t, "offers/"+c.file+".sdp"))
			answer, sections, active := answerViewer(t, offer, c.live)
			if got := firstFormat(t, answer, c.mid); got != c.first {
				t.Errorf("got payload type %s first, want %s\n%s", got, c.first, section(t, answer, c.mid))
			}
			if active || len(sections) != 2 {
				t.Errorf("got active %v and %d sections, want false and 2", active, len(sections))
			}
			for _, s := range sections {
				if s.MID != c.mid {
					continue
				}
				f, ok := s.Format(c.live)
				if !ok || fmt.Sprint(f.PayloadType) != c.first {
					t.Errorf("got format %+v, %v, want the first payload type", f, ok)
				}
			}
			// Unpublished codecs stay in the answer, so that a publisher can return
			// with one of them.
			if n, m := len(sections[1].Codecs), len(parseOffer(t, offer).Sections[1].Codecs); n != m {
				t.Errorf("got %d video codecs accepted, want %d", n, m)
			}
		})
	}
}

func TestAnswerWithoutPublisher(t *testing.T) {
	offer := string(testdata(t, "offers/chromium-156-whep-play.sdp"))
	answer, sections, _ := answerViewer(t, offer)
	for _, name := range []string{"VP8/90000", "VP9/90000", "H264/90000", "AV1/90000", "opus/48000/2", "G722/8000", "rtx/90000"} {
		if !strings.Contains(answer, " "+name+"\r\n") {
			t.Errorf("the answer has no %s", name)
		}
	}
	for _, name := range []string{"red/90000", "ulpfec", "flexfec", "telephone-event", "CN/"} {
		if strings.Contains(answer, name) {
			t.Errorf("the answer has %s", name)
		}
	}
	if firstFormat(t, answer, "1") != "96" {
		t.Error("the viewer's own order was not kept")
	}
	for _, s := range sections {
		if s.SSRC == 0 || s.SSRC == s.RTXSSRC || (s.RTXSSRC != 0) != (s.Kind == "video") {
			t.Errorf("%s has ssrc %d and rtx %d", s.Kind, s.SSRC, s.RTXSSRC)
		}
	}
	if sections[0].SSRC == sections[1].SSRC {
		t.Error("both sections have one SSRC")
	}
}

// The media SSRC must be listed first, or Chromium shows no video.
func TestAnswerSources(t *testing.T) {
	answer, sections, _ := answerViewer(t, string(testdata(t, "offers/chromium-156-whep-play.sdp")))
	var d sdp.SessionDescription
	if err := d.UnmarshalString(answer); err != nil {
		t.Fatal(err)
	}
	video, s := d.MediaDescriptions[1], sections[1]
	want := []string{fmt.Sprintf("%d cname:cname1", s.SSRC), fmt.Sprintf("%d cname:cname1", s.RTXSSRC)}
	if got := values(video.Attributes, "ssrc"); !slices.Equal(got, want) {
		t.Errorf("got ssrc %q, want %q", got, want)
	}
	if got := values(video.Attributes, "ssrc-group"); !slices.Equal(got, []string{fmt.Sprintf("FID %d %d", s.SSRC, s.RTXSSRC)}) {
		t.Errorf("got group %q", got)
	}
	if got := values(d.MediaDescriptions[0].Attributes, "ssrc"); len(got) != 1 {
		t.Errorf("got audio ssrc %q", got)
	}
}

func TestAnswerCandidates(t *testing.T) {
	answer, _, _ := answerViewer(t, string(testdata(t, "fixtures/o_whep.sdp")))
	var d sdp.SessionDescription
	if err := d.UnmarshalString(answer); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"1 1 udp 2130706431 192.0.2.1 8189 typ host",
		"2 1 udp 2130706175 192.0.2.2 8189 typ host",
		"3 1 udp 2130705919 2001:db8::1 8189 typ host",
	}
	if got := values(d.MediaDescriptions[0].Attributes, "candidate"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := values(d.MediaDescriptions[1].Attributes, "candidate"); got != nil {
		t.Errorf("the second section has %q", got)
	}
}

func TestAnswerSetup(t *testing.T) {
	for offered, want := range map[string]string{"actpass": "passive", "active": "passive", "passive": "active"} {
		t.Run(offered, func(t *testing.T) {
			offer := strings.ReplaceAll(string(testdata(t, "fixtures/o_whep.sdp")), "setup:actpass", "setup:"+offered)
			answer, _, active := answerViewer(t, offer)
			if !strings.Contains(answer, "a=setup:"+want+"\r\n") || active != (want == "active") {
				t.Errorf("got active %v and the wrong setup:\n%s", active, answer)
			}
		})
	}
}

func TestAnswerRejectsExtraSections(t *testing.T) {
	offer := string(testdata(t, "fixtures/o_whep.sdp"))
	offer = strings.Replace(offer, "BUNDLE 0 1", "BUNDLE 3 0 1 2", 1)
	offer += strings.Replace(section(t, offer, "1"), "a=mid:1", "a=mid:2", 1)
	offer = strings.TrimSuffix(offer, "\r\n")
	offer += "m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\nc=IN IP4 0.0.0.0\r\na=mid:3\r\n" +
		"a=ice-ufrag:EsAw\r\na=ice-pwd:bP+XJMM09aR8AiX1jdukzR6Y\r\na=setup:actpass\r\na=fingerprint:sha-256 " + strings.Repeat("AA:", 31) + "AA\r\n"
	answer, sections, _ := answerViewer(t, offer)
	if !strings.HasPrefix(section(t, answer, "2"), "m=video 0 ") || !strings.HasPrefix(section(t, answer, "3"), "m=application 0 UDP/DTLS/SCTP webrtc-datachannel\r\n") {
		t.Errorf("the surplus sections are not rejected:\n%s", answer)
	}
	if len(sections) != 2 || !strings.Contains(answer, "a=group:BUNDLE 0 1\r\n") {
		t.Errorf("got %d sections, want 2 in the BUNDLE group:\n%s", len(sections), answer)
	}
	if !strings.Contains(section(t, answer, "0"), "a=candidate:") {
		t.Error("the newly tagged section has no candidates")
	}
}

func TestAnswerOrderKept(t *testing.T) {
	offer := string(testdata(t, "fixtures/o_whep.sdp"))
	head, _, _ := strings.Cut(offer, "m=")
	audio, video := section(t, offer, "0"), section(t, offer, "1")
	answer, sections, _ := answerViewer(t, head+strings.TrimSuffix(video, "\r\n")+audio)
	if sections[0].Kind != "video" || strings.Index(answer, "m=video") > strings.Index(answer, "m=audio") {
		t.Errorf("the order changed:\n%s", answer)
	}
	// The tag is the group's first mid, not the first section.
	if !strings.Contains(section(t, answer, "0"), "a=candidate:") {
		t.Error("the tagged section has no candidates")
	}
}

func TestAnswerNoCommonCodec(t *testing.T) {
	vp8Only := strings.NewReplacer("H264/90000", "VP8/90000").Replace(string(testdata(t, "fixtures/o_whep.sdp")))
	live := h264Capability("42e01f", 1)
	cases := []struct {
		name, offer string
		prefer      []webrtc.RTPCodecCapability
		want        string
	}{
		{"only video published", vp8Only, []webrtc.RTPCodecCapability{live}, negotiate.ProblemNoCommonCodec},
		{"playable audio, unplayable video", vp8Only, []webrtc.RTPCodecCapability{live, opus}, negotiate.ProblemNoCommonCodec},
		{"playable audio first, unplayable video", vp8Only, []webrtc.RTPCodecCapability{opus, live}, negotiate.ProblemNoCommonCodec},
		{"no codec for video at all", strings.ReplaceAll(vp8Only, "VP8/90000", "theora/90000"), []webrtc.RTPCodecCapability{live, opus}, negotiate.ProblemNoCommonCodec},
		{"playable video, unplayable audio", string(testdata(t, "fixtures/o_whep.sdp")), []webrtc.RTPCodecCapability{live, {MimeType: webrtc.MimeTypePCMU, ClockRate: 8000}}, ""},
		{"only audio published", vp8Only, []webrtc.RTPCodecCapability{opus}, ""},
		{"video not requested", string(testdata(t, "fixtures/o_audioonly.sdp")), []webrtc.RTPCodecCapability{live, opus}, ""},
		{"nothing published", vp8Only, nil, ""},
		{"other kind published", string(testdata(t, "fixtures/o_audioonly.sdp")), []webrtc.RTPCodecCapability{live}, ""},
		{"mode 0 viewer, mode 1 publisher", strings.Replace(string(testdata(t, "fixtures/o_whep.sdp")), "packetization-mode=1", "packetization-mode=0", 1), []webrtc.RTPCodecCapability{live}, negotiate.ProblemNoCommonCodec},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			cfg := sdpConfig
			cfg.Prefer = c.prefer
			_, _, _, err := parseOffer(t, c.offer).AnswerViewer(cfg)
			if got := problem(t, err); got != c.want {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if err != nil && !strings.Contains(err.Error(), "H264") {
				t.Errorf("the detail does not name the room's codec: %v", err)
			}
			if hint := "packetization-mode and profile-level-id"; err != nil && strings.Contains(err.Error(), hint) != (c.offer != vp8Only && strings.Contains(c.offer, "H264")) {
				t.Errorf("the detail must mention parameters exactly when the codec name matches: %v", err)
			}
		})
	}
}

func TestAnswerExtensions(t *testing.T) {
	answer, sections, _ := answerViewer(t, string(testdata(t, "offers/firefox-esr-153-whep-play.sdp")))
	// Firefox only receives playout-delay, so the answer reverses the direction.
	if !strings.Contains(answer, "a=extmap:6/sendonly http://www.webrtc.org/experiments/rtp-hdrext/playout-delay\r\n") {
		t.Errorf("no playout-delay:\n%s", section(t, answer, "1"))
	}
	want := map[packet.ExtensionKind]uint8{packet.ExtensionMID: 3, packet.ExtensionTransportCC: 7, packet.ExtensionPlayoutDelay: 6}
	for kind, id := range want {
		if sections[1].Extensions[kind] != id {
			t.Errorf("extension %d has the id %d, want %d", kind, sections[1].Extensions[kind], id)
		}
	}
	if strings.Contains(answer, "csrc-audio-level") || strings.Contains(answer, "toffset") {
		t.Error("an unknown extension is answered")
	}

	offer := strings.Replace(string(testdata(t, "fixtures/o_whep.sdp")), "a=mid:1\r\n", "a=mid:1\r\n"+
		"a=extmap:256 urn:3gpp:video-orientation\r\na=extmap:1/sendonly urn:ietf:params:rtp-hdrext:ssrc-audio-level\r\n"+
		"a=extmap:2/inactive http://www.webrtc.org/experiments/rtp-hdrext/playout-delay\r\n"+
		"a=extmap:3/sendrecv urn:ietf:params:rtp-hdrext:sdes:mid\r\na=extmap:3 "+
		"http://www.webrtc.org/experiments/rtp-hdrext/abs-capture-time\r\na=extmap:x y\r\na=extmap:5\r\n", 1)
	answer, sections, _ = answerViewer(t, offer)
	if len(sections[1].Extensions) != 1 || !strings.Contains(answer, "a=extmap:3 urn:ietf:params:rtp-hdrext:sdes:mid\r\n") {
		t.Errorf("got %v:\n%s", sections[1].Extensions, answer)
	}
}

func TestAnswerTwoByteExtensions(t *testing.T) {
	const color = "a=extmap:255 http://www.webrtc.org/experiments/rtp-hdrext/color-space\r\n"
	for _, mixed := range []string{"", "a=extmap-allow-mixed\r\n"} {
		offer := strings.NewReplacer("a=mid:1\r\n", "a=mid:1\r\n"+color, "t=0 0\r\n", "t=0 0\r\n"+mixed).Replace(string(testdata(t, "fixtures/o_whep.sdp")))
		answer, sections, _ := answerViewer(t, offer)
		if sections[1].Extensions[packet.ExtensionColorSpace] != 255 || !strings.Contains(answer, color) {
			t.Errorf("got %v, want the color with ID 255:\n%s", sections[1].Extensions, answer)
		}
		if want := mixed != ""; sections[1].MixedExtensions != want || strings.Contains(answer, "extmap-allow-mixed") != want {
			t.Errorf("got mixed=%t, want %t:\n%s", sections[1].MixedExtensions, want, answer)
		}
	}
}

// The mid extension is not used for a mid that does not fit in a one-byte header
// extension.
func TestAnswerLongMID(t *testing.T) {
	long := strings.Repeat("m", 17)
	offer := strings.NewReplacer("a=mid:1\r\n", "a=mid:"+long+"\r\na=extmap:3 urn:ietf:params:rtp-hdrext:sdes:mid\r\n", "BUNDLE 0 1", "BUNDLE 0 "+long).
		Replace(string(testdata(t, "fixtures/o_whep.sdp")))
	_, sections, _ := answerViewer(t, offer)
	if id, ok := sections[1].Extensions[packet.ExtensionMID]; ok {
		t.Errorf("got mid extension ID %d, want none", id)
	}
}

// The least preferred codecs are dropped until the answer fits. If that is not enough,
// the offer is refused.
func TestAnswerFits(t *testing.T) {
	var formats, lines strings.Builder
	for pt := 96; pt < 126; pt++ {
		fmt.Fprintf(&formats, " %d", pt)
		fmt.Fprintf(&lines, "a=rtpmap:%d VP8/90000\r\na=fmtp:%d x=%s\r\n", pt, pt, strings.Repeat("y", 900))
	}
	base := strings.ReplaceAll(string(testdata(t, "fixtures/o_audioonly.sdp")), "a=sendonly", "a=recvonly")
	base = strings.Replace(base, "BUNDLE 0", "BUNDLE 0 1", 1) + "m=video 9 UDP/TLS/RTP/SAVPF"
	offer := base + formats.String() + "\r\nc=IN IP4 0.0.0.0\r\na=mid:1\r\na=recvonly\r\na=rtcp-mux\r\n" + lines.String()
	_, sections, _ := answerViewer(t, offer)
	if n := len(sections[1].Codecs); n < 5 || n > 8 || sections[1].Codecs[0].PayloadType != 96 {
		t.Errorf("got %d codecs with %d first, want 5 to 8 with 96 first", n, sections[1].Codecs[0].PayloadType)
	}

	huge := base + " 96\r\nc=IN IP4 0.0.0.0\r\na=mid:1\r\na=recvonly\r\na=rtcp-mux\r\na=rtpmap:96 VP8/90000\r\na=fmtp:96 x=" + strings.Repeat("y", 4000) + "\r\n"
	huge = strings.Replace(huge, "a=fmtp:111 minptime=10;useinbandfec=1", "a=fmtp:111 x="+strings.Repeat("y", 4000), 1)
	_, _, _, err := parseOffer(t, huge).AnswerViewer(sdpConfig)
	if got := problem(t, err); got != negotiate.ProblemTooComplex {
		t.Errorf("got %v, want sdp-too-complex", err)
	}
}

func TestViewerSectionFormat(t *testing.T) {
	offered := func(pt uint8, c webrtc.RTPCodecCapability, rtx uint8) negotiate.Codec {
		c.ClockRate = 90000
		return negotiate.Codec{PayloadType: pt, RTXPayloadType: rtx, RTPCodecCapability: c}
	}
	nack := h264Capability("64001f", 1)
	nack.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack"}}
	s := negotiate.ViewerSection{Kind: "video", Codecs: []negotiate.Codec{
		offered(100, h264Capability("42e01f", 0), 0),
		offered(101, h264Capability("42001f", 1), 0),
		offered(102, h264Capability("42e01f", 1), 0),
		offered(103, h264Capability("4d001f", 1), 0),
		offered(104, nack, 105),
		offered(110, capability(webrtc.MimeTypeVP9, "profile-id=2"), 0),
		offered(111, capability(webrtc.MimeTypeVP9, ""), 0),
		offered(112, capability(webrtc.MimeTypeAV1, "profile=1"), 0),
		offered(113, capability(webrtc.MimeTypeH265, "profile-id=2;tier-flag=0;level-id=93"), 0),
		offered(114, capability(webrtc.MimeTypeH265, "profile-id=1;tier-flag=0;level-id=93"), 0),
	}}
	cases := []struct {
		source webrtc.RTPCodecCapability
		want   uint8 // 0 if there is no match
	}{
		{h264Capability("42e01f", 1), 102},
		{h264Capability("42c01e", 1), 102},
		{h264Capability("4d801e", 1), 102}, // Main constrained to Baseline
		{h264Capability("42001e", 1), 101},
		{h264Capability("4D401F", 1), 103},
		{h264Capability("640028", 1), 104},
		{h264Capability("640c28", 1), 104},
		{h264Capability("f4001f", 1), 104},
		{h264Capability("42e01f", 0), 100},
		{h264Capability("42e01f", 2), 0},
		{capability(webrtc.MimeTypeH264, ""), 101}, // defaults to 42000a and mode 0, which a mode 1 viewer accepts
		{capability(webrtc.MimeTypeH264, "packetization-mode=1;profile-level-id=nonsense"), 101},
		{capability(webrtc.MimeTypeVP9, "profile-id=0"), 111},
		{capability(webrtc.MimeTypeVP9, "profile-id=2"), 110},
		{capability(webrtc.MimeTypeVP9, "profile-id=3"), 0},
		{capability(webrtc.MimeTypeAV1, ""), 0},
		{capability(webrtc.MimeTypeAV1, "profile=1"), 112},
		{capability(webrtc.MimeTypeH265, ""), 114},
		{capability(webrtc.MimeTypeH265, "profile-id=2"), 113},
		{capability("video/h265", "profile-id=4"), 113},
		{capability(webrtc.MimeTypeVP8, ""), 0},
	}
	for _, c := range cases {
		t.Run(c.source.MimeType+" "+c.source.SDPFmtpLine, func(t *testing.T) {
			f, ok := s.Format(c.source)
			if f.PayloadType != c.want || ok != (c.want != 0) {
				t.Errorf("got %d %v, want %d", f.PayloadType, ok, c.want)
			}
			if ok && f.ClockRate != 90000 {
				t.Errorf("got clock rate %d, want 90000", f.ClockRate)
			}
			if f.NACK != (c.want == 104) || (f.RTXPayloadType == 105) != (c.want == 104) {
				t.Errorf("got NACK %v and RTX %d, want both only for payload type 104", f.NACK, f.RTXPayloadType)
			}
		})
	}
}
