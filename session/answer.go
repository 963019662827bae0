package session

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

	"github.com/sluicemedia/sluice/egress"
)

// AnswerConfig is what the gateway puts into its answers.
type AnswerConfig struct {
	SessionID   uint64 // of the o= line
	UFrag, Pwd  string
	Fingerprint string // sha-256, colon form
	Candidates  []netip.AddrPort
	TCP         bool // they take ICE-TCP, too
	// Viewers only:
	CNAME  string
	Prefer []webrtc.RTPCodecCapability // codecs on air, to be answered first
}

// ViewerSection is one accepted m-section of a viewer's answer.
type ViewerSection struct {
	Kind, MID     string
	SSRC, RTXSSRC uint32  // RTXSSRC 0: none
	Codecs        []Codec // as the viewer numbers them, preferred first
	Extensions    map[egress.ExtensionKind]uint8
}

// AnswerViewer writes the WHEP answer to an offer that passed CheckPlay: every
// common codec accepted, those on air first, so that a publisher may come back
// with another codec without a new POST. Active tells that the gateway takes
// the DTLS client role. Errors are *OfferError.
func (o *Offer) AnswerViewer(c AnswerConfig) (answer []byte, sections []ViewerSection, active bool, err error) {
	accepted := o.playedSections()
	if len(accepted) == 0 {
		return nil, nil, false, refuse(ProblemNoCommonCodec, "the offer has no codec that is carried here; offer %s, and %s", videoCodecs, audioCodecs)
	}
	body := answerBody{setup: "passive", direction: "sendonly", sections: make([]*answerSection, len(o.Sections))}
	if active = o.Setup == "passive"; active {
		body.setup = "active"
	}
	if err := o.checkLiveCodecs(accepted, c.Prefer); err != nil {
		return nil, nil, false, err
	}
	for _, i := range accepted {
		s := &o.Sections[i]
		codecs, _ := prefer(s.Codecs, c.Prefer, s.Kind)
		a := &answerSection{codecs: codecs, extensions: answerExtensions(withoutRID(s.extensions), body.direction), kind: s.Kind, cname: c.CNAME}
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

// checkLiveCodecs refuses an offer that asks for video while video is on air in a
// codec it lacks: sound under a black picture would look like a fault of ours.
// Audio may be missed as long as there is a picture. Kinds that nobody sends
// now, or that the viewer does not ask for, are no reason to refuse.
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
		return refuse(ProblemNoCommonCodec, "on air is %s with %q; the offer has it too, but with no parameters that go with these (for H264: packetization-mode and profile-level-id)",
			codecNames([]webrtc.RTPCodecCapability{l}), l.SDPFmtpLine)
	}
	return refuse(ProblemNoCommonCodec, "on air is %s, which the offer lacks in part or in all; add it to the offer", codecNames(live))
}

// parameterMismatch finds a codec on air that the offer has by name only.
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

// prefer sorts the codecs of a section so that those on air come first, the
// best match foremost. Playable tells that the viewer can play some of what is
// on air.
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

// answerSection is a section that is accepted.
type answerSection struct {
	codecs     []Codec
	extensions []Extension
	layers     []layer // publishers only: simulcast that is taken
	// Viewers only: what is sent.
	kind          string
	cname         string
	ssrc, rtxSSRC uint32
}

// chooseSSRCs draws the SSRCs that a viewer is sent.
func (a *answerSection) chooseSSRCs() {
	var b [8]byte
	for a.ssrc == 0 || a.rtxSSRC == 0 || a.ssrc == a.rtxSSRC {
		_, _ = rand.Read(b[:]) // never fails: see its documentation
		a.ssrc, a.rtxSSRC = binary.BigEndian.Uint32(b[:]), binary.BigEndian.Uint32(b[4:])
	}
}

// repairSSRC is the SSRC of retransmissions, 0 when no codec that is left has
// a payload type for them.
func (a *answerSection) repairSSRC() uint32 {
	if slices.ContainsFunc(a.codecs, func(c Codec) bool { return c.RTXPayloadType != 0 }) {
		return a.rtxSSRC
	}
	return 0
}

// viewerSection is what the session keeps of the section. It shares no memory with the
// offer, which may be 64 KiB that must not live as long as the viewer.
func (a *answerSection) viewerSection(s *Section) ViewerSection {
	out := ViewerSection{
		Kind: a.kind, MID: strings.Clone(s.MID), SSRC: a.ssrc, RTXSSRC: a.repairSSRC(),
		Codecs:     make([]Codec, len(a.codecs)),
		Extensions: make(map[egress.ExtensionKind]uint8, len(a.extensions)),
	}
	for i, c := range a.codecs {
		c.SDPFmtpLine = strings.Clone(c.SDPFmtpLine)
		if i > 0 && slices.Equal(c.RTCPFeedback, out.Codecs[i-1].RTCPFeedback) {
			c.RTCPFeedback = out.Codecs[i-1].RTCPFeedback
		}
		out.Codecs[i] = c
	}
	for _, e := range a.extensions {
		// A one-byte header element holds 16 bytes.
		if e.Kind != egress.ExtensionMID || s.MID != "" && len(s.MID) <= 16 {
			out.Extensions[e.Kind] = e.ID
		}
	}
	return out
}

