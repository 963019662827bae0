package negotiate

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
)

// OfferError describes why an offer, answer or fragment was refused. Problem is the
// name of the problem type (the last element of /problems/<name>). Detail tells the
// client what was wrong and how to fix it.
type OfferError struct {
	Problem string
	Detail  string
}

func (e *OfferError) Error() string { return "session: " + e.Problem + ": " + e.Detail }

// Problem types for offers and fragments. The first two indicate invalid syntax, and
// the others a request for something unsupported.
const (
	ProblemMalformed     = "sdp-malformed"
	ProblemFragment      = "fragment-malformed"
	ProblemDirection     = "sdp-direction"
	ProblemTooManyTracks = "sdp-too-many-tracks"
	ProblemNoCommonCodec = "sdp-no-common-codec"
	ProblemNoBundle      = "sdp-no-bundle"
	ProblemNoRTCPMux     = "sdp-no-rtcp-mux"
	ProblemDTLSSetup     = "dtls-setup"
	ProblemFingerprint   = "dtls-fingerprint"
	ProblemICE           = "sdp-ice"
	ProblemTooComplex    = "sdp-too-complex"
	ProblemSimulcast     = "sdp-simulcast"
)

func refuse(problem, format string, args ...any) error {
	return &OfferError{Problem: problem, Detail: fmt.Sprintf(format, args...)}
}

// Offer is an SDP offer that has been parsed and checked against the size limits.
type Offer struct {
	Sections     []Section
	UFrag, Pwd   string
	Fingerprints []Fingerprint // at least one
	Setup        string        // "actpass" (also when absent), "active" or "passive"

	bundled            bool  // a BUNDLE group was offered
	group              []int // the bundled sections in the group's order; the first one is tagged
	acceptsData        bool  // see AcceptData
	acceptsFEC         bool  // see AcceptFEC
	HangsOnCloseNotify bool  // the sender must not receive close_notify; see hangsOnCloseNotify
}

// Fingerprint is one a=fingerprint value (RFC 8122).
type Fingerprint struct {
	Hash  string // lower case: "sha-256", "sha-384", "sha-512"
	Value []byte
}

// String returns the fingerprint in SDP syntax.
func (f Fingerprint) String() string {
	var b strings.Builder
	b.WriteString(f.Hash)
	for i, v := range f.Value {
		sep := byte(':')
		if i == 0 {
			sep = ' '
		}
		b.WriteByte(sep)
		fmt.Fprintf(&b, "%02X", v)
	}
	return b.String()
}

// Section is one m-section of an offer.
type Section struct {
	Kind      string // "audio", "video", "application" or another registered one
	MID       string // "" only if it is the only section
	Direction string // "sendonly", "recvonly", "sendrecv" or "inactive"
	Codecs    []Codec
	StreamIDs []string // msid stream ids, without "-"

	disabled   bool // port 0 without a=bundle-only
	bundleOnly bool // port 0 with a=bundle-only
	mux        bool
	rsize      bool
	proto      string
	formats    []string
	extensions []Extension
	mixed      bool    // see attributeMixed
	layers     []layer // simulcast layers offered for sending; nil if none
	source     source
	maxMessage int   // see parseDataSection
	fecType    uint8 // see parseFEC

	firstRTPMap string // the a=rtpmap value of formats[0]; set only if no codec is supported
}

// ParseOffer parses an offer and checks its limits. The result has unique mids, one
// BUNDLE group with RTCP multiplexing that covers all enabled sections, and ICE and
// DTLS parameters. These may be at session level, in every section, or only in the
// tagged section as in RFC 9725 figure 2. All errors are *OfferError.
func ParseOffer(body []byte) (*Offer, error) { return parseDescription(body, nil) }

// parseDescription parses an offer, or an answer if offered is not nil. An answer's
// sections are in the order of the offer (RFC 3264 section 6), so offered supplies the
// mid that pion omits from a rejected section.
func parseDescription(body []byte, offered []Section) (*Offer, error) {
	parsed, err := scanOffer(body)
	if err != nil {
		return nil, err
	}
	if len(parsed.MediaDescriptions) == 0 {
		return nil, malformed("the offer has no media section")
	}
	o := &Offer{Sections: make([]Section, 0, len(parsed.MediaDescriptions))}
	for i, m := range parsed.MediaDescriptions {
		isRejection := i < len(offered) && m.MediaName.Port.Value == 0
		if isRejection && len(m.MediaName.Formats) == 0 { // as WHEP section 4.3.4 demands, against the grammar
			m.MediaName.Formats = []string{"0"}
		}
		s, err := parseSection(i, m, parsed)
		if err != nil {
			return nil, err
		}
		if s.MID == "" && s.disabled && i < len(offered) {
			s.MID = offered[i].MID
		}
		o.Sections = append(o.Sections, s)
	}
	if err := o.parseBundle(parsed); err != nil {
		return nil, err
	}
	if err := o.parseTransport(parsed); err != nil {
		return nil, err
	}
	o.HangsOnCloseNotify = hangsOnCloseNotify(parsed, o.Sections)
	return o, nil
}

