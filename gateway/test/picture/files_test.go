package picture

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mp4/codecs"

	"github.com/sluicemedia/sluice/internal/media/mp4"
)

// container is what a file says about its only track.
type container struct {
	color      color
	rotation   int
	parameters [][]byte
	samples    [][]byte
}

// readFile returns the output for a WebM file, an MP4 file, or a playlist's concatenated segments.
func readFile(name, codec string, file []byte) output {
	o := output{name: name, codec: codec, file: file}
	var c container
	if bytes.HasPrefix(file, []byte("\x1a\x45\xdf\xa3")) {
		c = readWebM(file)
	} else {
		c, o.err = readMP4(file)
	}
	o.parameters = c.parameters
	for _, sample := range c.samples {
		units, err := splitSample(codec, sample)
		o.err = errors.Join(o.err, err)
		o.pictures = append(o.pictures, picture{units: units, color: c.color, rotation: c.rotation})
	}
	return o
}

func readMP4(file []byte) (c container, err error) {
	moovAt := binary.BigEndian.Uint32(file)
	headerSize := moovAt + binary.BigEndian.Uint32(file[moovAt:])
	header := file[:headerSize]
	c.color = mp4Color(header)
	c.rotation = mp4Rotation(header)
	c.parameters, err = mp4Parameters(header)
	if err != nil {
		return c, err
	}
	if bytes.Contains(header, []byte("mvex")) {
		var parts fmp4.Parts
		err = parts.Unmarshal(file[headerSize:])
		for _, part := range parts {
			for _, s := range part.Tracks[0].Samples {
				c.samples = append(c.samples, s.Payload)
			}
		}
		return c, err
	}
	movie, err := mp4.Read(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return c, err
	}
	for _, s := range movie.Samples {
		c.samples = append(c.samples, file[s.Offset:][:s.Size])
	}
	return c, nil
}

// mp4Color reads the box colr (ISO/IEC 14496-12 section 12.1.5), or else VP9's vpcC.
func mp4Color(header []byte) color {
	if _, b, ok := bytes.Cut(header, []byte("colrnclx")); ok {
		return colorOf(b[1], b[3], b[5], b[6]&0x80 != 0)
	}
	if _, b, ok := bytes.Cut(header, []byte("vpcC")); ok {
		return colorOf(b[7], b[8], b[9], b[6]&1 != 0)
	}
	return color{}
}

// mp4Rotation reads the matrix of the box tkhd, which is followed by the width and the height.
func mp4Rotation(header []byte) int {
	box := header[bytes.Index(header, []byte("tkhd"))-4:]
	matrix := box[binary.BigEndian.Uint32(box)-44:]
	cosine, sine := int32(binary.BigEndian.Uint32(matrix)), int32(binary.BigEndian.Uint32(matrix[4:]))
	return normalizeAngle(math.Atan2(float64(sine), float64(cosine)) * 180 / math.Pi)
}

func normalizeAngle(degrees float64) int { return (int(math.Round(degrees)) + 360) % 360 }

func mp4Parameters(header []byte) ([][]byte, error) {
	var movie fmp4.Init
	if err := movie.Unmarshal(bytes.NewReader(header)); err != nil {
		return nil, err
	}
	switch c := movie.Tracks[0].Codec.(type) {
	case *codecs.H264:
		return [][]byte{c.SPS, c.PPS}, nil
	case *codecs.H265:
		return [][]byte{c.VPS, c.SPS, c.PPS}, nil
	case *codecs.AV1:
		return [][]byte{c.SequenceHeader}, nil
	}
	return nil, nil
}

// readWebM reads a valid file (RFC 9559).
func readWebM(b []byte) (c container) {
	const ( // without their length markers
		segment, tracks, trackEntry, video, colorElement, projection, cluster = 0x08538067, 0x0654ae6b, 0x2e, 0x60, 0x15b0, 0x3670, 0x0f43b675
		matrix, sampleRange, transfer, primaries, poseRoll, simpleBlock       = 0x15b1, 0x15b9, 0x15ba, 0x15bb, 0x3675, 0x23
	)
	number := func(b []byte) (n uint64) {
		for _, digit := range b {
			n = n<<8 | uint64(digit)
		}
		return n
	}
	varint := func() uint64 {
		size := bits.LeadingZeros8(b[0]) + 1
		n := number(b[:size]) &^ (1 << (7 * size))
		b = b[size:]
		return n
	}
	values := map[uint64]uint8{primaries: unspecified, transfer: unspecified, matrix: unspecified}
	for len(b) > 0 {
		id, size := varint(), varint()
		switch id {
		case segment, tracks, trackEntry, video, colorElement, projection, cluster:
			continue
		case matrix, sampleRange, transfer, primaries:
			values[id] = uint8(number(b[:size]))
		case poseRoll: // counterclockwise
			c.rotation = normalizeAngle(-math.Float64frombits(number(b[:size])))
		case simpleBlock:
			c.samples = append(c.samples, b[4:size])
		}
		b = b[size:]
	}
	c.color = colorOf(values[primaries], values[transfer], values[matrix], values[sampleRange] == 2)
	return c
}
