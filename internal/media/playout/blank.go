package playout

import (
	"encoding/hex"

	"github.com/sluicemedia/sluice/recording/frames"
)

// Black returns a black keyframe of 320x180 pixels. The data is ffmpeg's encoding of
// "-f lavfi -i color=black:s=320x180", without SEI and with the parameter sets in band.
// It is empty for VP8.
func Black(codec string) (*frames.Track, []byte) {
	var record, picture string
	switch codec {
	case frames.H264:
		record = "0142c00cffe100186742c00cdc1419f9f0110000030001000003001e8f142b8001000568ce0f2c80"
		picture = "000000186742c00cdc1419f9f0110000030001000003001e8f142b800000000568ce0f2c800000006965888404af2628000e28c9c9c9c9c9c9c9c9c9" +
			"c9c9c9c9c9c9c9c9c9c9d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d" +
			"75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75e00000006a6503c888404af2628000e28c9c9c9c9c9c9c9c9c9c9c9c9c9c9c9c9c9c9c" +
			"9d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d75d7" +
			"5d75d75d75d75d75d75d75d75d75d75e"
	case frames.H265:
		record = "0101600000009000000000003cf000fcfdf8f800000f03a00001001840010c01ffff01600000030090000003000003003c928090a100010029420101" +
			"01600000030090000003000003003ca00a080b9f7964a924caf0168080000003008000000784a2000100074401c172b46240"
		picture = "0000001840010c01ffff01600000030090000003000003003c9280900000002942010101600000030090000003000003003ca00a080b9f7964a924ca" +
			"f0168080000003008000000784000000074401c172b46240000000372801af765926ebaefbfffc5b655f2b05c50c5bd70901bc1770a66535202881a2" +
			"331f109305d00001000003001b6000000300000300032e"
	case frames.VP9:
		record = "000b820202020000"
		picture = "824983420013f00b360038241c184a00005061f6300000671a9a849ddc5a9baedf4d10"
	case frames.AV1:
		record = "81000c000a0b000000043cfeccdaf90040"
		picture = "0a0b000000043cfeccdaf900403217100090000000a0002001c5785065853691e929adfb1df0"
	}
	config, _ := hex.DecodeString(record) // the constants are valid
	data, _ := hex.DecodeString(picture)
	return &frames.Track{Codec: codec, Width: 320, Height: 180, Config: config}, data
}

// SilentAAC returns a frame of silence in the format of an AACEncoder.
func SilentAAC() AudioFrame {
	return AudioFrame{Data: []byte{0x21, 0x10, 0x04, 0x60, 0x8c, 0x1c}, Duration: AudioTime(AACLength)}
}
