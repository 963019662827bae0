package negotiate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/webrtc/v4"
)

// proposedCodecs lists the formats in the gateway's own offers, most preferred first.
// Each gets its own payload types.
var proposedCodecs = []webrtc.RTPCodecCapability{
	{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2, SDPFmtpLine: "minptime=10;useinbandfec=1"},
	{MimeType: webrtc.MimeTypeG722, ClockRate: 8000},
	{MimeType: webrtc.MimeTypePCMU, ClockRate: 8000},
	{MimeType: webrtc.MimeTypePCMA, ClockRate: 8000},
	{MimeType: webrtc.MimeTypeH264, ClockRate: 90000, SDPFmtpLine: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"},
	{MimeType: webrtc.MimeTypeH264, ClockRate: 90000, SDPFmtpLine: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=4d001f"},
	{MimeType: webrtc.MimeTypeH264, ClockRate: 90000, SDPFmtpLine: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=64001f"},
	{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000},
	{MimeType: webrtc.MimeTypeVP9, ClockRate: 90000, SDPFmtpLine: "profile-id=0"},
	{MimeType: webrtc.MimeTypeVP9, ClockRate: 90000, SDPFmtpLine: "profile-id=2"},
	{MimeType: webrtc.MimeTypeAV1, ClockRate: 90000, SDPFmtpLine: "level-idx=5;profile=0;tier=0"},
	{MimeType: webrtc.MimeTypeH265, ClockRate: 90000, SDPFmtpLine: "level-id=93;profile-id=1;tier-flag=0;tx-mode=SRST"},
}

// proposedExtensions lists the header extensions in the gateway's own offers. An empty
// kind means both audio and video. An extension's ID is its index plus one.
var proposedExtensions = []struct{ kind, uri string }{
	{"", uriMID},
	{"", uriTransportCC},
	{"", "http://www.webrtc.org/experiments/rtp-hdrext/abs-capture-time"},
	{"audio", "urn:ietf:params:rtp-hdrext:ssrc-audio-level"},
	{"video", "urn:3gpp:video-orientation"},
	{"video", "http://www.webrtc.org/experiments/rtp-hdrext/playout-delay"},
	{"video", uriColorSpace},
}

// ProposedVideo is the index of the video section in the gateway's own offers.
const ProposedVideo = 1

// Proposal is an offer that the gateway has sent to a viewer (WHEP section 4.3.2).
type Proposal struct {
	Config AnswerConfig // the parameters that the offer was created from
	offer  *Offer
	body   answerBody
}

// NewProposal returns an offer of the codecs in c.Prefer, and its SDP.
func NewProposal(c AnswerConfig) (*Proposal, []byte, error) {
	p := &Proposal{Config: c, offer: propose(c.Prefer), body: answerBody{setup: "actpass", direction: "sendonly"}}
	for i := range p.offer.Sections {
		s := &p.offer.Sections[i]
		a := &answerSection{codecs: s.Codecs, extensions: s.extensions, kind: s.Kind, cname: c.CNAME}
		a.chooseSSRCs()
		p.body.sections = append(p.body.sections, a)
	}
	text, err := p.offer.fitAnswer(c, &p.body)
	if err != nil {
		return nil, nil, err
	}
	return p, text, nil
}

// ParseAnswer parses the viewer's answer. It returns the viewer's description and the
// sections that it accepted. All errors are *OfferError.
func (p *Proposal) ParseAnswer(body []byte) (*Offer, []ViewerSection, error) {
	answer, err := p.offer.parseAnswer(body)
	if err != nil {
		return nil, nil, err
	}
	var sections []ViewerSection
	for _, i := range answer.playedSections() {
		a := *p.body.sections[i]
		a.codecs = answer.Sections[i].Codecs
		a.extensions = answerExtensions(answer.Sections[i].extensions, p.body.direction)
		sections = append(sections, a.viewerSection(&answer.Sections[i]))
	}
	return answer, sections, nil
}

// propose returns the gateway's own offer, represented as the offer that a viewer would
// have sent. It has one audio and one video section. Each lists the published codecs,
// or all supported codecs if that kind is not being published.
func propose(live []webrtc.RTPCodecCapability) *Offer {
	o := &Offer{bundled: true, group: []int{0, 1}}
	numbered := numberFormats()
	for i, kind := range []string{"audio", "video"} {
		s := Section{
			Kind: kind, MID: strconv.Itoa(i), Direction: "recvonly",
			mux: true, rsize: true, mixed: true, proto: "UDP/TLS/RTP/SAVPF",
		}
		for _, c := range numbered {
			if MediaKind(c.RTPCodecCapability) == kind {
				s.Codecs = append(s.Codecs, c)
			}
		}
		if sorted, playable := prefer(s.Codecs, live, kind); playable {
			s.Codecs = slices.DeleteFunc(sorted, func(c Codec) bool {
				return !slices.ContainsFunc(live, func(l webrtc.RTPCodecCapability) bool { return matchScore(c, l) > 0 })
			})
		}
		for id, e := range proposedExtensions {
			if known, ok := extensionKind(e.uri); ok && (e.kind == "" || e.kind == kind) {
				s.extensions = append(s.extensions, Extension{ID: uint8(id + 1), uri: e.uri, Kind: known})
			}
		}
		o.Sections = append(o.Sections, s)
	}
	return o
}

// numberFormats assigns payload types to proposedCodecs: the static type if there is
// one (RFC 3551), else a dynamic one. Video codecs also get an RTX payload type.
func numberFormats() []Codec {
	const firstDynamic = 96
	next := uint8(firstDynamic)
	take := func() uint8 { next++; return next - 1 }
	var out []Codec
	for _, capability := range proposedCodecs {
		c := Codec{RTPCodecCapability: capability}
		if pt, ok := staticType(capability.MimeType); ok {
			c.PayloadType = pt
		} else {
			c.PayloadType = take()
		}
		c.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack"}, {Type: "transport-cc"}}
		if MediaKind(capability) == "video" {
			c.RTXPayloadType = take()
			c.RTCPFeedback = []webrtc.RTCPFeedback{
				{Type: "nack"}, {Type: "nack", Parameter: "pli"}, {Type: "ccm", Parameter: "fir"}, {Type: "transport-cc"},
			}
		}
		out = append(out, c)
	}
	return out
}

func staticType(mime string) (uint8, bool) {
	for _, k := range supportedCodecs {
		if k.mime == mime && k.static != "" {
			pt, err := strconv.ParseUint(k.static, 10, 7)
			return uint8(pt), err == nil
		}
	}
	return 0, false
}

// parseAnswer parses a viewer's answer to an offer from propose. It returns the
// equivalent viewer's offer: the accepted codecs and extensions of each section, with
// the gateway's payload types. All errors are *OfferError.
func (o *Offer) parseAnswer(body []byte) (*Offer, error) {
	a, err := parseDescription(body, o.Sections)
	if err != nil {
		return nil, asAnswerError(err)
	}
	if len(a.Sections) != len(o.Sections) {
		return nil, malformed("the answer has %d media sections, the offer has %d", len(a.Sections), len(o.Sections))
	}
	for i := range a.Sections {
		s, offered := &a.Sections[i], &o.Sections[i]
		if s.Kind != offered.Kind || s.MID != offered.MID {
			return nil, malformed("section %d of the answer is %s with the mid %q, in the offer it is %s with the mid %q", i, s.Kind, s.MID, offered.Kind, offered.MID)
		}
		if s.disabled {
			continue
		}
		if s.Direction != "recvonly" {
			return nil, refuse(ProblemDirection, "section %q of the answer is %s; the answer to a sendonly offer must be recvonly", s.MID, s.Direction)
		}
		s.Codecs = agreedCodecs(s.Codecs, offered.Codecs)
		s.extensions = slices.DeleteFunc(s.extensions, func(e Extension) bool {
			return !slices.ContainsFunc(offered.extensions, func(o Extension) bool { return o.ID == e.ID && o.uri == e.uri })
		})
	}
	if len(a.playedSections()) == 0 {
		return nil, refuse(ProblemNoCommonCodec, "the answer accepts none of the offered formats")
	}
	return a, nil
}

// agreedCodecs returns the offered codecs that the answer accepts, with the offer's
// parameters and the feedback types that both list. It ignores codecs that the answer
// adds (RFC 3264 section 6.1).
func agreedCodecs(answered, offered []Codec) (out []Codec) {
	for _, a := range answered {
		for _, c := range offered {
			if a.PayloadType != c.PayloadType || a.MimeType != c.MimeType {
				continue
			}
			if a.RTXPayloadType != c.RTXPayloadType {
				c.RTXPayloadType = 0
			}
			c.RTCPFeedback = slices.DeleteFunc(slices.Clone(c.RTCPFeedback), func(f webrtc.RTCPFeedback) bool {
				return !slices.Contains(a.RTCPFeedback, f)
			})
			out = append(out, c)
		}
	}
	return out
}

// asAnswerError rewords an error about an offer to refer to an answer.
func asAnswerError(err error) error {
	if refused, ok := err.(*OfferError); ok { //nolint:errorlint // parseDescription never wraps it
		return &OfferError{Problem: refused.Problem, Detail: strings.ReplaceAll(refused.Detail, "the offer", "the answer")}
	}
	return fmt.Errorf("session: read an answer: %w", err)
}
