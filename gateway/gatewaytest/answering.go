package gatewaytest

import (
	"strconv"
	"strings"
	"testing"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
)

// Answer returns a viewer that has answered a server's offer with the given codecs, and
// its answer. The caller must end the session.
func Answer(t testing.TB, offer string, tune func(*webrtc.SettingEngine), list ...Codec) (v *Viewer, answer string) {
	t.Helper()
	list = withOfferedPayloadTypes(t, offer, list)
	pc := Way{}.newPeer(t, newAPI(t, list, func(s *webrtc.SettingEngine) {
		// The server refuses checks until it has the answer, and pion gives up after seven.
		s.SetICEMaxBindingRequests(1000)
		if tune != nil {
			tune(s)
		}
	}))
	v = newViewer(t, pc, list)
	if err := pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer}); err != nil {
		t.Fatalf("set the offer: %v\n%s", err, offer)
	}
	local, err := pc.CreateAnswer(nil)
	if err != nil {
		t.Fatal(err)
	}
	gathered := webrtc.GatheringCompletePromise(pc)
	if err := pc.SetLocalDescription(local); err != nil {
		t.Fatal(err)
	}
	select {
	case <-gathered:
	case <-t.Context().Done():
		t.Fatal("no candidates")
	}
	return v, pc.LocalDescription().SDP
}

// withOfferedPayloadTypes returns the codecs that an offer contains, with the offer's
// payload types.
func withOfferedPayloadTypes(t testing.TB, offer string, list []Codec) []Codec {
	t.Helper()
	var parsed sdp.SessionDescription
	if err := parsed.UnmarshalString(offer); err != nil {
		t.Fatalf("parse the offer: %v", err)
	}
	var out []Codec
	for _, c := range list {
		if pt, ok := payloadType(&parsed, c.Name); ok {
			c.Parameters.PayloadType = pt
			out = append(out, c)
		}
	}
	return out
}

func payloadType(d *sdp.SessionDescription, name string) (webrtc.PayloadType, bool) {
	for _, media := range d.MediaDescriptions {
		for _, a := range media.Attributes {
			pt, codec, _ := strings.Cut(a.Value, " ")
			codec, _, _ = strings.Cut(codec, "/")
			if n, err := strconv.ParseUint(pt, 10, 7); a.Key == "rtpmap" && err == nil && strings.EqualFold(codec, name) {
				return webrtc.PayloadType(n), true
			}
		}
	}
	return 0, false
}
