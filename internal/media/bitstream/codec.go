package bitstream

import "strings"

// Codec identifies a video codec whose payload this package parses.
type Codec uint8

// Supported codecs. Other stands for any other codec.
const (
	Other Codec = iota
	H264
	H265
	VP8
	VP9
	AV1
)

// CodecOf returns the codec with the given MIME type.
func CodecOf(mimeType string) Codec {
	switch strings.ToLower(mimeType) {
	case "video/h264":
		return H264
	case "video/h265":
		return H265
	case "video/vp8":
		return VP8
	case "video/vp9":
		return VP9
	case "video/av1":
		return AV1
	}
	return Other
}

// StartsKeyframe reports whether a payload is at the start of a keyframe. It may be
// true for several packets of one keyframe. It is false for H264 and H265, and true for
// any AV1 sequence header; use [Scanner] for these codecs.
func StartsKeyframe(c Codec, payload []byte) bool {
	switch c {
	case VP8:
		return vp8Keyframe(payload)
	case VP9:
		return vp9Keyframe(payload)
	case AV1:
		return av1Keyframe(payload)
	default:
		return false
	}
}

// vp8Keyframe reads the payload descriptor and the first octet of the frame
// header (RFC 7741 section 4.3).
func vp8Keyframe(b []byte) bool {
	d := ParseVP8(b)
	return d.Start && d.Length > 0 && b[d.Length]&0x01 == 0
}

// vp9Keyframe reads the payload descriptor. The upper spatial layers of a
// keyframe are not predicted from other pictures either, so the layer must be
// the lowest. Intra-only frames lack the P bit too, and some senders never set it, so
// the frame header decides, unless a scalability structure confirms the keyframe: the
// header may be encrypted.
func vp9Keyframe(b []byte) bool {
	const frameMarker = 2
	d := ParseVP9(b)
	if !d.Begin || d.Inter || d.Spatial != 0 {
		return false
	}
	if d.Layers > 0 || d.Length == 0 || b[d.Length]>>6 != frameMarker {
		return true
	}
	_, key := ParseVP9Keyframe(b[d.Length:])
	return key
}

// av1Keyframe reads the aggregation header of the AV1 RTP payload format (section 4.4).
// The N bit marks the first packet of a coded video sequence. Some senders omit it, so
// a sequence header among the first OBUs also counts. A packet that continues an OBU
// (the Z bit) never starts a keyframe.
func av1Keyframe(b []byte) bool {
	const z, n = 0x80, 0x08
	if len(b) < 2 || b[0]&z != 0 {
		return false
	}
	return b[0]&n != 0 || av1Sequence(b) != nil
}

// leb128 decodes a LEB128 value of at most four bytes. used is 0 if b is invalid.
func leb128(b []byte) (value, used int) {
	for i := 0; i < 4 && i < len(b); i++ {
		value |= int(b[i]&0x7f) << (7 * i)
		if b[i]&0x80 == 0 {
			return value, i + 1
		}
	}
	return 0, 0
}
