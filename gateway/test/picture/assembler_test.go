package picture

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// assembler makes pictures of packets by the rules of libwebrtc's receiver, which are stricter
// than those of the payload formats.
type assembler struct {
	codec string
	ids   extensionIDs
	color color // lasts until a keyframe or another value replaces it
}

// assemble returns the pictures in packets. It ignores an incomplete one at the end.
func (a *assembler) assemble(packets []*rtp.Packet) (pictures []picture, err error) {
	var frame []*rtp.Packet
	for i, p := range packets {
		if i > 0 && p.SequenceNumber != packets[i-1].SequenceNumber+1 {
			return nil, fmt.Errorf("packet %d follows packet %d", p.SequenceNumber, packets[i-1].SequenceNumber)
		}
		if len(p.Payload) == 0 {
			continue
		}
		frame = append(frame, p)
		if p.Timestamp != frame[0].Timestamp {
			return nil, fmt.Errorf("frame %d has no last packet", len(pictures))
		}
		// Without a dependency descriptor, a frame of AV1 ends wherever a packet ends with a whole OBU.
		if p.Marker || a.codec == frames.AV1 && p.Payload[0]&av1Unfinished == 0 {
			next, err := a.picture(frame)
			if err != nil {
				return nil, fmt.Errorf("frame %d: %w", len(pictures), err)
			}
			pictures = append(pictures, next)
			frame = nil
		}
	}
	return pictures, nil
}

// picture reads the color and the rotation from the last packet of a frame.
func (a *assembler) picture(frame []*rtp.Packet) (p picture, err error) {
	var isKey bool
	if a.codec == frames.AV1 {
		p.units, isKey, err = depacketizeAV1(frame)
	} else {
		p.units, isKey, err = depacketize(a.codec, frame)
	}
	last := frame[len(frame)-1]
	switch value := last.GetExtension(a.ids.color); {
	case len(value) == 4 || len(value) == 28:
		a.color = colorOf(value[0], value[1], value[2], value[3]>>4&3 == 2)
	case isKey:
		a.color = color{}
	}
	p.color = a.color
	if value := last.GetExtension(a.ids.orientation); len(value) == 1 {
		p.rotation = 90 * int(value[0]&3)
	}
	return p, err
}

func depacketize(codec string, frame []*rtp.Packet) (units [][]byte, isKey bool, err error) {
	depacketizer := map[string]rtp.Depacketizer{
		frames.H264: &codecs.H264Packet{}, frames.H265: &codecs.H265Depacketizer{},
		frames.VP8: &codecs.VP8Packet{}, frames.VP9: &codecs.VP9Packet{},
	}[codec]
	var data []byte
	for _, p := range frame {
		part, err := depacketizer.Unmarshal(p.Payload)
		if err != nil {
			return nil, false, err
		}
		data = append(data, part...)
	}
	switch {
	case len(data) == 0 || !depacketizer.IsPartitionHead(frame[0].Payload):
		return nil, false, errors.New("it has no first packet")
	case codec == frames.VP8:
		return [][]byte{data}, isVP8Keyframe(data), nil
	case codec == frames.VP9:
		const isPredicted = 0x40
		return [][]byte{data}, frame[0].Payload[0]&isPredicted == 0, nil
	}
	units = slices.Collect(nalu.AnnexB(data))
	return units, len(withRoles(codec, units, parameters)) > 0, nil
}

func depacketizeAV1(frame []*rtp.Packet) (obus [][]byte, isKey bool, err error) {
	for i, p := range frame {
		header := p.Payload[0]
		continues := header&av1Continues != 0
		switch {
		case continues != (i > 0):
			return nil, false, fmt.Errorf("the bit Z of packet %d differs from the bit Y before it", i)
		case continues && header&av1NewSequence != 0:
			return nil, false, fmt.Errorf("packet %d has the bits Z and N", i)
		case p.Marker && header&av1Unfinished != 0:
			return nil, false, errors.New("it ends inside an OBU")
		}
		elements, err := av1Elements(p.Payload)
		if err != nil {
			return nil, false, err
		}
		if continues {
			obus[len(obus)-1] = slices.Concat(obus[len(obus)-1], elements[0])
			elements = elements[1:]
		}
		obus = append(obus, elements...)
	}
	for i := range obus {
		obus[i], err = withoutSize(obus[i])
		if err != nil {
			return nil, false, err
		}
	}
	isKey = frame[0].Payload[0]&av1NewSequence != 0
	if hasHeader := len(withRoles(frames.AV1, obus, parameters)) > 0; isKey != hasHeader {
		return nil, false, fmt.Errorf("the bit N is %t, and the presence of a sequence header is %t", isKey, hasHeader)
	}
	// The decoder fails unless each frame gives it a picture, and takes only one.
	if count := countShown(obus); count != 1 {
		return nil, false, fmt.Errorf("got %d shown pictures, want 1", count)
	}
	return obus, isKey, nil
}

// av1Elements returns the OBUs and fragments in a payload. There is at least one.
func av1Elements(payload []byte) (elements [][]byte, err error) {
	count := int(payload[0] >> 4 & 3)
	for rest := payload[1:]; len(rest) > 0 || len(elements) == 0; {
		if len(elements)+1 == count {
			return append(elements, rest), nil
		}
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return nil, errors.New("an element has a wrong length")
		}
		elements = append(elements, rest[n:][:size])
		rest = rest[n:][size:]
	}
	return elements, nil
}

func withoutSize(obu []byte) ([]byte, error) {
	if len(obu) == 0 {
		return nil, errors.New("an OBU is empty")
	}
	if obu[0]&obuHasSize == 0 {
		return obu, nil
	}
	size, n := binary.Uvarint(obu[1:])
	if n <= 0 || size != uint64(len(obu)-1-n) {
		return nil, errors.New("an OBU has a wrong size field")
	}
	return append([]byte{obu[0] &^ obuHasSize}, obu[1+n:]...), nil
}

// countShown counts the frame headers with show_existing_frame or show_frame (AV1 section 5.9.2).
func countShown(obus [][]byte) (count int) {
	const showsExisting, showsFrame = 0x80, 0x10
	for _, obu := range obus {
		kind := unitType(frames.AV1, obu)
		hasFrameHeader := (kind == obuFrame || kind == obuFrameHeader) && len(obu) > 1
		if hasFrameHeader && obu[1]&(showsExisting|showsFrame) != 0 {
			count++
		}
	}
	return count
}
