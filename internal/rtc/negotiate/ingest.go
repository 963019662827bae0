package negotiate

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
)

// IngestPlan describes how to configure a publisher's PeerConnection.
type IngestPlan struct {
	Offer      string        // the offer for pion: one codec per section, no candidates and no data channels
	Codecs     []Codec       // the chosen codec of each media section
	Extensions [][]Extension // the accepted header extensions of each media section
	TWCC       bool          // transport-cc was offered and is accepted
}

// PlanIngest chooses one primary codec per section, so that the publisher cannot change
// codecs during the session. It then rewrites the offer from the parsed values, so that
// pion can give only the intended answer. The offer must have passed CheckPublish.
// Errors are *OfferError, except for marshalling failures.
func (o *Offer) PlanIngest() (*IngestPlan, error) {
	o = o.WithoutData()
	plan := &IngestPlan{Codecs: make([]Codec, len(o.Sections)), TWCC: o.ingestsTransportCC()}
	owner := map[string]int{}
	for i := range o.Sections {
		s := &o.Sections[i]
		if len(s.Codecs) == 0 {
			return nil, refuse(ProblemNoCommonCodec, "section %q offers no supported codec", s.MID)
		}
		c := chooseCodec(s.Codecs)
		if err := s.checkLayers(c); err != nil {
			return nil, err
		}
		for _, pt := range c.formats() {
			if j, taken := owner[pt]; taken && j != i && (!s.announcesSSRCs(c) || !o.Sections[j].announcesSSRCs(plan.Codecs[j])) {
				return nil, malformed("payload type %s has two meanings within one BUNDLE group; give audio and video different ones", pt)
			}
			owner[pt] = i
		}
		plan.Codecs[i] = c
		plan.Extensions = append(plan.Extensions, s.ingestExtensions(plan.TWCC))
	}
	var err error
	plan.Offer, err = o.rewrite(plainCodecs(plan.Codecs))
	return plan, err
}

// ingestsTransportCC reports whether a codec that PlanIngest chooses has transport-cc feedback.
func (o *Offer) ingestsTransportCC() bool {
	return slices.ContainsFunc(o.Sections, func(s Section) bool {
		return len(s.Codecs) > 0 && slices.ContainsFunc(chooseCodec(s.Codecs).RTCPFeedback, isTransportCC)
	})
}

// ingestExtensions returns the header extensions in the answer to a publisher's section.
func (s *Section) ingestExtensions(transportCC bool) []Extension {
	// libwebrtc falls to its lowest rate if numbered packets get no feedback.
	isUnused := func(e Extension) bool { return e.uri == uriTransportCC && !transportCC }
	return slices.DeleteFunc(answerExtensions(s.extensions, "recvonly"), isUnused)
}

// announcesSSRCs reports whether the section names the SSRC of every stream that it sends
// with c. Its packets can then be recognized even if another section uses the same
// payload type, as happens with the defaults of GStreamer's payloaders.
func (s *Section) announcesSSRCs(c Codec) bool {
	return s.layers == nil && s.source.ssrc != "" && (c.RTXPayloadType == 0 || s.source.rtx != "")
}

// chooseCodec returns the first codec, which is the client's preference. If that is
// H264 in a packetization mode without fragmentation, it returns the best match with
// fragmentation instead, if there is one.
func chooseCodec(codecs []Codec) Codec {
	first := codecs[0]
	if first.MimeType != webrtc.MimeTypeH264 || packetizationMode(parameters(first.SDPFmtpLine)) == 1 {
		return first
	}
	best, top := first, 0
	for _, c := range codecs {
		if c.MimeType != first.MimeType || packetizationMode(parameters(c.SDPFmtpLine)) != 1 {
			continue
		}
		if score := matchScore(c, first.RTPCodecCapability); score > top {
			best, top = c, score
		}
	}
	return best
}

// plainCodecs returns the codecs in the form given to pion: without RED, because pion
// never reads a packet, and with the channel count that pion expects for Opus.
func plainCodecs(codecs []Codec) []Codec {
	codecs = slices.Clone(codecs)
	for i := range codecs {
		codecs[i].red, codecs[i].mono = redFormat{}, false
	}
	return codecs
}

// rewrite returns the offer with only the chosen codecs. It omits SSRCs and simulcast,
// because pion receives no media and would keep a reader for each stream. It also omits header
// extensions, whose highest IDs pion refuses.
func (o *Offer) rewrite(codecs []Codec) (string, error) {
	out := &sdp.SessionDescription{
		Origin:           sdp.Origin{Username: "-", SessionID: 1, SessionVersion: 1, NetworkType: "IN", AddressType: "IP4", UnicastAddress: "127.0.0.1"},
		SessionName:      "-",
		TimeDescriptions: []sdp.TimeDescription{{}},
	}
	mids := make([]string, 0, len(o.group))
	for _, i := range o.group {
		mids = append(mids, o.Sections[i].pionMID())
	}
	out.WithValueAttribute("group", "BUNDLE "+strings.Join(mids, " "))
	out.WithValueAttribute("fingerprint", o.fingerprint().String())
	out.WithValueAttribute("ice-ufrag", o.UFrag).WithValueAttribute("ice-pwd", o.Pwd)
	for i := range o.Sections {
		s := o.Sections[i]
		s.MID, s.proto = s.pionMID(), "UDP/TLS/RTP/SAVPF"
		m := s.description(codecs[i].formats())
		m.WithValueAttribute("setup", o.Setup).WithPropertyAttribute("sendonly").WithPropertyAttribute("rtcp-mux")
		if s.rsize {
			m.WithPropertyAttribute("rtcp-rsize")
		}
		codecs[i].describe(m)
		out.WithMedia(m)
	}
	text, err := out.Marshal()
	if err != nil {
		return "", fmt.Errorf("session: rewrite offer: %w", err)
	}
	return string(text), nil
}

