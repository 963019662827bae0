// Package cmaf writes fragmented MP4 with one track, for live HLS and for DVR.
package cmaf

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mp4/codecs"
	"github.com/bluenviron/mediacommon/v2/pkg/seekablebuffer"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// VideoRate is the time scale of video, in ticks per second.
	VideoRate = 90000

	trackID = 1
)

// VideoTicks rounds a time to the time scale of video.
func VideoTicks(d time.Duration) int64 { return rtptime.NearestTicks(d, VideoRate) }

// Carries reports whether a video codec has a Format.
func Carries(codec string) bool {
	return slices.Contains([]string{frames.H264, frames.H265, frames.AV1, frames.VP9}, codec)
}

// Format is a decoder configuration. It is immutable.
type Format struct {
	Codecs string // as in RFC 6381
	Init   []byte // the initialization section
	Track  frames.Track
}

// Equal reports whether two formats, which may be nil, have the same initialization section.
func (f *Format) Equal(o *Format) bool {
	return f == o || f != nil && o != nil && bytes.Equal(f.Init, o.Init)
}

// Size returns the bytes that the format keeps in memory.
func (f *Format) Size() int { return len(f.Init) + len(f.Track.Config) }

// NewAudioFormat returns the format of AAC-LC or stereo Opus.
func NewAudioFormat(t frames.Track) (*Format, error) {
	if t.Codec == frames.Opus {
		init, err := marshalInit(&codecs.Opus{ChannelCount: 2}, t.Rate)
		return &Format{Codecs: "opus", Init: init, Track: t}, err
	}
	config := mpeg4audio.AudioSpecificConfig{Type: mpeg4audio.ObjectTypeAACLC, SampleRate: int(t.Rate), ChannelConfig: uint8(t.Channels)}
	init, err := marshalInit(&codecs.MPEG4Audio{Config: config}, t.Rate)
	return &Format{Codecs: "mp4a.40.2", Init: init, Track: t}, err
}

// NewVideoFormat returns the format that has a track's configuration record unchanged.
func NewVideoFormat(t frames.Track) (*Format, error) {
	t.Rate = VideoRate
	f := &Format{Track: t}
	var box string // its type, and for VP9 its version and flags
	switch b := t.Config; {
	case t.Codec == frames.H264 && len(b) >= 7: // ISO/IEC 14496-15 section 5.3.3.1
		box, f.Codecs = "avcC", fmt.Sprintf("avc1.%x", b[1:4])
	case t.Codec == frames.H265 && len(b) >= 23:
		box, f.Codecs = "hvcC", hevcCodecs(b)
	case t.Codec == frames.AV1 && len(b) > 4:
		depth := 8 + 2*(b[2]>>6&1) + 2*(b[2]>>5&1)
		box, f.Codecs = "av1C", fmt.Sprintf("av01.%d.%02d%c.%02d", b[1]>>5, b[1]&0x1f, "MH"[b[2]>>7], depth)
	case t.Codec == frames.VP9 && len(b) == 8:
		box, f.Codecs = "vpcC\x01\x00\x00\x00", fmt.Sprintf("vp09.%02d.%02d.%02d", b[0], b[1], b[2]>>4)
	default:
		return nil, fmt.Errorf("the %s parameters are invalid", t.Codec)
	}
	// Package fmp4 would parse the parameters of any other codec again, and refuses some valid ones.
	init, err := marshalInit(&codecs.VP9{Width: t.Width, Height: t.Height}, VideoRate)
	if err != nil {
		return nil, fmt.Errorf("describing %s video: %w", t.Codec, err)
	}
	rotate(init, t.Rotation)
	f.Init = replaceEntry(init, f.Codecs[:4], append([]byte(box), t.Config...))
	return f, nil
}

// hevcCodecs describes an hvcC record (ISO/IEC 14496-15 sections 8.3.3.1 and E.3).
func hevcCodecs(b []byte) string {
	text := fmt.Appendf(nil, "hvc1.%s%d.%X.%c%d", [...]string{"", "A", "B", "C"}[b[1]>>6], b[1]&0x1f,
		bits.Reverse32(binary.BigEndian.Uint32(b[2:])), "LH"[b[1]>>5&1], b[12])
	for _, constraint := range []byte(strings.TrimRight(string(b[6:12]), "\x00")) {
		text = fmt.Appendf(text, ".%X", constraint)
	}
	return string(text)
}

// replaceEntry gives the sample entry of VP9 another type and another configuration box, which
// comes without its size.
func replaceEntry(init []byte, entryType string, config []byte) []byte {
	const sizeField = 4
	start := bytes.LastIndex(init, []byte("vpcC"))
	end := start - sizeField + int(binary.BigEndian.Uint32(init[start-sizeField:]))
	resize := func(boxType int) {
		size := init[boxType-sizeField:]
		binary.BigEndian.PutUint32(size, binary.BigEndian.Uint32(size)+uint32(len(config)-(end-start)))
	}
	at := 0
	for _, parent := range []string{"moov", "trak", "mdia", "minf", "stbl", "stsd", "vp09"} {
		at += bytes.Index(init[at:], []byte(parent))
		resize(at)
	}
	resize(start)
	copy(init[at:], entryType)
	return slices.Concat(init[:start], config, init[end:])
}

// rotate turns an initialization section's track clockwise, which package fmp4 cannot do. It
// edits the matrix of the tkhd box (ISO/IEC 14496-12 section 8.3.2).
func rotate(init []byte, degrees int) {
	const offset = 44 // from the box type, in version 0
	matrix := init[bytes.Index(init, []byte("tkhd"))+offset:]
	turns := degrees / 90 & 3
	cos, sin := [4]int32{1, 0, -1, 0}[turns], [4]int32{0, 1, 0, -1}[turns]
	for i, v := range []int32{cos, sin, 0, -sin, cos} {
		binary.BigEndian.PutUint32(matrix[4*i:], uint32(v<<16))
	}
}

func marshalInit(codec codecs.Codec, rate uint32) ([]byte, error) {
	var b seekablebuffer.Buffer
	init := fmp4.Init{Tracks: []*fmp4.InitTrack{{ID: trackID, TimeScale: rate, Codec: codec}}}
	err := init.Marshal(&b)
	return b.Bytes(), err
}

// Describer follows the format of a video track. The zero value is ready to use.
type Describer struct {
	track    *frames.Track
	rotation int
	format   *Format
	err      error
}

// Describe returns the format from a keyframe on. It returns the same pointer until that changes.
func (d *Describer) Describe(track *frames.Track, rotation int) (*Format, error) {
	if track != d.track || rotation != d.rotation {
		rotated := *track
		rotated.Rotation = rotation
		next, err := NewVideoFormat(rotated)
		d.track, d.rotation, d.err = track, rotation, err
		if !next.Equal(d.format) {
			d.format = next
		}
	}
	return d.format, d.err
}
