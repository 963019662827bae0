package negotiate

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/reach"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// AnswerConfig holds the gateway's own parameters for an answer.
type AnswerConfig struct {
	SessionID   uint64 // of the o= line
	UFrag, Pwd  string
	Fingerprint string // sha-256, colon form
	Candidates  []netip.AddrPort
	Near        []netip.Addr // orders Candidates; see reach.Route
	TCP         bool         // the candidates also accept ICE-TCP
	// Viewers only:
	CNAME  string
	Prefer []webrtc.RTPCodecCapability // codecs being published, listed first in the answer
}

// ViewerSection is one accepted m-section of a viewer's answer.
type ViewerSection struct {
	Kind, MID     string
	SSRC, RTXSSRC uint32  // RTXSSRC is 0 without RTX
	Codecs        []Codec // with the viewer's payload types, most preferred first
	Extensions    map[packet.ExtensionKind]uint8

	MixedExtensions bool // see attributeMixed

	FECSSRC        uint32 // 0 without FlexFEC
	FECPayloadType uint8
}

// AnswerViewer returns the WHEP answer to an offer that passed CheckPlay. It accepts
// every common codec and lists those being published first, so that a publisher can
// return with another codec without a new POST from the viewer. The result active
// reports whether the gateway is the DTLS client. Errors are *OfferError.
func (o *Offer) AnswerViewer(c AnswerConfig) (answer []byte, sections []ViewerSection, active bool, err error) {
	accepted := o.playedSections()
	if len(accepted) == 0 {
		return nil, nil, false, refuse(ProblemNoCommonCodec, "the offer has no supported codec; offer %s, and %s", videoCodecs, audioCodecs)
	}
	body := answerBody{setup: "passive", direction: "sendonly", sections: make([]*answerSection, len(o.Sections))}
	active = o.Setup == "passive"
	if active {
		body.setup = "active"
	}
	if err := o.checkLiveCodecs(accepted, c.Prefer); err != nil {
		return nil, nil, false, err
	}
	for _, i := range accepted {
		s := &o.Sections[i]
		codecs, _ := prefer(s.Codecs, c.Prefer, s.Kind)
		a := &answerSection{codecs: codecs, extensions: answerExtensions(withoutSendTime(withoutRID(s.extensions)), body.direction), kind: s.Kind, cname: c.CNAME}
		if o.acceptsFEC {
			a.fec.payloadType = s.fecType
		}
		a.chooseSSRCs()
		body.sections[i] = a
	}
	if answer, err = o.fitAnswer(c, &body); err != nil {
		return nil, nil, false, err
	}
	for _, i := range accepted {
		sections = append(sections, body.sections[i].viewerSection(&o.Sections[i]))
	}
	return answer, sections, active, nil
}

// checkLiveCodecs refuses an offer that requests video but lacks the video codec being
// published: audio with black video would look like a gateway fault. A missing audio
// codec is tolerated if the video is playable. Kinds that are not being published, or
// that the viewer does not request, are ignored.
func (o *Offer) checkLiveCodecs(accepted []int, live []webrtc.RTPCodecCapability) error {
	missed, served := false, false
	for _, kind := range []string{"video", "audio"} {
		requested := slices.ContainsFunc(o.Sections, func(s Section) bool { return s.Kind == kind && !s.disabled })
		isLive := slices.ContainsFunc(live, func(c webrtc.RTPCodecCapability) bool { return MediaKind(c) == kind })
		if !requested || !isLive {
			continue
		}
		playable := slices.ContainsFunc(accepted, func(i int) bool {
			s := &o.Sections[i]
			if s.Kind != kind {
				return false
			}
			_, some := prefer(s.Codecs, live, kind)
			return some
		})
		missed, served = missed || !playable, served || playable
		if kind == "video" && !playable {
			break
		}
	}
	if !missed || served {
		return nil
	}
	if l, named := o.parameterMismatch(live); named {
		return refuse(ProblemNoCommonCodec, "the stream uses %s with %q; the offer has this codec, but without compatible parameters (for H264: packetization-mode and profile-level-id)",
			codecNames([]webrtc.RTPCodecCapability{l}), l.SDPFmtpLine)
	}
	return refuse(ProblemNoCommonCodec, "the stream uses %s; add the missing codecs to the offer", codecNames(live))
}