// hangsOnCloseNotify reports whether the offer comes from an ffmpeg version that hangs
// after receiving close_notify. Version 9.0.2 then waits for a datagram before each one
// it sends. Without the alert, it exits once the port is closed or its consent checks
// have gone unanswered for 30 s. Versions without consent checks also offer no RTX, and
// do better with close_notify. See ADR 47.
func hangsOnCloseNotify(d *sdp.SessionDescription, sections []Section) bool {
	return d.SessionName == "FFmpegPublishSession" && slices.ContainsFunc(sections, func(s Section) bool {
		return slices.ContainsFunc(s.Codecs, func(c Codec) bool { return c.RTXPayloadType != 0 })
	})
}

func parseSection(i int, m *sdp.MediaDescription, d *sdp.SessionDescription) (Section, error) {
	s := Section{
		Kind:      m.MediaName.Media,
		Direction: direction(m.Attributes, direction(d.Attributes, "sendrecv")),
		proto:     strings.Join(m.MediaName.Protos, "/"),
		formats:   m.MediaName.Formats,
	}
	s.MID, _ = m.Attribute("mid")
	if len(s.MID) > maxMID || strings.ContainsAny(s.MID, " \t") {
		return s, malformed("the mid of section %d is not a token of at most %d characters", i, maxMID)
	}
	_, bundleOnly := m.Attribute("bundle-only")
	if m.MediaName.Port.Value == 0 {
		s.disabled, s.bundleOnly = !bundleOnly, bundleOnly
	}
	_, s.mux = m.Attribute("rtcp-mux")
	if !s.mux {
		_, s.mux = d.Attribute("rtcp-mux")
	}
	_, s.rsize = m.Attribute("rtcp-rsize")
	if len(s.formats) == 0 {
		return s, malformed("section %d offers no format", i)
	}
	if !s.isMedia() {
		s.maxMessage = s.parseDataSection(m)
		return s, nil
	}
	if !slices.Contains(m.MediaName.Protos, "RTP") {
		return s, malformed("section %d (%s) is not carried over RTP", i, s.Kind)
	}
	s.extensions = parseExtensions(m.Attributes, d.Attributes)
	_, s.mixed = m.Attribute(attributeMixed)
	if !s.mixed {
		_, s.mixed = d.Attribute(attributeMixed)
	}
	s.source, s.StreamIDs = parseSource(m.Attributes)
	s.layers = parseLayers(m.Attributes)
	if s.layers == nil {
		s.extensions = withoutRID(s.extensions)
	}
	var err error
	s.Codecs, err = parseCodecs(s.Kind, s.formats, m.Attributes)
	if err != nil {
		return s, malformed("section %d: %v", i, err)
	}
	if i := slices.IndexFunc(m.Attributes, func(a sdp.Attribute) bool {
		return a.Key == "rtpmap" && strings.HasPrefix(a.Value, s.formats[0]+" ")
	}); i >= 0 && len(s.Codecs) == 0 {
		s.firstRTPMap = m.Attributes[i].Value
	}
	if s.hasExtension(uriTransportCC) { // redundancy needs the feedback that shows room for it
		s.fecType = s.parseFEC(m.Attributes)
	} else {
		s.dropTransportCC()
	}
	if !slices.ContainsFunc(s.Codecs, Codec.NeedsREMB) {
		s.extensions = withoutSendTime(s.extensions)
	}
	return s, nil
}

func (s *Section) isMedia() bool { return s.Kind == "audio" || s.Kind == "video" }

// direction returns the first direction attribute, or fallback if there is none.
func direction(attributes []sdp.Attribute, fallback string) string {
	for _, a := range attributes {
		switch a.Key {
		case "sendonly", "recvonly", "sendrecv", "inactive":
			return a.Key
		}
	}
	return fallback
}

