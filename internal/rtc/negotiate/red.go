package negotiate

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
)

// maxREDBlocks limits the blocks that a RED fmtp line may list, as in libwebrtc.
const maxREDBlocks = 32

// redFormat describes redundant audio (RFC 2198) offered for Opus. Like RTX, it is a
// property of a codec rather than a codec.
type redFormat struct {
	payloadType uint8 // 0 if not offered
	blocks      uint8 // number of blocks in the fmtp line, including the primary
	preferred   bool  // listed before its codec; browsers send RED only then
}

// attachRED associates each RED payload type with its Opus codec, provided that all its
// blocks use that codec (RFC 2198 section 5).
func (p payloads) attachRED(codecs []Codec, formats []string) {
	red := supportedCodec{name: "red", clockRate: 48000, channels: 2}
	for at, format := range formats {
		pt, err := strconv.ParseUint(format, 10, 7)
		if err != nil || pt == 0 || conflictsWithRTCP(pt) || !red.matchesRTPMap(p.rtpmap[format]) {
			continue
		}
		blocks := strings.Count(p.fmtp[format], "/") + 1
		if blocks < 2 || blocks > maxREDBlocks {
			continue
		}
		for i, c := range codecs {
			if c.MimeType != webrtc.MimeTypeOpus || c.red.payloadType != 0 {
				continue
			}
			c.red = redFormat{uint8(pt), uint8(blocks), at < slices.Index(formats, strconv.Itoa(int(c.PayloadType)))}
			if c.redParameters() == p.fmtp[format] {
				codecs[i] = c
			}
		}
	}
}

// redParameters returns the fmtp value of the codec's RED format, such as "111/111".
func (c Codec) redParameters() string {
	pt := strconv.Itoa(int(c.PayloadType))
	return pt + strings.Repeat("/"+pt, int(c.red.blocks)-1)
}

// insertInto adds the RED payload type before or after its codec's formats, matching
// the offer.
func (r redFormat) insertInto(formats []string) []string {
	if r.payloadType == 0 {
		return formats
	}
	pt := strconv.Itoa(int(r.payloadType))
	if r.preferred {
		return slices.Insert(formats, 0, pt)
	}
	return append(formats, pt)
}

func (c Codec) describeRED(m *sdp.MediaDescription) {
	if c.red.payloadType == 0 {
		return
	}
	pt := strconv.Itoa(int(c.red.payloadType))
	m.WithValueAttribute("rtpmap", pt+" red/48000/2")
	m.WithValueAttribute("fmtp", pt+" "+c.redParameters())
}

// REDPayloadType returns the payload type of the codec's RED format, or 0 if none was offered.
func (c Codec) REDPayloadType() uint8 { return c.red.payloadType }