// answerBody is all of an answer that the offer does not decide.
type answerBody struct {
	setup, direction string
	sections         []*answerSection // as in the offer; nil: rejected
	compact          bool             // rejected sections have no transport attributes
}

// fitAnswer marshals the answer and leaves the least preferred codecs out until
// it is small enough for every client. As a last resort it shortens rejected sections.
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

// iceOptions are the same in answers and in replies to restarts (RFC 9725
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

// rejected is the section in an answer that does not take it (RFC 3264 section
// 6): port 0, and one format only because the grammar wants one.
func (s *Section) rejected() *sdp.MediaDescription {
	m := s.description(s.formats[:1])
	m.MediaName.Port.Value = 0
	return m.WithPropertyAttribute("inactive")
}

// inactive is a section that carries the transport and no media: see answerGroup.
func (s *Section) inactive() *sdp.MediaDescription {
	m := s.description([]string{s.firstFormat()}).WithPropertyAttribute("inactive")
	if len(s.Codecs) > 0 {
		m.WithValueAttribute("rtpmap", s.firstFormat()+" "+s.Codecs[0].rtpmap())
	} else if s.firstRTPMap != "" {
		m.WithValueAttribute("rtpmap", s.firstRTPMap)
	}
	return m.WithPropertyAttribute("rtcp-mux").WithPropertyAttribute("rtcp-mux-only")
}

// firstFormat is the first payload type that is carried, or else the first one offered.
func (s *Section) firstFormat() string {
	if len(s.Codecs) == 0 {
		return s.formats[0]
	}
	return strconv.Itoa(int(s.Codecs[0].PayloadType))
}

// describeMedia writes what an accepted section says of its media.
func (s *Section) describeMedia(m *sdp.MediaDescription, a *answerSection, direction string) {
	for _, e := range a.extensions {
		m.Attributes = append(m.Attributes, e.attribute())
	}
	m.WithPropertyAttribute(direction)
	if a.ssrc != 0 {
		// All sections name the same MediaStream (RFC 8830).
		m.WithValueAttribute("msid", "sluice "+a.kind)
	}
	// RFC 9725 section 4.4.1 wants rtcp-mux-only on both sides.
	m.WithPropertyAttribute("rtcp-mux").WithPropertyAttribute("rtcp-mux-only")
	if s.rsize {
		m.WithPropertyAttribute("rtcp-rsize")
	}
	for _, c := range a.codecs {
		c.describe(m)
	}
	describeLayers(m, a.layers)
	if a.ssrc == 0 {
		return
	}
	repair := a.repairSSRC()
	if repair != 0 {
		m.WithValueAttribute("ssrc-group", fmt.Sprintf("FID %d %d", a.ssrc, repair))
	}
	// Chromium takes the first line for the media, whatever the group says.
	m.WithValueAttribute("ssrc", fmt.Sprintf("%d cname:%s", a.ssrc, a.cname))
	if repair != 0 {
		m.WithValueAttribute("ssrc", fmt.Sprintf("%d cname:%s", repair, a.cname))
	}
}

func (a *answerSection) formats() []string {
	var out []string
	for _, c := range a.codecs {
		out = append(out, c.formats()...)
	}
	return out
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

// candidateLines are all addresses of the media port: UDP before TCP and IPv4
// before IPv6, since ffmpeg takes the first host candidate and no other.
// Component 1 alone, for RTCP is multiplexed; none is added later.
func (c *AnswerConfig) candidateLines() []string {
	sorted := make([]netip.AddrPort, 0, len(c.Candidates))
	for _, a := range c.Candidates {
		sorted = append(sorted, netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port()))
	}
	slices.SortStableFunc(sorted, func(a, b netip.AddrPort) int { return a.Addr().BitLen() - b.Addr().BitLen() })
	out := make([]string, 0, 2*len(sorted))
	for i, a := range sorted {
		// RFC 8445 section 5.1.2.1: host, local preference by position, component 1.
		priority := 126<<24 | (65535-i)<<8 | 255
		out = append(out, fmt.Sprintf("%d 1 udp %d %s %d typ host", i+1, priority, a.Addr(), a.Port()))
	}
	if !c.TCP {
		return out
	}
	for i, a := range sorted {
		// RFC 6544 section 4.2: below all of UDP; 4 stands for passive.
		priority := 90<<24 | (4<<13|8191-i)<<8 | 255
		out = append(out, fmt.Sprintf("%d 1 tcp %d %s %d typ host tcptype passive", len(sorted)+i+1, priority, a.Addr(), a.Port()))
	}
	return out
}
