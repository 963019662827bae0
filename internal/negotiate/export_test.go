package negotiate

import (
	"testing"

	"github.com/pion/webrtc/v4"
)

// Understood returns the lines of a valid offer that the parser looks at, normalized.
func Understood(t testing.TB, body []byte) []byte {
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

// Propose is an offer of the gateway's for what is on air.
func Propose(live []webrtc.RTPCodecCapability) *Offer { return propose(live) }

// ReadAnswer reads an answer to it.
func (o *Offer) ReadAnswer(body []byte) (*Offer, error) { return o.parseAnswer(body) }

// RestartReply returns the response to an ICE restart of a session with this offer.
func RestartReply(o *Offer, c AnswerConfig) []byte { return o.RestartTemplate().Marshal(c) }
