package conformance

import (
	"fmt"
	"strings"
	"time"

	"github.com/pion/rtcp"
)

// whipRTPChecks returns the checks of RTP and RTCP for publishers.
func whipRTPChecks() []Check {
	return []Check{
		{
			ID: "WHIP-RTP-09", Section: "RFC 4585 6.3.1", Level: Choice, Stage: Alone,
			What: "a viewer starts within one keyframe interval even if the publisher ignores keyframe requests",
			Run:  checkIgnoredKeyframeRequests,
		},
		{
			ID: "WHIP-RTP-10", Section: "RFC 4585 6.2.1", Level: Choice, Stage: Alone,
			What: "a generic NACK comes first in its datagram",
			Run:  checkNACKFirst,
		},
		{
			ID: "WHIP-RTP-11", Section: "RFC 4588 4", Level: Should, Stage: Alone,
			What: "packets that a publisher retransmits on RTX are restored to the media stream",
			Run:  checkRTX,
		},
		{
			ID: "WHIP-RTP-12", Section: "RFC 8888 6", Level: Should, Stage: Alone,
			What: "only the negotiated kind of congestion feedback is sent",
			Run:  checkFeedbackKind,
		},
		{
			ID: "WHIP-RTP-13", Section: "RFC 3550 6.4", Level: Must, Stage: Alone,
			What: "media without sender reports is still forwarded",
			Run: func(t *T) {
				a := t.idlePublisher()
				audio, video := opusFeed(), h264Feed()
				audio.reports, video.reports = false, false
				a.start(audio, video)
				v := t.connectViewer()
				for name, pt := range map[string]int{"audio": ptOpus, "video": ptH264} {
					if !v.plays(pt, connectTimeout) {
						t.Errorf("expected %s without sender reports to be played, got none", name)
					}
				}
			},
		},
		{
			ID: "WHIP-SIM-07", Section: "RFC 8853 6", Level: Client, Stage: Alone,
			What: "layers with unsignalled SSRCs are identified by their RID, which may be omitted later",
			Run:  checkLayersByRID,
		},
		{
			ID: "WHIP-SIM-08", Section: "Sluice", Level: Choice, Stage: Alone,
			What: "layers are ranked by their content, not by the order of their rids",
			Run:  checkLayerOrder,
		},
		{
			ID: "WHIP-SIM-10", Section: "RFC 9725 4.8", Level: Client, Stage: Alone,
			What: "VP9 with spatial layers in one stream is accepted and forwarded",
			Run:  checkSVC,
		},
	}
}

// negotiated reports whether the answer has the given rtcp-fb value for H264.
func (a *Agent) negotiated(feedback string) bool {
	return hasLine(a.Session.Answer, fmt.Sprintf("a=rtcp-fb:%d %s", ptH264, feedback)) || hasLine(a.Session.Answer, "a=rtcp-fb:* "+feedback)
}

func checkIgnoredKeyframeRequests(t *T) {
	a := t.idlePublisher()
	video := h264Feed()
	video.ignoresPLI, video.keyEvery = true, 45
	a.start(opusFeed(), video)
	t.Until(3*time.Second, func() bool { return video.framesSent() > 5 })
	v := t.connectViewer()
	joined := time.Now()
	if !t.Until(6*time.Second, func() bool { return len(v.keyframesH264()) > 0 }) {
		t.Errorf("expected a keyframe within the 1.5 s keyframe interval plus a margin, got none in 6 s")
		return
	}
	if took := v.keyframesH264()[0].Sub(joined); took > 4500*time.Millisecond {
		t.Errorf("expected a keyframe within the 1.5 s keyframe interval plus a margin, got one after %d ms", took.Milliseconds())
	}
}

