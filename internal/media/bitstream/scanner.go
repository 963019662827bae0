package bitstream

import "slices"

// Part classifies the data in a packet. A packet with several kinds has the greatest.
type Part uint8

// The parts of a frame.
const (
	Filler  Part = iota // padding, filler data and suffix SEI, which no decoder needs
	Header              // parameter sets, SEI, metadata and delimiters, which precede a picture
	Picture             // coded picture data, and anything that is not recognised
)

// Content describes one RTP payload of video.
type Content struct {
	// NALs has the parameter sets that the packet completes. For AV1, SPS is the payload of
	// the sequence header. Intra is set, for every codec, by the picture data of a keyframe.
	NALs
	Part Part
	// Continues is set if the packet is a later fragment of an H264 or H265 NAL unit, or begins
	// with a slice other than its picture's first.
	Continues bool
	// Recovery is set if an H264 SEI NAL unit in the packet begins with a recovery point.
	Recovery bool
	// Hidden is set if the packet ends between AV1 OBUs, and the last frame is not shown.
	Hidden bool
}

// maxFragmentedSet is the size in bytes of the largest parameter set that is reassembled.
const maxFragmentedSet = 4096

// Scanner reads the payloads of one RTP stream. It allocates only for parameter sets that
// arrive in fragments.
type Scanner struct {
	Codec Codec

	next    uint64 // sequence number after the highest one scanned
	unit    []byte // the beginning of a fragmented unit that has not been read yet
	part    Part   // of the AV1 OBU that the next packet may continue
	hidden  bool   // the current AV1 frame is not shown
	reduced bool   // the last AV1 sequence header says that every frame is a keyframe
	opaque  bool   // the last AV1 sequence header was invalid, so frame headers are not read
	color   Color  // of that header
}

// Scan reads the payload with the extended sequence number seq. Late packets are read on
// their own. The result may point into the payload.
func (s *Scanner) Scan(payload []byte, seq uint64) (c Content) {
	if seq < s.next {
		late := Scanner{Codec: s.Codec, part: Picture, reduced: s.reduced, opaque: s.opaque}
		late.scan(&c, payload)
		return c
	}
	if seq > s.next {
		s.unit, s.part, s.hidden = s.unit[:0], Picture, false
	}
	s.next = seq + 1
	s.scan(&c, payload)
	return c
}

// IsOpaque reports whether the stream's last AV1 sequence header was invalid, as in an encrypted stream.
func (s *Scanner) IsOpaque() bool { return s.opaque }

// AV1Color returns the color of the last AV1 sequence header, and whether a valid one has been read.
func (s *Scanner) AV1Color() (Color, bool) { return s.color, !s.opaque && s.color != Color{} }

func (s *Scanner) scan(c *Content, b []byte) {
	switch {
	case len(b) == 0:
	case s.Codec == H264:
		s.scanH264(c, b)
	case s.Codec == H265:
		s.scanH265(c, b)
	case s.Codec == AV1:
		s.scanAV1(c, b)
	default:
		c.Part, c.Intra = Picture, StartsKeyframe(s.Codec, b)
	}
}

// scanH264 reads a payload of RFC 6184 section 5.
func (s *Scanner) scanH264(c *Content, b []byte) {
	const stapA, fuA = 24, 28
	switch kind := b[0] & 0x1f; {
	case kind == stapA:
		s.aggregate(c, b[1:])
	case kind == fuA && len(b) >= 2:
		s.fragment(c, []byte{b[0]&0xe0 | b[1]&0x1f}, b[1], b[2:])
	default:
		s.whole(c, b)
	}
}

// scanH265 reads a payload of RFC 7798 section 4.4, without DONL fields.
func (s *Scanner) scanH265(c *Content, b []byte) {
	const ap, fu = 48, 49
	switch kind := b[0] >> 1 & 0x3f; {
	case kind == ap && len(b) >= 2:
		s.aggregate(c, b[2:])
	case kind == fu && len(b) >= 3:
		s.fragment(c, []byte{b[0]&0x81 | b[2]&0x3f<<1, b[1]}, b[2], b[3:])
	default:
		s.whole(c, b)
	}
}

func (s *Scanner) aggregate(c *Content, b []byte) {
	for len(b) > 0 {
		var nal []byte
		nal, b = NextNAL(b)
		if nal == nil {
			c.Part = Picture
			return
		}
		s.whole(c, nal)
	}
}

// fragment reads a piece of the NAL unit that has the given header.
func (s *Scanner) fragment(c *Content, header []byte, flags byte, piece []byte) {
	const start, end = 0x80, 0x40
	set := s.classify(c, header)
	c.Continues = flags&start == 0 || c.Part == Picture && isLaterSlice(piece)
	switch {
	case !set, c.Continues && len(s.unit) == 0, len(s.unit)+len(piece) > maxFragmentedSet:
		s.unit = s.unit[:0]
		return
	case !c.Continues:
		s.unit = append(s.unit[:0], header...)
	}
	s.unit = append(s.unit, piece...)
	if flags&end != 0 {
		s.whole(c, slices.Clone(s.unit))
		s.unit = s.unit[:0]
	}
}

func (s *Scanner) whole(c *Content, nal []byte) {
	const sei, recoveryPoint = 6, 6 // H.264 table 7-1 and section D.1.1
	isFirst := c.Part != Picture && c.SPS == nil
	switch set := s.classify(c, nal); {
	case isFirst && c.Part == Picture && s.Codec == H264:
		c.Continues = isLaterSlice(nal[1:])
	case isFirst && c.Part == Picture && len(nal) >= 2:
		c.Continues = isLaterSlice(nal[2:])
	case set && s.Codec == H264:
		c.h264(nal)
	case set:
		c.h265(nal)
	case s.Codec == H264 && len(nal) >= 2 && nal[0]&0x1f == sei && nal[1] == recoveryPoint:
		c.Recovery = true
	}
}

// isLaterSlice reads the first bit of a slice header, which is 1 at the start of a picture:
// first_mb_in_slice is 0 (H.264 section 7.3.3), or first_slice_segment_in_pic_flag is set (H.265 section 7.3.6.1).
func isLaterSlice(header []byte) bool { return len(header) > 0 && header[0]&0x80 == 0 }

// classify adds a NAL unit's type to c and reports whether the unit is a parameter set
// (H.264 table 7-1, H.265 table 7-1).
func (s *Scanner) classify(c *Content, header []byte) (set bool) {
	part := Picture
	if s.Codec == H264 {
		switch header[0] & 0x1f {
		case 5:
			c.Intra = true
		case 7, 8:
			part, set = Header, true
		case 6, 9, 10, 11, 13, 14, 15:
			part = Header
		case 12:
			part = Filler
		}
	} else if len(header) >= 2 {
		switch kind := header[0] >> 1 & 0x3f; kind {
		case 32, 33, 34:
			part, set = Header, baseLayer(header)
		case 35, 36, 37, 39:
			part = Header
		case 38, 40:
			part = Filler
		default:
			c.Intra = c.Intra || irap(kind) && baseLayer(header)
		}
	}
	c.Part = max(c.Part, part)
	return set
}

// baseLayer reports whether nuh_layer_id of an H265 NAL unit header is 0.
func baseLayer(header []byte) bool { return header[0]&1 == 0 && header[1]>>3 == 0 }
