// Package aac describes the AAC that passes through a node unchanged: AAC-LC in mono or stereo,
// with 1,024 samples in a frame (ISO/IEC 14496-3).
package aac

import (
	"encoding/binary"
	"slices"
	"time"
)

const (
	// FrameLength is the number of samples in a frame.
	FrameLength = 1024
	// MaxFrameSize is the size in bytes of the largest frame. The standard allows 1,536 for stereo.
	MaxFrameSize = 4 << 10

	lowComplexity = 2 // the audio object type
)

// rates holds the sample rates by their indexes (section 1.6.3.3).
var rates = []int{96000, 88200, 64000, 48000, 44100, 32000, 24000, 22050, 16000, 12000, 11025, 8000, 7350}

// Format is a sample rate in Hz and a number of channels.
type Format struct{ Rate, Channels int }

// Parse returns the format of an AudioSpecificConfig (section 1.6.2.1), or false for another kind of AAC.
func Parse(config []byte) (Format, bool) {
	const sbrExtension = "\x56\xe5" // the next bit says whether the stream has it
	if len(config) < 2 || len(config) > 4 && string(config[2:4]) == sbrExtension && config[4]&0x80 != 0 {
		return Format{}, false
	}
	bits := int(binary.BigEndian.Uint16(config))
	objectType, rate, channels, flags := bits>>11, bits>>7&15, bits>>3&15, bits&7
	if objectType != lowComplexity || rate >= len(rates) || channels < 1 || channels > 2 || flags != 0 {
		return Format{}, false
	}
	return Format{rates[rate], channels}, true
}

// Config returns the AudioSpecificConfig, or nil if the format is invalid.
func (f Format) Config() []byte {
	rate := slices.Index(rates, f.Rate)
	if rate < 0 || f.Channels < 1 || f.Channels > 2 {
		return nil
	}
	return binary.BigEndian.AppendUint16(nil, uint16(lowComplexity<<11|rate<<7|f.Channels<<3))
}

// FrameDuration returns how long a frame lasts.
func (f Format) FrameDuration() time.Duration {
	return FrameLength * time.Second / time.Duration(f.Rate)
}

// Silence returns a frame of silence. It is the same at every rate.
func (f Format) Silence() []byte {
	if f.Channels == 1 {
		return []byte{0x01, 0x18, 0x20, 0x07}
	}
	return []byte{0x21, 0x10, 0x04, 0x60, 0x8c, 0x1c}
}

// Contradicts reports whether two configurations both describe a Format, but not the same one.
func Contradicts(a, b []byte) bool {
	first, firstOK := Parse(a)
	second, secondOK := Parse(b)
	return firstOK && secondOK && first != second
}

// CutADTS splits a frame with an ADTS header into an AudioSpecificConfig and the raw frame. It
// returns nil for other frames.
func CutADTS(b []byte) (config, raw []byte) {
	if len(b) < 2 || len(b) < 9-2*int(b[1]&1) || b[0] != 0xff || b[1]&0xf6 != 0xf0 {
		return nil, nil
	}
	objectType, rate, layout, noCRC := b[2]>>6+1, b[2]>>2&15, b[2]&1<<2|b[3]>>6, b[1]&1
	return []byte{objectType<<3 | rate>>1, rate<<7 | layout<<3}, b[9-2*noCRC:]
}
