package negotiate

import "github.com/pion/sdp/v3"

// Credentials are one side's ICE username fragment and password.
type Credentials struct{ UFrag, Pwd string }

// SetCredentials replaces all ICE credentials in a session description.
func SetCredentials(offer *sdp.SessionDescription, c Credentials) {
	replace := func(attributes []sdp.Attribute) {
		for i := range attributes {
			switch attributes[i].Key {
			case "ice-ufrag":
				attributes[i].Value = c.UFrag
			case "ice-pwd":
				attributes[i].Value = c.Pwd
			}
		}
	}
	replace(offer.Attributes)
	for _, media := range offer.MediaDescriptions {
		replace(media.Attributes)
	}
}
