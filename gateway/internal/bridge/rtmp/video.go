package rtmp

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Fields of the first byte of a video message.
const (
	videoEnhanced = 0x80
	frameKey      = 1
	frameInter    = 2
	frameCommand  = 5
	videoH264     = 7
)

var (
	// H265 as 12 is in no specification, but many hardware encoders send it.
	videoCodecs = [16]string{
		1: "JPEG", 2: "Sorenson H263", 3: "Screen Video", 4: "VP6", 5: "VP6", 6: "Screen Video",
		videoH264: frames.H264, 8: "H263", 9: "MPEG-4", 12: frames.H265,
	}
	videoFourCCs = map[string]string{
		"avc1": frames.H264, "hvc1": frames.H265, "av01": frames.AV1, "vp08": frames.VP8, "vp09": frames.VP9, "vvc1": "H266",
	}
)

// videoTrack turns video messages into frames.
type videoTrack struct {
	track
	lengthSize int // of the prefixes of NAL units
}

func hasNALUnits(codec string) bool { return codec == frames.H264 || codec == frames.H265 }

// parseVideoTag returns the tag in a message that is not empty, and PTS minus DTS.
func parseVideoTag(body []byte) (t tag, offset time.Duration) {
	t = tag{rest: body[1:], packet: packetFrame}
	enhanced := body[0]&videoEnhanced != 0
	if enhanced {
		t.readEnhanced(int(body[0]&15), packetVideoMultitrack, videoFourCCs)
	} else {
		t.codec = videoCodecs[body[0]&15]
		if hasNALUnits(t.codec) {
			t.packet = t.number(1)
		}
	}
	switch {
	case enhanced && t.packet == packetFrameNoOffset:
		t.packet = packetFrame
	case hasNALUnits(t.codec) && (t.packet == packetFrame || t.packet == packetHeader && !enhanced):
		offset = time.Duration(int32(t.number(3))<<8>>8) * time.Millisecond
	}
	return t, offset
}

func (v *videoTrack) decode(body []byte) (f bridge.Frame, err error) {
	frameType := body[0] >> 4 & 7
	if frameType == frameCommand {
		return f, nil
	}
	t, offset := parseVideoTag(body)
	if ok, err := v.selects(&t); !ok {
		return f, err
	}
	if v.format == nil { // without a sequence header, the frames may have the parameter sets
		v.format, v.lengthSize = &bridge.Format{Video: true, Codec: t.codec}, 4
	}
	if t.packet == packetHeader {
		return f, v.configure(t.rest)
	}
	f = bridge.Frame{Format: v.format, PTS: offset, Key: frameType == frameKey, Data: t.rest}
	switch t.codec {
	case frames.H264, frames.H265:
		f.Data, err = normalizeNALUnits(f.Data, v.lengthSize)
	case frames.AV1:
		f.Data, err = filterOBUs(f.Data, func(kind int) bool { return kind != obuTemporalDelimiter })
	}
	return f, err
}

func (v *videoTrack) configure(header []byte) (err error) {
	format := bridge.Format{Video: true, Codec: v.codec}
	switch v.codec {
	case frames.H264, frames.H265:
		format.ParameterSets, v.lengthSize, err = parseNALConfig(v.codec, header)
	case frames.AV1:
		format.ParameterSets, err = parseAV1Config(header)
	case frames.VP8, frames.VP9:
		const recordSize = 8 // ffmpeg puts the version and flags of the vpcC box before it
		track := frames.Track{Codec: v.codec, Config: header[max(0, len(header)-recordSize):]}
		format.Color = track.OuterColor()
	}
	v.setFormat(format)
	return err
}
