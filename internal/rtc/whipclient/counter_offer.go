package whipclient

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
)

var errNothingAccepted = errors.New("it has no audio or video that can be played")

// counterOffer returns the server's own offer, or nil if the response is none (WHEP section 4.3.3).
func (r *response) counterOffer() *sdp.SessionDescription {
	kind, _, _ := mime.ParseMediaType(r.header.Get("Content-Type")) // it returns the type despite a bad parameter
	var offer sdp.SessionDescription
	hasSDP := r.status == http.StatusNotAcceptable && kind == "application/sdp"
	if !hasSDP || offer.Unmarshal(r.body) != nil || len(offer.MediaDescriptions) == 0 {
		return nil
	}
	return &offer
}

// answerCounterOffer completes the session of a 406 with a new PeerConnection (WHEP section 4.3.2).
func (c *Client) answerCounterOffer(ctx context.Context, r *response, offer *sdp.SessionDescription) (*ClientSession, error) {
	s, err := c.newSession(r)
	if err != nil {
		return nil, err
	}
	if s.location == nil {
		return nil, errNoLocation
	}
	s.pc, err = c.NewPeerConnection()
	if err == nil {
		useServers(s.pc, r.header)
		err = s.answer(ctx, offer)
	}
	if err != nil {
		// Delete the session, which is now unusable.
		return nil, errors.Join(fmt.Errorf("session: answer the counter-offer: %w", err), s.Close(ctx))
	}
	return s, nil
}

// answer applies an offer and sends the answer. Pion sees only the sections that it has transceivers
// for, because it would accept all others too.
func (s *ClientSession) answer(ctx context.Context, offer *sdp.SessionDescription) error {
	wanted := wantedSections(s.pc, offer)
	if len(wanted) == 0 {
		return errNothingAccepted
	}
	text, err := withOnly(offer, wanted).Marshal()
	if err != nil {
		return err
	}
	if err := s.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: string(text)}); err != nil {
		return err
	}
	description, err := s.pc.CreateAnswer(nil)
	if err != nil {
		return err
	}
	local := description.SDP
	if !s.client.Trickle {
		if local, err = gather(ctx, s.pc, description); err != nil {
			return err
		}
	}
	if text, err = withRejections(withMuxOnly(local), offer, wanted); err != nil {
		return err
	}
	header := http.Header{}
	if s.etag != "" {
		header.Set("If-Match", s.etag)
	}
	r, err := s.client.do(ctx, http.MethodPatch, s.Location(), "application/sdp", text, header)
	if err != nil {
		return err
	}
	if r.status/100 != 2 {
		return r.asError()
	}
	if etag := r.header.Get("ETag"); etag != "" {
		s.etag = etag
	}
	if s.client.Trickle { // only now does the server know the credentials of the connectivity checks
		return s.pc.SetLocalDescription(description)
	}
	return nil
}

// wantedSections returns, for each transceiver, the first remaining section of its kind.
func wantedSections(pc *webrtc.PeerConnection, offer *sdp.SessionDescription) (wanted []*sdp.MediaDescription) {
	free := map[string]int{}
	for _, t := range pc.GetTransceivers() {
		free[t.Kind().String()]++
	}
	for _, m := range offer.MediaDescriptions {
		_, bundleOnly := m.Attribute("bundle-only")
		isEnabled := m.MediaName.Port.Value != 0 || bundleOnly
		if kind := m.MediaName.Media; isEnabled && free[kind] > 0 {
			free[kind]--
			wanted = append(wanted, m)
		}
	}
	return wanted
}

// withOnly returns an offer with some of its sections. The first of them inherits the transport,
// which only the offer's first section has to describe (RFC 9143 section 7.1.3).
func withOnly(offer *sdp.SessionDescription, sections []*sdp.MediaDescription) *sdp.SessionDescription {
	first := *sections[0]
	for _, a := range offer.MediaDescriptions[0].Attributes {
		_, present := sections[0].Attribute(a.Key)
		if !present && (a.Key == "candidate" || describesTransport(a)) {
			first.Attributes = append(slices.Clip(first.Attributes), a)
		}
	}
	group := []string{"BUNDLE"}
	for _, m := range sections {
		mid, _ := m.Attribute("mid")
		group = append(group, mid)
	}
	reduced := *offer
	reduced.MediaDescriptions = append([]*sdp.MediaDescription{&first}, sections[1:]...)
	reduced.Attributes = slices.Clone(offer.Attributes)
	for i, a := range reduced.Attributes {
		if a.Key == "group" && strings.HasPrefix(a.Value, "BUNDLE") {
			reduced.Attributes[i].Value = strings.Join(group, " ")
		}
	}
	return &reduced
}

func describesTransport(a sdp.Attribute) bool {
	return slices.Contains([]string{"ice-ufrag", "ice-pwd", "fingerprint", "setup"}, a.Key)
}

// withRejections returns the answer to a whole offer, given that to its wanted sections (WHEP section 4.3.4).
func withRejections(partial string, offer *sdp.SessionDescription, wanted []*sdp.MediaDescription) ([]byte, error) {
	var answer sdp.SessionDescription
	if err := answer.UnmarshalString(partial); err != nil {
		return nil, err
	}
	answered := answer.MediaDescriptions
	answer.MediaDescriptions = nil
	accepted := slices.IndexFunc(answered, func(m *sdp.MediaDescription) bool { return m.MediaName.Port.Value != 0 })
	if accepted < 0 {
		return nil, errNothingAccepted
	}
	for _, offered := range offer.MediaDescriptions {
		m := rejected(offered)
		for _, a := range answered[accepted].Attributes {
			if describesTransport(a) { // GStreamer refuses an answer that lacks them in any section
				m.Attributes = append(m.Attributes, a)
			}
		}
		if i := slices.Index(wanted, offered); i >= 0 && i < len(answered) && answered[i].MediaName.Port.Value != 0 {
			m = answered[i]
		}
		answer.MediaDescriptions = append(answer.MediaDescriptions, m)
	}
	return answer.Marshal()
}

// rejected returns the section that rejects an offered one. The grammar of SDP requires a format,
// which has no meaning (RFC 3264 section 6).
func rejected(offered *sdp.MediaDescription) *sdp.MediaDescription {
	name := offered.MediaName
	name.Port = sdp.RangedPort{}
	if slices.Contains(name.Protos, "RTP") {
		name.Formats = []string{"0"} // pion refuses a dynamic payload type without an rtpmap
	}
	m := &sdp.MediaDescription{
		MediaName:             name,
		ConnectionInformation: &sdp.ConnectionInformation{NetworkType: "IN", AddressType: "IP4", Address: &sdp.Address{Address: "0.0.0.0"}},
	}
	if mid, ok := offered.Attribute("mid"); ok {
		m.WithValueAttribute("mid", mid)
	}
	return m
}
