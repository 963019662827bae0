package negotiate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Codec is one primary payload type of an offer with its retransmission type.
type Codec struct {
	PayloadType    uint8
	RTXPayloadType uint8 // 0 if not offered
	red            redFormat
	mono           bool // offered as opus/48000/1, and answered so: clients match the channel count
	anyProfile     bool // the offer has no format parameters for the codec, so it excludes no profile
	webrtc.RTPCodecCapability
}

// supportedCodec is a codec that the gateway forwards.
type supportedCodec struct {
	kind, name string // name is in lower case
	mime       string
	clockRate  uint32
	channels   uint16
	static     string // static payload type, which needs no rtpmap (RFC 3551)
}

var supportedCodecs = []supportedCodec{
	{"video", "h264", webrtc.MimeTypeH264, 90000, 0, ""},
	{"video", "h265", webrtc.MimeTypeH265, 90000, 0, ""},
	{"video", "vp8", webrtc.MimeTypeVP8, 90000, 0, ""},
	{"video", "vp9", webrtc.MimeTypeVP9, 90000, 0, ""},
	{"video", "av1", webrtc.MimeTypeAV1, 90000, 0, ""},
	{"audio", "opus", webrtc.MimeTypeOpus, 48000, 2, ""},
	{"audio", "pcmu", webrtc.MimeTypePCMU, 8000, 0, "0"},
	{"audio", "pcma", webrtc.MimeTypePCMA, 8000, 0, "8"},
	{"audio", "g722", webrtc.MimeTypeG722, 8000, 0, "9"},
}

// supportedFeedback lists the RTCP feedback types that the gateway accepts.
var supportedFeedback = []webrtc.RTCPFeedback{
	{Type: "nack"},
	{Type: "nack", Parameter: "pli"},
	{Type: "ccm", Parameter: "fir"},
	{Type: "transport-cc"},
	{Type: "goog-remb"},
}

func isTransportCC(f webrtc.RTCPFeedback) bool { return f.Type == "transport-cc" }

// NeedsREMB reports whether REMB is the codec's only congestion feedback.
func (c Codec) NeedsREMB() bool {
	return slices.Contains(c.RTCPFeedback, webrtc.RTCPFeedback{Type: "goog-remb"}) && !slices.ContainsFunc(c.RTCPFeedback, isTransportCC)
}

// payloads holds the rtpmap, fmtp and rtcp-fb values of one section, keyed by payload
// type.
type payloads struct {
	rtpmap, fmtp map[string]string
	feedback     map[string][]string
}

func readPayloads(attributes []sdp.Attribute, formats int) payloads {
	p := payloads{
		rtpmap: make(map[string]string, formats), fmtp: make(map[string]string, formats), feedback: make(map[string][]string, formats/2),
	}
	put := func(m map[string]string, k, v string) {
		if _, twice := m[k]; !twice {
			m[k] = v
		}
	}
	for _, a := range attributes {
		pt, rest, _ := strings.Cut(a.Value, " ")
		rest = strings.TrimSpace(rest)
		switch a.Key {
		case "rtpmap":
			put(p.rtpmap, pt, rest)
		case "fmtp":
			put(p.fmtp, pt, normalizeFmtp(rest))
		case "rtcp-fb":
			p.feedback[pt] = append(p.feedback[pt], strings.ToLower(rest))
		}
	}
	return p
}

// has reports whether feedback f was offered for a payload type, directly or through
// the wildcard (RFC 4585 section 4.2).
func (p payloads) has(pt string, f webrtc.RTCPFeedback) bool {
	text := feedbackText(f)
	return slices.Contains(p.feedback[pt], text) || slices.Contains(p.feedback["*"], text)
}

func feedbackText(f webrtc.RTCPFeedback) string { return strings.TrimSpace(f.Type + " " + f.Parameter) }

// parseCodecs returns the supported codecs of a section in the order offered. It skips
// all others, such as ulpfec, telephone-event and comfort noise.
func parseCodecs(kind string, formats []string, attributes []sdp.Attribute) ([]Codec, error) {
	p := readPayloads(attributes, len(formats))
	var out []Codec
	seen := make(map[string]bool, len(formats))
	for _, format := range formats {
		pt, err := strconv.ParseUint(format, 10, 7)
		if err != nil {
			return nil, fmt.Errorf("the format %.20q is not a payload type of 0 to 127", format)
		}
		if seen[format] {
			continue
		}
		seen[format] = true
		capability, ok := p.capability(kind, format)
		if !ok || conflictsWithRTCP(pt) {
			continue
		}
		_, _, channels := splitRTPMap(p.rtpmap[format])
		out = append(out, Codec{PayloadType: uint8(pt), RTPCodecCapability: capability, mono: capability.Channels == 2 && channels == "1"})
	}
	for i, c := range out {
		out[i].anyProfile = !slices.ContainsFunc(out, func(o Codec) bool { return o.MimeType == c.MimeType && o.SDPFmtpLine != "" })
	}
	for _, format := range formats {
		p.attachRTX(out, format)
	}
	p.attachRED(out, formats)
	return out, nil
}

