package frameio

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"

	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// Values of the FLV specification 10.1, annex E.
const (
	flvHeaderSize = 9
	flvAudio      = 8 // tag types
	flvVideo      = 9
	flvAAC        = 10 // codecs
	flvH264       = 7
	flvConfig     = 0 // packet types
	flvFrame      = 1
)

// FLVReader reads an FLV stream with one track of H264 or AAC.
type FLVReader struct {
	r       *bufio.Reader
	started bool
	timed   bool  // millis is valid
	millis  int64 // decoding time of the last frame
	config  []byte
	sets    []byte // SPS and PPS of config, with length prefixes
}

// NewFLVReader returns a reader of r. It does no I/O.
func NewFLVReader(r io.Reader) *FLVReader { return &FLVReader{r: bufio.NewReader(r)} }

// Config returns the avcC record or the AudioSpecificConfig of the last packet read.
func (f *FLVReader) Config() []byte { return f.config }

// Read returns the next frame, or io.EOF at the end of the stream. FLV stores times
// modulo 2^31 ms; Read continues from the time of the first frame.
func (f *FLVReader) Read() (Packet, error) {
	for {
		p, err := f.readTag()
		switch {
		case errors.Is(err, io.EOF):
			return Packet{}, io.EOF
		case err != nil:
			return Packet{}, fmt.Errorf("read FLV: %w", err)
		case len(p.Data) > 0:
			return p, nil
		}
	}
}

// readTag reads one tag. The packet is empty unless the tag holds a frame.
func (f *FLVReader) readTag() (Packet, error) {
	if !f.started {
		var h [flvHeaderSize]byte
		if _, err := io.ReadFull(f.r, h[:]); err != nil {
			return Packet{}, err
		}
		if string(h[:3]) != "FLV" || binary.BigEndian.Uint32(h[5:]) != flvHeaderSize {
			return Packet{}, errors.New("no FLV header")
		}
		f.started = true
	}
	if _, err := f.r.Discard(4); err != nil { // size of the previous tag
		return Packet{}, err
	}
	var h [11]byte
	if _, err := io.ReadFull(f.r, h[:]); err != nil {
		return Packet{}, err
	}
	body, err := readBody(f.r, int64(uint24(h[1:])))
	if err != nil {
		return Packet{}, err
	}
	stamp := uint32(h[7])<<24 | uint24(h[4:])
	switch h[0] {
	case flvAudio:
		return f.audio(stamp, body)
	case flvVideo:
		return f.video(stamp, body)
	}
	return Packet{}, nil
}

func uint24(b []byte) uint32 { return uint32(b[0])<<16 | uint32(b[1])<<8 | uint32(b[2]) }

// unwrap extends a 31-bit timestamp.
func (f *FLVReader) unwrap(stamp uint32) int64 {
	if !f.timed {
		f.timed, f.millis = true, int64(stamp)
	}
	f.millis += int64(int32((stamp-uint32(f.millis))<<1) >> 1)
	return f.millis
}

func (f *FLVReader) audio(stamp uint32, b []byte) (Packet, error) {
	switch {
	case len(b) < 2 || b[0]>>4 != flvAAC:
		return Packet{}, errors.New("the audio is not AAC")
	case b[1] == flvConfig:
		f.config = b[2:]
		return Packet{}, nil
	}
	return Packet{Millis: f.unwrap(stamp), Key: true, Data: b[2:]}, nil
}

func (f *FLVReader) video(stamp uint32, b []byte) (Packet, error) {
	switch {
	case len(b) < 5 || b[0]&0x8f != flvH264:
		return Packet{}, errors.New("the video is not H264")
	case b[1] == flvConfig && len(b) > 5: // empty if the encoder sends its parameter sets in band
		return Packet{}, f.setConfig(b[5:])
	case b[1] != flvFrame:
		return Packet{}, nil
	}
	offset := int32(uint24(b[2:])<<8) >> 8
	p := Packet{Millis: f.unwrap(stamp) + int64(offset), Data: b[5:]}
	nals, err := nalu.Split(p.Data)
	if err != nil {
		return Packet{}, err
	}
	has := func(kind h264.NALUType) bool {
		return slices.ContainsFunc(nals, func(nal []byte) bool { return nalu.H264Type(nal) == kind })
	}
	p.Key = has(h264.NALUTypeIDR)
	if !p.Key || has(h264.NALUTypeSPS) {
		return p, nil
	}
	if f.sets == nil {
		return Packet{}, errors.New("H264 keyframe without parameter sets")
	}
	at := 0
	if first, rest, _ := nalu.Cut(p.Data); len(first) > 0 && nalu.H264Type(first) == h264.NALUTypeAccessUnitDelimiter {
		at = len(p.Data) - len(rest) // the delimiter must stay first
	}
	p.Data = slices.Concat(p.Data[:at], f.sets, p.Data[at:])
	return p, nil
}

// setConfig parses an AVCDecoderConfigurationRecord (ISO/IEC 14496-15 section 5.3.3.1).
func (f *FLVReader) setConfig(record []byte) error {
	invalid := errors.New("invalid H264 configuration record")
	if len(record) < 5 || record[4]&3 != 3 {
		return invalid
	}
	var sets []byte
	b := record[5:]
	for _, countMask := range []byte{0x1f, 0xff} { // SPS, then PPS
		if len(b) == 0 || b[0]&countMask == 0 {
			return invalid
		}
		count := b[0] & countMask
		for b = b[1:]; count > 0; count-- {
			if len(b) < 2 || int(binary.BigEndian.Uint16(b)) > len(b)-2 {
				return invalid
			}
			end := 2 + int(binary.BigEndian.Uint16(b))
			sets, b = append(append(sets, 0, 0), b[:end]...), b[end:]
		}
	}
	f.config, f.sets = record, sets
	return nil
}
