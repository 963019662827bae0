package sfu

import (
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// statedColor is what a publisher last said about its color.
type statedColor struct {
	value     []byte          // of the color-space extension
	timestamp uint32          // of its picture
	inSPS     bitstream.Color // only for H264
}

// stateColor adds the color-space extension to a video packet that lacks it, where receivers
// need it. libwebrtc reads it only from the last packet of a frame, which for a viewer of scalable
// video may be that of any layer, and keeps it for the following frames. The track's lock must be held.
func (t *Track) stateColor(p *packet.Packet, endsLayer bool) {
	if own := p.Extension(packet.ExtensionColorSpace); own != nil {
		t.color.value = own
		t.color.timestamp = p.Timestamp
		return
	}
	if !p.Marker && !endsLayer {
		return
	}
	var value []byte
	switch {
	case t.color.value != nil && t.color.timestamp == p.Timestamp:
		value = t.color.value
	case t.hasKey && t.keyTime == p.Timestamp:
		value = t.impliedColor()
	}
	if value == nil {
		return
	}
	var all [maxExtensions + 1]packet.HeaderExtension
	n := copy(all[:], p.Extensions)
	all[n] = packet.HeaderExtension{Kind: packet.ExtensionColorSpace, Value: value}
	p.Extensions = t.slab.elements(all[:n+1])
}

// impliedColor returns the extension that says what a new decoder assumes without one, or nil if
// none is needed. A viewer may come from a publisher that stated its color. libwebrtc forgets that
// at a keyframe only if the last packet shows it to be one, which those of VP8 and AV1 do not.
// Chromium's decoder of H264 keeps what an earlier SPS described.
func (t *Track) impliedColor() []byte {
	color := bitstream.Color{Primaries: bitstream.Unspecified, Transfer: bitstream.Unspecified, Matrix: bitstream.Unspecified}
	switch {
	case t.codec == bitstream.VP8:
	case t.codec == bitstream.AV1:
		if stated, ok := t.scanner.AV1Color(); ok {
			color = stated
		}
	case t.color.inSPS.Matrix == bitstream.Unspecified:
		color = t.color.inSPS
	default:
		return nil
	}
	return color.Append(t.slab.bytes(bitstream.ColorSize))
}
