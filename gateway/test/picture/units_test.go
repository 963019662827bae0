package picture

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// A unit is a NAL unit, an OBU without its size field, or a whole frame of VP8 or VP9.

// Types of OBU (AV1 section 6.2.2).
const (
	obuSequenceHeader = 1
	obuDelimiter      = 2
	obuFrameHeader    = 3
	obuTileGroup      = 4
	obuMetadata       = 5
	obuFrame          = 6
	obuPadding        = 15
)

const obuHasSize = 0x02

func isH26x(codec string) bool { return codec == frames.H264 || codec == frames.H265 }

func isVP8Keyframe(frame []byte) bool { return frame[0]&1 == 0 }

func unitType(codec string, unit []byte) int {
	switch codec {
	case frames.H264:
		return int(nalu.H264Type(unit))
	case frames.H265:
		return int(nalu.H265Type(unit))
	case frames.AV1:
		return int(unit[0] >> 3 & 15)
	}
	return 0
}

// role is what a unit contributes to a picture.
type role int

const (
	codedData role = iota
	parameters
	metadata
	delimiter
	padding
)

var roles = map[string]map[int]role{
	frames.H264: {6: metadata, 7: parameters, 8: parameters, 9: delimiter, 12: padding},
	frames.H265: {32: parameters, 33: parameters, 34: parameters, 35: delimiter, 38: padding, 39: metadata},
	frames.AV1:  {obuSequenceHeader: parameters, obuDelimiter: delimiter, obuMetadata: metadata, obuPadding: padding},
}

// withRoles returns the units that have one of some roles.
func withRoles(codec string, units [][]byte, keep ...role) [][]byte {
	return slices.DeleteFunc(slices.Clone(units), func(unit []byte) bool {
		return !slices.Contains(keep, roles[codec][unitType(codec, unit)])
	})
}

// paddingUnit returns what an encoder adds to reach a constant bitrate.
func paddingUnit(codec string, size int) []byte {
	header := map[string][]byte{frames.H264: {12}, frames.H265: {38 << 1, 1}, frames.AV1: {obuPadding << 3}}[codec]
	return slices.Concat(header, bytes.Repeat([]byte{0xff}, size), []byte{0x80})
}

// metadataUnit returns a message that is registered by ITU-T T.35, and that no decoder knows.
func metadataUnit(codec string) []byte {
	const t35, message = 4, "\xb5\x7f\x7fpicture"
	header := map[string][]byte{
		frames.H264: {6, t35, byte(len(message))},
		frames.H265: {39 << 1, 1, t35, byte(len(message))},
		frames.AV1:  {obuMetadata << 3, t35},
	}[codec]
	return slices.Concat(header, []byte(message), []byte{0x80})
}

// withSize adds the size field to an OBU. The clips have no extension headers.
func withSize(obu []byte) []byte {
	return append(binary.AppendUvarint([]byte{obu[0] | obuHasSize}, uint64(len(obu)-1)), obu[1:]...)
}

// splitSample returns the units of a sample of a container.
func splitSample(codec string, data []byte) ([][]byte, error) {
	switch {
	case isH26x(codec):
		return nalu.Split(data)
	case codec == frames.AV1:
		var obus av1.Bitstream
		err := obus.Unmarshal(data)
		return obus, err
	}
	return [][]byte{data}, nil
}