// parameterMismatch returns a published codec that the offer lists only with
// incompatible parameters.
func (o *Offer) parameterMismatch(live []webrtc.RTPCodecCapability) (l webrtc.RTPCodecCapability, named bool) {
	for _, l := range live {
		for i := range o.Sections {
			of := slices.DeleteFunc(slices.Clone(o.Sections[i].Codecs), func(c Codec) bool { return !strings.EqualFold(c.MimeType, l.MimeType) })
			if len(of) > 0 && !slices.ContainsFunc(of, func(c Codec) bool { return matchScore(c, l) > 0 }) {
				return l, true
			}
		}
	}
	return l, false
}

// prefer sorts a section's codecs so that those matching a published codec come first,
// best match first. The result playable reports whether any codec matched.
func prefer(offered []Codec, live []webrtc.RTPCodecCapability, kind string) (sorted []Codec, playable bool) {
	rest := slices.Clone(offered)
	for _, l := range live {
		if MediaKind(l) != kind {
			continue
		}
		matching := slices.DeleteFunc(slices.Clone(rest), func(c Codec) bool { return matchScore(c, l) == 0 })
		slices.SortStableFunc(matching, func(a, b Codec) int { return matchScore(b, l) - matchScore(a, l) })
		rest = slices.DeleteFunc(rest, func(c Codec) bool { return matchScore(c, l) != 0 })
		sorted = append(sorted, matching...)
	}
	playable = len(sorted) > 0
	return append(sorted, rest...), playable
}

func codecNames(codecs []webrtc.RTPCodecCapability) string {
	var names []string
	for _, c := range codecs {
		if name := (Codec{RTPCodecCapability: c}).name(); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " and ")
}

// answerSection is an accepted m-section of an answer.
type answerSection struct {
	codecs     []Codec
	extensions []Extension
	layers     []layer // publishers only: the accepted simulcast layers
	// Viewers only: the stream that the gateway sends.
	kind          string
	cname         string
	ssrc, rtxSSRC uint32
	fec           fecStream
}

// chooseSSRCs picks distinct, nonzero random SSRCs for media, retransmissions and any FlexFEC.
func (a *answerSection) chooseSSRCs() {
	var b [8]byte
	for a.ssrc == 0 || a.rtxSSRC == 0 || a.ssrc == a.rtxSSRC {
		_, _ = rand.Read(b[:]) // documented never to fail
		a.ssrc, a.rtxSSRC = binary.BigEndian.Uint32(b[:]), binary.BigEndian.Uint32(b[4:])
	}
	for a.fec.payloadType != 0 && (a.fec.ssrc == 0 || a.fec.ssrc == a.ssrc || a.fec.ssrc == a.rtxSSRC) {
		_, _ = rand.Read(b[:]) // as above
		a.fec.ssrc = binary.BigEndian.Uint32(b[:])
	}
}

// repairSSRC returns the SSRC for retransmissions, or 0 if no remaining codec has an
// RTX payload type.
func (a *answerSection) repairSSRC() uint32 {
	if slices.ContainsFunc(a.codecs, func(c Codec) bool { return c.RTXPayloadType != 0 }) {
		return a.rtxSSRC
	}
	return 0
}