// lossyPublisher starts a publisher that drops the first transmission of one packet in
// every.
func (t *T) lossyPublisher(every int) (*Agent, *feed) {
	a := t.idlePublisher()
	if !a.negotiated("nack") {
		t.Skipf("the server does not negotiate NACK")
	}
	video := h264Feed()
	if !hasLine(a.Session.Answer, fmt.Sprintf("a=fmtp:%d apt=%d", ptRTX, ptH264)) {
		video.rtxPT = 0
	}
	video.lose = func(n int) bool { return n > 40 && n%every == 0 }
	a.start(opusFeed(), video)
	return a, video
}

func checkNACKFirst(t *T) {
	a, _ := t.lossyPublisher(20)
	var found bool
	if !t.Until(5*time.Second, func() bool {
		for _, r := range a.reports() {
			for i, p := range r.packets {
				if _, ok := p.(*rtcp.TransportLayerNack); ok {
					found = true
					if i > 0 {
						t.Fatalf("expected a NACK to be the first packet of its datagram, got %T before it", r.packets[0])
					}
				}
			}
		}
		return found
	}) {
		t.Errorf("expected a NACK for a lost packet, got none in 5 s")
	}
}

func checkRTX(t *T) {
	a, video := t.lossyPublisher(20)
	if video.rtxPT == 0 {
		t.Skipf("the server does not negotiate RTX")
	}
	v := t.connectViewer()
	if !v.plays(ptH264, connectTimeout) {
		t.Fatalf("expected media, got none")
	}
	t.Sleep(3 * time.Second)
	nacked := false
	for _, r := range a.reports() {
		for _, p := range r.packets {
			_, ok := p.(*rtcp.TransportLayerNack)
			nacked = nacked || ok
		}
	}
	if !nacked {
		t.Fatalf("expected NACKs for lost packets, got none")
	}
	// The latest retransmissions may still be in flight.
	complete := func() bool { missing, _ := v.missing(ptH264, 500*time.Millisecond); return missing == 0 }
	if t.Until(5*time.Second, complete) {
		return
	}
	if missing, all := v.missing(ptH264, 500*time.Millisecond); missing > 0 {
		t.Errorf("expected every packet retransmitted on RTX to reach the viewer, got %d of %d missing", missing, all)
	}
}

// feedbackKinds lists the kinds of congestion feedback by their SDP names.
var feedbackKinds = []struct {
	name, line string
	is         func(rtcp.Packet) bool
}{
	{"transport-cc", "transport-cc", func(p rtcp.Packet) bool { _, ok := p.(*rtcp.TransportLayerCC); return ok }},
	{"goog-remb", "goog-remb", func(p rtcp.Packet) bool { _, ok := p.(*rtcp.ReceiverEstimatedMaximumBitrate); return ok }},
	{"ack ccfb", "ack ccfb", func(p rtcp.Packet) bool { _, ok := p.(*rtcp.CCFeedbackReport); return ok }},
}

func checkFeedbackKind(t *T) {
	for _, offered := range []string{"", "transport-cc", "goog-remb"} {
		section := h264Section("sendonly")
		var ext []headerElement
		if offered != "" {
			section.Extra += fmt.Sprintf("a=rtcp-fb:%d %s\r\n", ptH264, offered)
		}
		if offered == "transport-cc" {
			section.Extra += "a=extmap:3 " + uriWideCC + "\r\n"
			ext = []headerElement{{id: 3}} // feed.wideCC fills in the value
		}
		a := t.agent([]Media{opusSection("sendonly"), section})
		a.post(t.Room.WHIP).connect()
		video := h264Feed()
		video.extensions = ext
		video.wideCC = len(ext) > 0
		a.start(opusFeed(), video)
		t.Until(5*time.Second, func() bool { return len(a.reports()) > 0 })
		t.Sleep(time.Second)
		for _, kind := range feedbackKinds {
			if n := a.countRTCP(kind.is); n > 0 && !a.negotiated(kind.line) {
				t.Errorf("expected no %s where the answer has none, got %d packets", kind.name, n)
			} else if n == 0 && kind.name == "transport-cc" && a.negotiated(kind.line) {
				t.Errorf("expected %s where it was negotiated, got none", kind.name)
			}
		}
		t.Delete(a.Session)
	}
}

