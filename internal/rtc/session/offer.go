package session

import (
	"net/netip"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// This file exposes package negotiate. Each method converts its receiver on every call,
// so that changes to exported fields take effect.

// Offer is an SDP offer that has been parsed and checked against the size limits.
type Offer struct {
	Sections     []Section
	UFrag, Pwd   string
	Fingerprints []Fingerprint // at least one
	Setup        string        // "actpass" (also when absent), "active" or "passive"

	parsed negotiate.Offer // supplies the fields that are not exported
}

// Section is one m-section of an offer.
type Section struct {
	Kind      string // "audio", "video", "application" or another registered one
	MID       string // "" only if it is the only section
	Direction string // "sendonly", "recvonly", "sendrecv" or "inactive"
	Codecs    []Codec
	StreamIDs []string // msid stream IDs, without "-"

	parsed negotiate.Section // supplies the fields that are not exported
}

// Codec is one primary payload type of an offer. Its exported fields are PayloadType,
// RTXPayloadType (0 if not offered) and an embedded [webrtc.RTPCodecCapability].
type Codec negotiate.Codec

// Fingerprint is one a=fingerprint value (RFC 8122).
type Fingerprint struct {
	Hash  string // lower case: "sha-256", "sha-384", "sha-512"
	Value []byte
}

// String returns the fingerprint in SDP syntax.
func (f Fingerprint) String() string { return negotiate.Fingerprint(f).String() }

// AnswerConfig holds the gateway's own parameters for an answer.
type AnswerConfig struct {
	SessionID   uint64 // of the o= line
	UFrag, Pwd  string
	Fingerprint string // sha-256, colon form
	Candidates  []netip.AddrPort
	TCP         bool // the candidates also accept ICE-TCP
	// Viewers only:
	CNAME  string
	Prefer []webrtc.RTPCodecCapability // codecs being published, listed first in the answer
}

func (c AnswerConfig) internal() negotiate.AnswerConfig {
	return negotiate.AnswerConfig{
		SessionID: c.SessionID, UFrag: c.UFrag, Pwd: c.Pwd, Fingerprint: c.Fingerprint, Candidates: c.Candidates, TCP: c.TCP,
		CNAME: c.CNAME, Prefer: c.Prefer,
	}
}

// ViewerSection is one accepted m-section of a viewer's answer.
type ViewerSection struct {
	Kind, MID     string
	SSRC, RTXSSRC uint32  // RTXSSRC is 0 without RTX
	Codecs        []Codec // with the viewer's payload types, most preferred first
	Extensions    map[packet.ExtensionKind]uint8
}

// IngestPlan describes how to configure a publisher's PeerConnection.
type IngestPlan struct {
	Offer  string  // the offer for pion: one codec per section, no candidates
	Codecs []Codec // the chosen codec of each section
	TWCC   bool    // transport-cc was offered and is accepted
}

// Fragment is a trickle ICE SDP fragment (RFC 8840).
type Fragment struct {
	UFrag, Pwd      string
	MIDs            []string
	Candidates      []string // values of the usable a=candidate lines
	EndOfCandidates bool
}

// ProposedVideo is the index of the video section in the gateway's own offers.
const ProposedVideo = negotiate.ProposedVideo

// ParseOffer parses an offer and checks its limits. The result has unique mids, one
// BUNDLE group with RTCP multiplexing that covers all enabled sections, and ICE and
// DTLS parameters. These may be at session level, in every section, or only in the
// tagged section as in RFC 9725 figure 2. All errors are *OfferError.
func ParseOffer(body []byte) (*Offer, error) {
	o, err := negotiate.ParseOffer(body)
	if err != nil {
		return nil, exportError(err)
	}
	return exportOffer(o), nil
}

// ParseFragment parses the body of a PATCH request. It accepts credentials at session
// level or in a section, and skips unusable and excess candidates. Errors are *OfferError.
func ParseFragment(body []byte) (*Fragment, error) {
	f, err := negotiate.ParseFragment(body)
	return (*Fragment)(f), exportError(err)
}

func (f *Fragment) credentials() negotiate.Credentials {
	return negotiate.Credentials{UFrag: f.UFrag, Pwd: f.Pwd}
}

// CheckPublish checks a publisher's offer against RFC 9725 sections 4.2 and 4.4.
// Errors are *OfferError.
func (o *Offer) CheckPublish() error { return exportError(o.internal().CheckPublish()) }

// CheckPlay checks a viewer's offer against draft-ietf-wish-whep section 4.3.6.
// Errors are *OfferError.
func (o *Offer) CheckPlay() error { return exportError(o.internal().CheckPlay()) }

// Played returns the index of the section on which a viewer receives the given kind of
// media, or -1 if there is none.
func (o *Offer) Played(kind string) int { return o.internal().Played(kind) }

// WithoutSimulcast returns a copy of the offer whose answer declines simulcast.
func (o *Offer) WithoutSimulcast() *Offer { return exportOffer(o.internal().WithoutSimulcast()) }

// AnswerViewer returns the WHEP answer to an offer that passed CheckPlay, and the accepted
// sections. The result active reports whether the gateway is the DTLS client. Errors are
// *OfferError.
func (o *Offer) AnswerViewer(c AnswerConfig) (answer []byte, sections []ViewerSection, active bool, err error) {
	answer, accepted, active, err := o.internal().AnswerViewer(c.internal())
	return answer, convertSlice(accepted, exportViewerSection), active, exportError(err)
}

// PlanIngest chooses one codec per section and rewrites the offer for pion. The offer must
// have passed CheckPublish. Errors are *OfferError, except for marshalling failures.
func (o *Offer) PlanIngest() (*IngestPlan, error) {
	p, err := o.internal().PlanIngest()
	if p == nil {
		return nil, exportError(err)
	}
	return &IngestPlan{Offer: p.Offer, Codecs: exportCodecs(p.Codecs), TWCC: p.TWCC}, exportError(err)
}

// FinishIngest converts pion's answer to IngestPlan.Offer into the answer for the
// publisher. The candidates come from c, as do the credentials and fingerprint if pion's
// answer has none.
func (o *Offer) FinishIngest(pionAnswer string, c AnswerConfig) ([]byte, error) {
	answer, err := o.internal().FinishIngest(pionAnswer, c.internal())
	return answer, exportError(err)
}

// Format returns the viewer's payload types for codec c, and false if the viewer did
// not offer it. H264 is matched by packetization mode and profile, VP9 and AV1 by
// profile.
func (s ViewerSection) Format(c webrtc.RTPCodecCapability) (packet.Format, bool) {
	// The SFU may ask repeatedly while it switches publishers, so convert on the stack.
	codecs := make([]negotiate.Codec, 0, 32)
	for _, offered := range s.Codecs {
		codecs = append(codecs, negotiate.Codec(offered))
	}
	return negotiate.ViewerSection{Codecs: codecs}.Format(c)
}

// LacksProfile reports whether c is H264 of a profile that no offered decoder covers. Most
// decoders play it nevertheless, so [ViewerSection.Format] accepts it.
func (s ViewerSection) LacksProfile(c webrtc.RTPCodecCapability) bool {
	return negotiate.ViewerSection{Codecs: internalCodecs(s.Codecs)}.LacksProfile(c)
}

func exportOffer(o *negotiate.Offer) *Offer {
	return &Offer{
		Sections: convertSlice(o.Sections, func(s negotiate.Section) Section {
			return Section{Kind: s.Kind, MID: s.MID, Direction: s.Direction, Codecs: exportCodecs(s.Codecs), StreamIDs: s.StreamIDs, parsed: s}
		}),
		Fingerprints: convertSlice(o.Fingerprints, func(f negotiate.Fingerprint) Fingerprint { return Fingerprint(f) }),
		UFrag:        o.UFrag, Pwd: o.Pwd, Setup: o.Setup, parsed: *o,
	}
}

// internal returns the parsed offer with the current values of the exported fields.
func (o *Offer) internal() *negotiate.Offer {
	out := o.parsed
	out.UFrag, out.Pwd, out.Setup = o.UFrag, o.Pwd, o.Setup
	out.Fingerprints = convertSlice(o.Fingerprints, func(f Fingerprint) negotiate.Fingerprint { return negotiate.Fingerprint(f) })
	out.Sections = convertSlice(o.Sections, func(s Section) negotiate.Section {
		p := s.parsed
		p.Kind, p.MID, p.Direction, p.Codecs, p.StreamIDs = s.Kind, s.MID, s.Direction, internalCodecs(s.Codecs), s.StreamIDs
		return p
	})
	return &out
}

func exportViewerSection(s negotiate.ViewerSection) ViewerSection {
	return ViewerSection{Kind: s.Kind, MID: s.MID, SSRC: s.SSRC, RTXSSRC: s.RTXSSRC, Codecs: exportCodecs(s.Codecs), Extensions: s.Extensions}
}

func exportCodecs(codecs []negotiate.Codec) []Codec {
	return convertSlice(codecs, func(c negotiate.Codec) Codec { return Codec(c) })
}

func internalCodecs(codecs []Codec) []negotiate.Codec {
	return convertSlice(codecs, func(c Codec) negotiate.Codec { return negotiate.Codec(c) })
}

// convertSlice applies convert to each element. A nil slice stays nil.
func convertSlice[From, To any](in []From, convert func(From) To) []To {
	if in == nil {
		return nil
	}
	out := make([]To, len(in))
	for i, v := range in {
		out[i] = convert(v)
	}
	return out
}