// conflictsWithRTCP reports whether a payload type cannot be distinguished from RTCP on
// a shared port (RFC 5761 section 4).
func conflictsWithRTCP(pt uint64) bool { return pt >= 64 && pt < 96 }

func (p payloads) capability(kind, format string) (webrtc.RTPCodecCapability, bool) {
	for _, k := range supportedCodecs {
		if k.kind != kind {
			continue
		}
		rtpmap, mapped := p.rtpmap[format]
		if !mapped {
			if k.static == "" || k.static != format {
				continue
			}
		} else if !k.matchesRTPMap(rtpmap) {
			continue
		}
		c := webrtc.RTPCodecCapability{MimeType: k.mime, ClockRate: k.clockRate, Channels: k.channels, SDPFmtpLine: withoutAPT(p.fmtp[format])}
		if k.mime == webrtc.MimeTypeH264 && packetizationMode(parameters(c.SDPFmtpLine)) > 1 {
			return c, false // no player supports interleaved mode
		}
		for _, f := range supportedFeedback {
			if p.has(format, f) {
				c.RTCPFeedback = append(c.RTCPFeedback, f)
			}
		}
		return c, true
	}
	return webrtc.RTPCodecCapability{}, false
}

// withoutAPT removes the parameter apt from a media codec. Answers repeat the
// parameters, and clients take a payload type with apt for retransmissions.
func withoutAPT(fmtp string) string {
	if !strings.Contains(fmtp, "apt=") {
		return fmtp
	}
	isAPT := func(part string) bool { return strings.HasPrefix(part, "apt=") }
	return strings.Join(slices.DeleteFunc(strings.Split(fmtp, ";"), isAPT), ";")
}

// matchesRTPMap reports whether an rtpmap value names this codec. Names compare without case
// (RFC 8866 section 6.6), and the clock rate and channel count may be absent:
// GStreamer writes OPUS/48000. Any Opus decoder plays mono and stereo.
func (k supportedCodec) matchesRTPMap(rtpmap string) bool {
	name, rate, channels := splitRTPMap(rtpmap)
	return strings.EqualFold(name, k.name) && isClockRate(rate, k.clockRate) &&
		(channels == "" || channels == "1" || channels == "2" && k.channels == 2)
}

// splitRTPMap splits "name/rate/channels". Absent parts are empty.
func splitRTPMap(rtpmap string) (name, rate, channels string) {
	name, rest, _ := strings.Cut(rtpmap, "/")
	rate, channels, _ = strings.Cut(rest, "/")
	return strings.TrimSpace(name), strings.TrimSpace(rate), strings.TrimSpace(channels)
}

// isClockRate reports whether the rate of an rtpmap is want or absent.
func isClockRate(rate string, want uint32) bool {
	n, err := strconv.ParseUint(rate, 10, 32)
	return rate == "" || err == nil && n == uint64(want)
}

// attachRTX records format as the retransmission payload type of its codec, if it is
// one (RFC 4588 section 8).
func (p payloads) attachRTX(codecs []Codec, format string) {
	name, rate, _ := splitRTPMap(p.rtpmap[format])
	pt, err := strconv.ParseUint(format, 10, 7)
	if err != nil || conflictsWithRTCP(pt) || !strings.EqualFold(name, "rtx") {
		return
	}
	apt := parameters(p.fmtp[format]).value("apt")
	for i := range codecs {
		c := &codecs[i]
		if strconv.Itoa(int(c.PayloadType)) == apt && c.RTXPayloadType == 0 && isClockRate(rate, c.ClockRate) {
			c.RTXPayloadType = uint8(pt)
			return
		}
	}
}

// name returns the encoding name used in an rtpmap.
func (c Codec) name() string {
	_, name, _ := strings.Cut(c.MimeType, "/")
	return name
}

func (c Codec) rtpmap() string {
	text := c.name() + "/" + strconv.Itoa(int(c.ClockRate))
	if c.mono {
		return text + "/1"
	}
	if c.Channels > 1 {
		text += "/" + strconv.Itoa(int(c.Channels))
	}
	return text
}

// MediaKind returns the type part of the codec's MIME type in lower case, such as
// "audio".
func MediaKind(c webrtc.RTPCodecCapability) string {
	kind, _, _ := strings.Cut(c.MimeType, "/")
	return strings.ToLower(kind)
}

// parameters is the value of an fmtp line. Lookups scan the text instead of building a
// map, because a browser's offer has dozens of such lines and each is queried only once
// or twice.
type parameters string