// simulcastSection returns a VP8 section whose layers are identified only by header
// extensions.
func simulcastSection(rids ...string) Media {
	var extra strings.Builder
	extra.WriteString("a=extmap:1 " + uriMID + "\r\na=extmap:2 " + uriRID + "\r\n")
	for _, rid := range rids {
		extra.WriteString("a=rid:" + rid + " send\r\n")
	}
	return Media{
		Kind: "video", MID: "1", Direction: "sendonly", Formats: "98",
		Codecs: "a=rtpmap:98 VP8/90000\r\na=rtcp-fb:98 nack\r\na=rtcp-fb:98 nack pli\r\n",
		Extra:  extra.String() + "a=simulcast:send " + strings.Join(rids, ";") + "\r\n",
	}
}

// simulcast connects an agent that publishes one VP8 layer per rid with the given
// widths. It skips the check if the server does not support simulcast.
func (t *T) simulcast(rids []string, widths map[string]int) (*Agent, map[string]*feed) {
	a := t.agent([]Media{opusSection("sendonly"), simulcastSection(rids...)})
	a.post(t.Room.WHIP)
	if sdpLine(a.Session.Answer, "a=simulcast:recv") == "" {
		t.Skipf("the server does not negotiate simulcast")
	}
	a.connect()
	a.keepAlive(2 * time.Second)
	feeds := map[string]*feed{}
	for _, rid := range rids {
		f := vp8Feed(widths[rid], widths[rid]*9/16)
		f.extensions = []headerElement{{1, []byte("1")}, {2, []byte(rid)}}
		feeds[rid] = f
		a.start(f)
	}
	a.start(opusFeed())
	return a, feeds
}

// viewVP8 connects an agent that plays Opus and VP8.
func (t *T) viewVP8(change ...func(*Agent)) *Agent {
	v := t.agent([]Media{opusSection("recvonly"), vp8Section()}, change...)
	t.openLive(v)
	v.connect()
	v.keepAlive(2 * time.Second)
	v.sendReceiverReports(500 * time.Millisecond)
	return v
}

func checkLayersByRID(t *T) {
	widths := map[string]int{"q": 320, "h": 640, "f": 1280}
	_, feeds := t.simulcast([]string{"q", "h", "f"}, widths)
	v := t.viewVP8()
	if !v.plays(ptVP8, connectTimeout) {
		t.Fatalf("expected a layer of the simulcast to be played, got none")
	}
	for _, f := range feeds {
		f.dropExtensions()
	}
	t.Sleep(500 * time.Millisecond)
	from := time.Now()
	if !t.Until(5*time.Second, func() bool { return v.width(from) > 0 }) {
		t.Errorf("expected the layer to continue without RIDs, got no keyframe")
	}
	if ssrcs := v.ssrcs(ptVP8); len(ssrcs) != 1 {
		t.Errorf("expected one stream for the viewer, got SSRCs %v", ssrcs)
	}
}

func checkLayerOrder(t *T) {
	for _, widths := range []map[string]int{{"0": 1280, "1": 640, "2": 320}, {"0": 320, "1": 640, "2": 1280}} {
		a, _ := t.simulcast([]string{"0", "1", "2"}, widths)
		v := t.viewVP8()
		from := time.Now()
		if !t.Until(8*time.Second, func() bool { return v.width(from) == 1280 }) {
			t.strictErrorf("expected the widest layer for an unconstrained viewer (rids 0, 1, 2 of %d, %d, %d pixels), got width %d",
				widths["0"], widths["1"], widths["2"], v.width(from))
		}
		t.Delete(v.Session)
		t.Delete(a.Session)
		if !t.ends(a, 3*time.Second) {
			t.Fatalf("expected DELETE to end the publisher, but it is still active")
		}
	}
}
