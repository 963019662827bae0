package negotiate

import (
	"testing"

	"github.com/pion/webrtc/v4"
)

// NormalizedSDP returns the normalized lines of a valid offer that the parser uses.
func NormalizedSDP(t testing.TB, body []byte) []byte {
	t.Helper()
	parsed, err := scanOffer(body)
	if err != nil {
		t.Fatal(err)
	}
	text, err := parsed.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// Propose returns the gateway's own offer for the published codecs.
func Propose(live []webrtc.RTPCodecCapability) *Offer { return propose(live) }

// ReadAnswer parses an answer to an offer from Propose.
func (o *Offer) ReadAnswer(body []byte) (*Offer, error) { return o.parseAnswer(body) }

// RestartReply returns the response to an ICE restart of a session with this offer.
func RestartReply(o *Offer, c AnswerConfig) []byte { return o.RestartTemplate().Marshal(c) }