// value returns the first value of key, or "" if there is none. Keys are compared
// without case.
func (p parameters) value(key string) string {
	for part := range strings.SplitSeq(string(p), ";") {
		k, value, _ := strings.Cut(part, "=")
		if strings.EqualFold(strings.TrimSpace(k), key) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func parameter(p parameters, key, fallback string) string {
	if v := p.value(key); v != "" {
		return v
	}
	return fallback
}

func packetizationMode(p parameters) int {
	mode, err := strconv.Atoi(parameter(p, "packetization-mode", "0"))
	if err != nil || mode < 0 {
		return 2 // invalid: treat it like the unsupported interleaved mode
	}
	return mode
}

// matchScore rates how well a viewer that offered a codec can play source. Higher is
// better, and 0 means that it cannot.
func matchScore(offered Codec, source webrtc.RTPCodecCapability) int {
	if !strings.EqualFold(offered.MimeType, source.MimeType) {
		return 0
	}
	have, want := parameters(offered.SDPFmtpLine), parameters(source.SDPFmtpLine)
	same := func(key, otherwise string) bool {
		return strings.EqualFold(parameter(have, key, otherwise), parameter(want, key, otherwise))
	}
	switch offered.MimeType {
	case webrtc.MimeTypeH264:
		return matchH264(have, want)
	case webrtc.MimeTypeVP9:
		if !same("profile-id", "0") && !offered.anyProfile {
			return 0
		}
	case webrtc.MimeTypeAV1:
		if !same("profile", "0") && !offered.anyProfile {
			return 0
		}
	case webrtc.MimeTypeH265:
		// Decoders accept more than they announce, so a difference only lowers the
		// score.
		score := 1
		if same("profile-id", "1") {
			score += 2
		}
		if same("tier-flag", "0") {
			score++
		}
		return score
	}
	return 1
}

// matchH264 rates a viewer's H264 payload type. A viewer that supports fragmentation
// units (mode 1) also accepts single NAL units (mode 0), but not the reverse. Any
// profile is acceptable as a last resort: every decoder in use handles High regardless
// of what it announces, and publishers misreport their profile (OBS announces 42e01f
// and sends High).
//
// An absent mode means 0 (RFC 6184 section 8.1), but clients that omit it, such as
// GStreamer, send and receive fragments. So such a viewer is the lowest-ranked match
// for mode 1, and such a source prefers mode 1.
func matchH264(have, want parameters) int {
	const mode = "packetization-mode"
	wantMode, haveMode := packetizationMode(want), packetizationMode(have)
	profile := profileScore(h264Profile(have), h264Profile(want))
	if haveMode < wantMode {
		if wantMode == 1 && have.value(mode) == "" {
			return profile
		}
		return 0
	}
	if want.value(mode) == "" {
		wantMode = 1
	}
	score := sameProfile + 2*profile
	if haveMode == wantMode {
		score++
	}
	return score
}

// h264Class ranks an H264 profile: a decoder can play all profiles of a lower rank.
// Baseline shares a rank with Constrained Baseline, because no encoder uses its
// additional features.
type h264Class struct{ rank, variant int }

// sameProfile is the highest profileScore.
const sameProfile = 20

func profileScore(have, want h264Class) int {
	switch distance := have.rank - want.rank; {
	case have == want:
		return sameProfile
	case distance >= 0:
		return sameProfile - 1 - distance
	default:
		return 10 + distance
	}
}

// h264Profile reads profile_idc and the constraint flags of profile-level-id
// (RFC 6184 section 8.1, table 5).
func h264Profile(p parameters) h264Class {
	id, err := strconv.ParseUint(parameter(p, "profile-level-id", "42000a"), 16, 24)
	if err != nil {
		return h264Class{}
	}
	constraints := id >> 8 & 0xff
	switch id >> 16 {
	case 0x42:
		if constraints&0x40 != 0 {
			return h264Class{rank: 0, variant: 1} // constrained baseline
		}
		return h264Class{rank: 0}
	case 0x4d:
		if constraints&0x80 != 0 {
			return h264Class{rank: 0, variant: 1}
		}
		return h264Class{rank: 1}
	case 0x58:
		return h264Class{rank: 1, variant: 1}
	case 0x64:
		if constraints&0x0c == 0x0c {
			return h264Class{rank: 2} // constrained high
		}
		return h264Class{rank: 3}
	}
	return h264Class{rank: 4}
}

// Format returns the viewer's payload types for codec c, and false if the viewer did
// not offer it. H264 is matched by packetization mode and profile, VP9 and AV1 by
// profile.
func (s ViewerSection) Format(c webrtc.RTPCodecCapability) (packet.Format, bool) {
	var best Codec
	top := 0
	for _, offered := range s.Codecs {
		if score := matchScore(offered, c); score > top {
			best, top = offered, score
		}
	}
	if top == 0 {
		return packet.Format{}, false
	}
	return packet.Format{
		PayloadType:    best.PayloadType,
		RTXPayloadType: best.RTXPayloadType,
		REDPayloadType: best.red.payloadType,
		ClockRate:      best.ClockRate,
		NACK:           slices.Contains(best.RTCPFeedback, webrtc.RTCPFeedback{Type: "nack"}),
	}, true
}