// viewerSection returns the part of the section that the session keeps. The result
// shares no memory with the offer, so that up to 64 KiB of SDP is not retained for the
// viewer's lifetime.
func (a *answerSection) viewerSection(s *Section) ViewerSection {
	out := ViewerSection{
		Kind: strings.Clone(a.kind), MID: strings.Clone(s.MID), SSRC: a.ssrc, RTXSSRC: a.repairSSRC(),
		FECSSRC: a.fec.ssrc, FECPayloadType: a.fec.payloadType, MixedExtensions: s.mixed,
		Codecs:     make([]Codec, len(a.codecs)),
		Extensions: make(map[packet.ExtensionKind]uint8, len(a.extensions)),
	}
	for i, c := range a.codecs {
		c.SDPFmtpLine = strings.Clone(c.SDPFmtpLine)
		if i > 0 && slices.Equal(c.RTCPFeedback, out.Codecs[i-1].RTCPFeedback) {
			c.RTCPFeedback = out.Codecs[i-1].RTCPFeedback
		}
		out.Codecs[i] = c
	}
	for _, e := range a.extensions {
		// A one-byte header extension holds at most 16 bytes.
		if e.Kind != packet.ExtensionMID || s.MID != "" && len(s.MID) <= 16 {
			out.Extensions[e.Kind] = e.ID
		}
	}
	return out
}

// answerBody holds the parts of an answer that do not follow from the offer.
type answerBody struct {
	setup, direction string
	sections         []*answerSection // indexed like the offer's sections; nil if rejected or for data channels
	compact          bool             // rejected sections have no transport attributes
}

// fitAnswer marshals the answer, dropping the least preferred codecs until it fits in
// maxAnswer bytes. As a last resort it shortens rejected sections.
func (o *Offer) fitAnswer(c AnswerConfig, b *answerBody) ([]byte, error) {
	for {
		answer, err := o.marshalAnswer(c, b)
		if err != nil {
			return nil, fmt.Errorf("session: marshal answer: %w", err)
		}
		if len(answer) <= maxAnswer {
			return answer, nil
		}
		var longest *answerSection
		for _, a := range b.sections {
			if a != nil && (longest == nil || len(a.codecs) > len(longest.codecs)) {
				longest = a
			}
		}
		switch {
		case longest != nil && len(longest.codecs) > 1:
			longest.codecs = longest.codecs[:len(longest.codecs)-1]
		case !b.compact:
			b.compact = true
		default:
			return nil, refuse(ProblemTooComplex, "the offer needs an answer of more than %d bytes", maxAnswer)
		}
	}
}

func (o *Offer) marshalAnswer(c AnswerConfig, b *answerBody) ([]byte, error) {
	out := &sdp.SessionDescription{
		Origin: sdp.Origin{
			Username: "-", SessionID: c.SessionID & (1<<63 - 1), SessionVersion: 1,
			NetworkType: "IN", AddressType: "IP4", UnicastAddress: "127.0.0.1",
		},
		SessionName:      "-",
		TimeDescriptions: []sdp.TimeDescription{{}},
	}
	tag, group := o.answerGroup()
	data := o.acceptedData()
	if o.bundled {
		out.WithValueAttribute("group", group)
	}
	out.WithPropertyAttribute("ice-lite").WithValueAttribute("ice-options", iceOptions)
	for i := range o.Sections {
		s, a := &o.Sections[i], b.sections[i]
		var m *sdp.MediaDescription
		switch {
		case a != nil:
			m = s.description(a.formats())
			c.describeTransport(m, b.setup)
			s.describeMedia(m, a, b.direction)
		case i == data:
			m = s.dataDescription(MaxDataMessage)
			c.describeTransport(m, b.setup)
		case i == tag:
			m = s.inactive()
			c.describeTransport(m, b.setup)
		default:
			m = s.rejected()
			if !b.compact {
				c.describeTransport(m, b.setup) // GStreamer refuses an answer that lacks them in any section
			}
		}
		if i == tag {
			for _, line := range c.candidateLines() {
				m.WithValueAttribute("candidate", line)
			}
			m.WithPropertyAttribute("end-of-candidates")
		}
		out.WithMedia(m)
	}
	return out.Marshal()
}

