package frames

import (
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// rotationOf returns the clockwise rotation in degrees that a frame's packets state in
// the video orientation extension (3GPP TS 26.114 section 7.4.5). Senders may omit the
// extension while it does not change, so without one the result is previous.
func rotationOf(packets []*packet.Packet, previous int) int {
	for _, p := range packets {
		for _, e := range p.Extensions {
			if e.Kind == packet.ExtensionOrientation && len(e.Value) > 0 {
				return 90 * int(e.Value[0]&3)
			}
		}
	}
	return previous
}