// pionMID returns the section's mid, or "0" if it has none, because pion requires one.
func (s *Section) pionMID() string {
	if s.MID == "" {
		return "0"
	}
	return s.MID
}

// fingerprint returns the fingerprint to give to pion, which accepts only one. It
// prefers sha-256.
func (o *Offer) fingerprint() Fingerprint {
	if i := slices.IndexFunc(o.Fingerprints, func(f Fingerprint) bool { return f.Hash == "sha-256" }); i >= 0 {
		return o.Fingerprints[i]
	}
	return o.Fingerprints[0]
}

// FinishIngest converts pion's answer to IngestPlan.Offer into the answer for the
// publisher. The credentials, fingerprint, DTLS role and payload types come
// from pion's answer, restricted to what was offered. The candidates come from c, as do
// the credentials and fingerprint if pion's answer has none.
func (o *Offer) FinishIngest(pionAnswer string, c AnswerConfig) ([]byte, error) {
	var in sdp.SessionDescription
	if err := in.UnmarshalString(pionAnswer); err != nil {
		return nil, fmt.Errorf("session: parse own answer: %w", err)
	}
	media := o.WithoutData()
	if len(in.MediaDescriptions) != len(media.Sections) {
		return nil, fmt.Errorf("session: own answer has %d sections for %d", len(in.MediaDescriptions), len(media.Sections))
	}
	body := answerBody{direction: "recvonly", sections: make([]*answerSection, len(o.Sections))}
	rest, data := in.MediaDescriptions, o.acceptedData()
	for i := range o.Sections {
		if i == data {
			continue
		}
		a, err := o.Sections[i].finish(rest[0])
		if err != nil {
			return nil, err
		}
		a.extensions = o.Sections[i].ingestExtensions(media.ingestsTransportCC())
		body.sections[i], rest = a, rest[1:]
	}
	tagged := in.MediaDescriptions[media.group[0]]
	find := func(key, otherwise string) string {
		if v, ok := tagged.Attribute(key); ok {
			return v
		}
		if v, ok := in.Attribute(key); ok {
			return v
		}
		return otherwise
	}
	c.UFrag, c.Pwd = find("ice-ufrag", c.UFrag), find("ice-pwd", c.Pwd)
	if hash, value, ok := strings.Cut(find("fingerprint", ""), " "); ok && hash == "sha-256" {
		c.Fingerprint = value
	}
	body.setup = find("setup", "")
	if body.setup != "active" && body.setup != "passive" || body.setup == o.Setup {
		return nil, fmt.Errorf("session: own answer says setup:%s to %s", body.setup, o.Setup)
	}
	return o.fitAnswer(c, &body)
}

// finish returns the codecs of s that pion accepted in m.
func (s *Section) finish(m *sdp.MediaDescription) (*answerSection, error) {
	if m.MediaName.Port.Value == 0 {
		return nil, refuse(ProblemNoCommonCodec, "section %q cannot be received", s.MID)
	}
	p := readPayloads(m.Attributes, len(m.MediaName.Formats))
	a := &answerSection{layers: s.layers}
	for _, c := range s.Codecs {
		pt := strconv.Itoa(int(c.PayloadType))
		if !slices.Contains(m.MediaName.Formats, pt) {
			continue
		}
		if !slices.Contains(m.MediaName.Formats, strconv.Itoa(int(c.RTXPayloadType))) {
			c.RTXPayloadType = 0
		}
		c.RTCPFeedback = slices.DeleteFunc(slices.Clone(c.RTCPFeedback), func(f webrtc.RTCPFeedback) bool { return !p.has(pt, f) })
		c.SDPFmtpLine = withoutSenderParameters(c.SDPFmtpLine)
		a.codecs = append(a.codecs, c)
	}
	if len(a.codecs) == 0 {
		return nil, refuse(ProblemNoCommonCodec, "no codec of section %q can be received", s.MID)
	}
	return a, nil
}

// withoutSenderParameters removes the sprop- parameters, which describe the sender's
// stream, from an fmtp line.
func withoutSenderParameters(fmtp string) string {
	var keep []string
	for part := range strings.SplitSeq(fmtp, ";") {
		part = strings.TrimSpace(part)
		if part != "" && !strings.HasPrefix(strings.ToLower(part), "sprop-") {
			keep = append(keep, part)
		}
	}
	return strings.Join(keep, ";")
}

// ParseIngestAnswer returns the ICE credentials in pion's answer.
func ParseIngestAnswer(answer string) (Credentials, error) {
	var parsed sdp.SessionDescription
	if err := parsed.UnmarshalString(answer); err != nil {
		return Credentials{}, fmt.Errorf("session: read own answer: %w", err)
	}
	var own Credentials
	for _, media := range parsed.MediaDescriptions {
		if own.UFrag == "" {
			own.UFrag, _ = media.Attribute("ice-ufrag")
			own.Pwd, _ = media.Attribute("ice-pwd")
		}
	}
	if own.UFrag == "" || own.Pwd == "" {
		return own, errors.New("session: own answer has no ICE credentials")
	}
	return own, nil
}
