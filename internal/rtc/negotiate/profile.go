package negotiate

import (
	"slices"
	"strings"

	"github.com/pion/webrtc/v4"
)

// LacksProfile reports whether c is H264 of a profile that no offered decoder covers. Most
// decoders play it nevertheless, so [ViewerSection.Format] accepts it.
func (s ViewerSection) LacksProfile(c webrtc.RTPCodecCapability) bool {
	if !strings.EqualFold(c.MimeType, webrtc.MimeTypeH264) {
		return false
	}
	// High without B-frames, the only kind that viewers get, is Constrained High.
	const constrainedHigh, high = 2, 3
	want := h264Profile(parameters(c.SDPFmtpLine)).rank
	if want == high {
		want = constrainedHigh
	}
	return !slices.ContainsFunc(s.Codecs, func(offered Codec) bool {
		return matchScore(offered, c) > 0 && h264Profile(parameters(offered.SDPFmtpLine)).rank >= want
	})
}
