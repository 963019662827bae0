package session

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
)

// maxREDBlocks bounds the blocks that an fmtp line of RED may list, as libwebrtc does.
const maxREDBlocks = 32

// redFormat is redundant audio (RFC 2198) as it was offered for Opus. Like RTX it
// belongs to a codec and is none itself.
type redFormat struct {
	payloadType uint8 // 0: none offered
	blocks      uint8 // listed in its fmtp line, the primary included
	preferred   bool  // it stands before its codec: browsers send it only then
}

// attachRED ties each payload type of RED to its Opus, provided that it has no
// blocks of anything else (RFC 2198 section 5).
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

// redParameters is the fmtp line of the codec's RED, such as "111/111".
func (c Codec) redParameters() string {
	pt := strconv.Itoa(int(c.PayloadType))
	return pt + strings.Repeat("/"+pt, int(c.red.blocks)-1)
}

// insertInto puts RED before or behind the formats of its codec, as it was offered.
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