// parseBundle checks the mids and the BUNDLE group (RFC 9143). All enabled sections
// must be in one group, because a session has one transport.
func (o *Offer) parseBundle(d *sdp.SessionDescription) error {
	byMID := make(map[string]int, len(o.Sections))
	var enabled int
	for i, s := range o.Sections {
		if s.MID == "" && len(o.Sections) > 1 {
			return malformed("section %d has no a=mid; give each section one", i)
		}
		if _, twice := byMID[s.MID]; twice {
			return malformed("the mid %q is used twice", s.MID)
		}
		byMID[s.MID] = i
		if !s.disabled {
			enabled++
		}
	}
	if enabled == 0 {
		return refuse(ProblemDirection, "every media section is disabled (port 0)")
	}
	for _, a := range d.Attributes {
		if semantics, mids, _ := strings.Cut(a.Value, " "); a.Key == "group" && strings.EqualFold(semantics, "BUNDLE") {
			if o.bundled {
				return refuse(ProblemNoBundle, "the offer has several BUNDLE groups; put all sections into one (bundlePolicy \"max-bundle\")")
			}
			if err := o.parseGroup(strings.Fields(mids), byMID); err != nil {
				return err
			}
		}
	}
	if len(o.group) < enabled {
		if enabled > 1 {
			return refuse(ProblemNoBundle, "not every media section is in a BUNDLE group; put all sections into one (bundlePolicy \"max-bundle\")")
		}
		o.group = []int{slices.IndexFunc(o.Sections, func(s Section) bool { return !s.disabled })}
	}
	return o.checkMux()
}

// checkMux checks for a=rtcp-mux in the first RTP section of the group. The others may
// omit it, as in RFC 9725 figure 2.
func (o *Offer) checkMux() error {
	for _, i := range o.group {
		if s := &o.Sections[i]; s.isMedia() {
			if !s.mux {
				return refuse(ProblemNoRTCPMux, "the section %q has no a=rtcp-mux; RTP and RTCP must share one transport", s.MID)
			}
			return nil
		}
	}
	return nil
}

func (o *Offer) parseGroup(mids []string, byMID map[string]int) error {
	for _, mid := range mids {
		i, known := byMID[mid]
		if !known {
			// Some encoders list a section that they omitted: FFmpeg writes "BUNDLE 0
			// 1" with only a video section. With a single section this is unambiguous.
			if len(o.Sections) == 1 {
				continue
			}
			return malformed("the BUNDLE group names the mid %q, which no section has", mid)
		}
		if !o.Sections[i].disabled && !slices.Contains(o.group, i) {
			o.group = append(o.group, i)
		}
		o.bundled = true
	}
	return nil
}

// parseTransport reads the ICE and DTLS parameters of the group from its tagged
// section, or else from the session level (RFC 9143 section 7.1.3).
func (o *Offer) parseTransport(d *sdp.SessionDescription) error {
	tagged := d.MediaDescriptions[o.group[0]]
	all := func(key string) (values []string) {
		for _, attributes := range [][]sdp.Attribute{tagged.Attributes, d.Attributes} {
			for _, a := range attributes {
				if a.Key == key {
					values = append(values, a.Value)
				}
			}
			if len(values) > 0 {
				return values
			}
		}
		return nil
	}
	first := func(key string) string {
		if values := all(key); len(values) > 0 {
			return values[0]
		}
		return ""
	}
	if _, lite := d.Attribute("ice-lite"); lite {
		return refuse(ProblemICE, "the offer says a=ice-lite; the gateway is lite itself, so the other side must be a full ICE agent")
	}
	o.UFrag, o.Pwd = first("ice-ufrag"), first("ice-pwd")
	if err := checkICE(o.UFrag, o.Pwd, malformed); err != nil {
		return err
	}
	o.Setup = strings.ToLower(first("setup"))
	switch o.Setup {
	case "":
		o.Setup = "actpass" // the value that RFC 8842 section 5.2 requires in an offer
	case "actpass", "active", "passive":
	default:
		return refuse(ProblemDTLSSetup, "a=setup:%.20s cannot be answered; offer actpass", o.Setup)
	}
	var err error
	o.Fingerprints, err = parseFingerprints(all("fingerprint"))
	return err
}

func parseFingerprints(values []string) (out []Fingerprint, err error) {
	if len(values) == 0 {
		return nil, malformed("the offer has no a=fingerprint; DTLS-SRTP needs one")
	}
	for _, v := range values {
		hash, text, _ := strings.Cut(v, " ")
		hash = strings.ToLower(hash)
		bits, ok := strings.CutPrefix(hash, "sha-")
		if !ok || (bits != "256" && bits != "384" && bits != "512") {
			continue
		}
		value, err := hex.DecodeString(strings.ReplaceAll(strings.TrimSpace(text), ":", ""))
		if want, _ := strconv.Atoi(bits); err != nil || len(value) != want/8 {
			return nil, malformed("the %s fingerprint is not %s bits of hexadecimal", hash, bits)
		}
		out = append(out, Fingerprint{Hash: strings.Clone(hash), Value: value}) // a substring would keep the whole offer alive
	}
	if len(out) == 0 {
		return nil, refuse(ProblemFingerprint, "no a=fingerprint uses sha-256, sha-384 or sha-512")
	}
	return out, nil
}