// answerGroup returns the index of the answer's tagged section (-1: none) and the value
// of its a=group line. A bundle-only section cannot become the tagged one (RFC 9143
// section 7.3.1). So if all that are used are bundle-only, the offer's tagged section
// stays in the group to carry the transport, even without a common codec.
func (o *Offer) answerGroup() (tag int, group string) {
	used := o.playedSections()
	if data := o.acceptedData(); data >= 0 {
		used = append(used, data)
	}
	taggable := slices.ContainsFunc(used, func(i int) bool { return !o.Sections[i].bundleOnly })
	if !taggable && len(used) > 0 && o.Sections[o.group[0]].isMedia() {
		used = append(used, o.group[0])
	}
	tag, group = -1, "BUNDLE"
	for _, i := range o.group {
		if slices.Contains(used, i) {
			if tag < 0 {
				tag = i
			}
			group += " " + o.Sections[i].MID
		}
	}
	return tag, group
}

// describeTransport writes the ICE credentials and DTLS parameters of a section.
func (c *AnswerConfig) describeTransport(m *sdp.MediaDescription, setup string) {
	m.WithValueAttribute("ice-ufrag", c.UFrag).WithValueAttribute("ice-pwd", c.Pwd)
	m.WithValueAttribute("fingerprint", "sha-256 "+c.Fingerprint).WithValueAttribute("setup", setup)
}

// iceOptions is the same in answers and in responses to restarts (RFC 9725
// section 4.3.3).
const iceOptions = "trickle ice2"

func (s *Section) description(formats []string) *sdp.MediaDescription {
	m := &sdp.MediaDescription{
		MediaName: sdp.MediaName{
			Media: s.Kind, Port: sdp.RangedPort{Value: 9},
			Protos: strings.Split(s.proto, "/"), Formats: formats,
		},
		ConnectionInformation: &sdp.ConnectionInformation{
			NetworkType: "IN", AddressType: "IP4", Address: &sdp.Address{Address: "0.0.0.0"},
		},
	}
	if s.MID != "" {
		m.WithValueAttribute("mid", s.MID)
	}
	return m
}

// rejected returns the m-section that rejects s (RFC 3264 section 6). It has port 0 and
// the single format that the grammar requires.
func (s *Section) rejected() *sdp.MediaDescription {
	m := s.description(s.formats[:1])
	if s.isMedia() {
		m.MediaName.Formats = []string{"0"} // pion refuses a dynamic payload type without an rtpmap
	}
	m.MediaName.Port.Value = 0
	return m.WithPropertyAttribute("inactive")
}

// inactive returns an m-section that carries the transport but no media. See
// answerGroup.
func (s *Section) inactive() *sdp.MediaDescription {
	m := s.description([]string{s.firstFormat()}).WithPropertyAttribute("inactive")
	if len(s.Codecs) > 0 {
		m.WithValueAttribute("rtpmap", s.firstFormat()+" "+s.Codecs[0].rtpmap())
	} else if s.firstRTPMap != "" {
		m.WithValueAttribute("rtpmap", s.firstRTPMap)
	}
	return m.WithPropertyAttribute("rtcp-mux").WithPropertyAttribute("rtcp-mux-only")
}

// firstFormat returns the first supported payload type, or else the first one offered.
func (s *Section) firstFormat() string {
	if len(s.Codecs) == 0 {
		return s.formats[0]
	}
	return strconv.Itoa(int(s.Codecs[0].PayloadType))
}

