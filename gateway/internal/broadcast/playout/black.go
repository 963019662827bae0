package playout

import (
	"encoding/hex"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Black makes black video without an encoder. It is immutable.
type Black struct {
	Track    frames.Track
	keyframe []byte
}

// NewBlack returns black video with the codec and the rotation of a track. H264 also has its size,
// unless that is unknown or too large. All else has 320x180 pixels. The codec must not be VP8.
func NewBlack(like frames.Track) *Black {
	s := size{like.Width, like.Height}
	if like.Codec != frames.H264 || min(s.width, s.height) <= 0 || max(s.width, s.height) > maxBlackSide {
		s = size{320, 180}
	}
	b := &Black{Track: frames.Track{Kind: "video", Codec: like.Codec, Width: s.width, Height: s.height}}
	if like.Codec == frames.H264 {
		b.keyframe, _ = blackPicture(s, 0)
		b.Track = *frames.NewDescriber(frames.H264).Describe(frames.Frame{Key: true, Data: b.keyframe}, 0, 0)
	} else {
		b.Track.Config, b.keyframe = encodedBlack(like.Codec)
	}
	b.Track.Rotation = like.Rotation
	return b
}

// Picture returns picture n, counted from 0. The data must not be modified.
func (b *Black) Picture(n int) (data []byte, key bool) {
	if b.Track.Codec != frames.H264 || n%blackGOP == 0 {
		return b.keyframe, true
	}
	return blackPicture(size{b.Track.Width, b.Track.Height}, n)
}

// encodedBlack returns ffmpeg's encoding of "-f lavfi -i color=black:s=320x180", without SEI and with
// the parameter sets in band.
func encodedBlack(codec string) (config, keyframe []byte) {
	var record, picture string
	switch codec {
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
	config, _ = hex.DecodeString(record) // the constants are valid
	keyframe, _ = hex.DecodeString(picture)
	return config, keyframe
}
