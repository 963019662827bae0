package bench

import (
	"fmt"
	"net/netip"
	"strings"
)

// viewerCodecs lists the video codecs that viewers offer, in order of preference. The
// publisher sends the first; the others are for external publishers.
var viewerCodecs = []struct{ payloadType, rtx, name, parameters string }{
	{"106", "107", "H264/90000", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"},
	{"108", "109", "H264/90000", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=4d001f"},
	{"110", "112", "H264/90000", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=64001f"},
	{"96", "97", "VP8/90000", ""},
	{"98", "99", "VP9/90000", "profile-id=0"},
	{"45", "46", "AV1/90000", ""},
}

const twccURI = "http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01"

// browserExtensions are the header extensions that browsers offer in every section.
const browserExtensions = "a=extmap:2 http://www.webrtc.org/experiments/rtp-hdrext/abs-send-time\n" +
	"a=extmap:3 " + twccURI + "\na=extmap:4 urn:ietf:params:rtp-hdrext:sdes:mid\n"

// viewerOffer returns an offer to receive one audio and one video track at one address.
// Only a browser-like offer has header extensions, transport feedback, RTX and redundancy.
func viewerOffer(ufrag, pwd, fingerprint string, at netip.AddrPort, browser bool) string {
	family, unspecified := "IP4", "0.0.0.0"
	if at.Addr().Is6() {
		family, unspecified = "IP6", "::"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "v=0\no=- 1 1 IN %s %s\ns=-\nt=0 0\na=group:BUNDLE 0 1\na=msid-semantic: WMS *\n", family, at.Addr())
	section := func(mid, media string) {
		fmt.Fprintf(&b, "m=%s\nc=IN %s %s\na=rtcp:9 IN %s %s\n", media, family, unspecified, family, unspecified)
		fmt.Fprintf(&b, "a=ice-ufrag:%s\na=ice-pwd:%s\na=fingerprint:%s\na=setup:actpass\na=mid:%s\na=recvonly\na=rtcp-mux\na=rtcp-rsize\n", ufrag, pwd, fingerprint, mid)
		fmt.Fprintf(&b, "a=candidate:1 1 udp 2130706431 %s %d typ host\na=end-of-candidates\n", at.Addr(), at.Port())
		if browser {
			b.WriteString(browserExtensions)
		}
	}
	audioTypes := "111"
	if browser {
		audioTypes += " 63"
	}
	section("0", "audio 9 UDP/TLS/RTP/SAVPF "+audioTypes)
	b.WriteString("a=rtpmap:111 opus/48000/2\na=fmtp:111 minptime=10;useinbandfec=1\n")
	if browser {
		b.WriteString("a=rtcp-fb:111 transport-cc\na=rtpmap:63 red/48000/2\na=fmtp:63 111/111\n")
	}
	var types []string
	for _, c := range viewerCodecs {
		types = append(types, c.payloadType)
		if browser {
			types = append(types, c.rtx)
		}
	}
	if browser {
		types = append(types, "49")
	}
	section("1", "video 9 UDP/TLS/RTP/SAVPF "+strings.Join(types, " "))
	for _, c := range viewerCodecs {
		fmt.Fprintf(&b, "a=rtpmap:%s %s\n", c.payloadType, c.name)
		for _, feedback := range []string{"nack", "nack pli", "ccm fir"} {
			fmt.Fprintf(&b, "a=rtcp-fb:%s %s\n", c.payloadType, feedback)
		}
		if c.parameters != "" {
			fmt.Fprintf(&b, "a=fmtp:%s %s\n", c.payloadType, c.parameters)
		}
		if browser {
			fmt.Fprintf(&b, "a=rtcp-fb:%[1]s transport-cc\na=rtpmap:%[2]s rtx/90000\na=fmtp:%[2]s apt=%[1]s\n", c.payloadType, c.rtx)
		}
	}
	if browser {
		b.WriteString("a=rtpmap:49 flexfec-03/90000\na=fmtp:49 repair-window=10000000\n")
	}
	return strings.ReplaceAll(b.String(), "\n", "\r\n")
}