// describeMedia writes the media attributes of an accepted section.
func (s *Section) describeMedia(m *sdp.MediaDescription, a *answerSection, direction string) {
	for _, e := range a.extensions {
		m.Attributes = append(m.Attributes, e.attribute())
	}
	if s.mixed {
		m.WithPropertyAttribute(attributeMixed)
	}
	m.WithPropertyAttribute(direction)
	if a.ssrc != 0 {
		// All sections name the same MediaStream (RFC 8830).
		m.WithValueAttribute("msid", "sluice "+a.kind)
	}
	// RFC 9725 section 4.4.1 requires rtcp-mux-only on both sides.
	m.WithPropertyAttribute("rtcp-mux").WithPropertyAttribute("rtcp-mux-only")
	if s.rsize {
		m.WithPropertyAttribute("rtcp-rsize")
	}
	for _, c := range a.codecs {
		c.describe(m)
	}
	a.fec.describeFormat(m)
	describeLayers(m, a.layers)
	if a.ssrc == 0 {
		return
	}
	repair := a.repairSSRC()
	if repair != 0 {
		m.WithValueAttribute("ssrc-group", fmt.Sprintf("FID %d %d", a.ssrc, repair))
	}
	if a.fec.ssrc != 0 {
		m.WithValueAttribute("ssrc-group", fmt.Sprintf("FEC-FR %d %d", a.ssrc, a.fec.ssrc))
	}
	// Chromium takes the first a=ssrc line as the media stream, regardless of the
	// group.
	for _, ssrc := range []uint32{a.ssrc, repair, a.fec.ssrc} {
		if ssrc != 0 {
			m.WithValueAttribute("ssrc", fmt.Sprintf("%d cname:%s", ssrc, a.cname))
		}
	}
}

func (a *answerSection) formats() []string {
	var out []string
	for _, c := range a.codecs {
		out = append(out, c.formats()...)
	}
	return append(out, a.fec.formats()...)
}

func (c Codec) formats() []string {
	out := []string{strconv.Itoa(int(c.PayloadType))}
	if c.RTXPayloadType != 0 {
		out = append(out, strconv.Itoa(int(c.RTXPayloadType)))
	}
	return c.red.insertInto(out)
}

// describe writes the attributes of the codec's payload types.
func (c Codec) describe(m *sdp.MediaDescription) {
	pt := strconv.Itoa(int(c.PayloadType))
	m.WithValueAttribute("rtpmap", pt+" "+c.rtpmap())
	for _, f := range c.RTCPFeedback {
		m.WithValueAttribute("rtcp-fb", pt+" "+feedbackText(f))
	}
	if c.SDPFmtpLine != "" {
		m.WithValueAttribute("fmtp", pt+" "+c.SDPFmtpLine)
	}
	if c.RTXPayloadType != 0 {
		rtx := strconv.Itoa(int(c.RTXPayloadType))
		m.WithValueAttribute("rtpmap", rtx+" rtx/"+strconv.Itoa(int(c.ClockRate)))
		m.WithValueAttribute("fmtp", rtx+" apt="+pt)
	}
	c.describeRED(m)
}

// candidateLines returns the a=candidate values for all addresses of the media port.
// UDP precedes TCP, and the client's most likely address comes first, because ffmpeg uses only the first
// host candidate. Only component 1 is needed, since RTCP is multiplexed. No candidates are
// added later.
func (c *AnswerConfig) candidateLines() []string {
	addrs := make([]netip.AddrPort, 0, len(c.Candidates))
	for _, a := range reach.Order(c.Candidates, c.Near) {
		addrs = append(addrs, netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port()))
	}
	out := make([]string, 0, 2*len(addrs))
	for i, a := range addrs {
		// RFC 8445 section 5.1.2.1: host, local preference by position, component 1.
		priority := 126<<24 | (65535-i)<<8 | 255
		out = append(out, fmt.Sprintf("%d 1 udp %d %s %d typ host", i+1, priority, a.Addr(), a.Port()))
	}
	if !c.TCP {
		return out
	}
	for i, a := range addrs {
		// RFC 6544 section 4.2: lower than any UDP candidate; 4 is the direction
		// preference for passive.
		priority := 90<<24 | (4<<13|8191-i)<<8 | 255
		out = append(out, fmt.Sprintf("%d 1 tcp %d %s %d typ host tcptype passive", len(addrs)+i+1, priority, a.Addr(), a.Port()))
	}
	return out
}
