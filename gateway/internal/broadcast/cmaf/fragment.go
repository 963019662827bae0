package cmaf

import "encoding/binary"

// Sample is a frame in a Fragment. Its times are in the track's ticks.
type Sample struct {
	Duration uint32
	Offset   int32 // from the decoding time to the presentation time
	Key      bool
	Data     []byte
}

// Fragment is a moof box and its mdat box (ISO/IEC 14496-12 section 8.8).
type Fragment struct {
	Number  int
	Start   int64 // the first decoding time, in the track's ticks
	Samples []Sample
}

// Sizes of boxes in bytes, without those of the samples' entries.
const (
	boxHeader = 8
	mfhdSize  = 16
	tfhdSize  = 16
	tfdtSize  = 20
	trunSize  = 20
	trafSize  = boxHeader + tfhdSize + tfdtSize + trunSize
	moofSize  = boxHeader + mfhdSize + trafSize
)

// Versions and flags.
const (
	version1   = 1 << 24
	baseIsMoof = 0x020000
	hasBasics  = 0x000301 // the data offset, and each sample's duration and size
	hasFlags   = 0x000400
	hasOffsets = 0x000800
	nonSync    = 0x010000
)

// layout returns the flags of the trun box, the bytes of its entries, and those of the samples.
func (f Fragment) layout() (flags uint32, entries, data int) {
	flags, fields := hasBasics, 2
	for _, s := range f.Samples {
		if !s.Key && flags&hasFlags == 0 {
			flags, fields = flags|hasFlags, fields+1
		}
		if s.Offset != 0 && flags&hasOffsets == 0 {
			flags, fields = flags|hasOffsets, fields+1
		}
		data += len(s.Data)
	}
	return flags, 4 * fields * len(f.Samples), data
}

// Size returns the length of Bytes.
func (f Fragment) Size() int {
	_, entries, data := f.layout()
	return moofSize + entries + boxHeader + data
}

// Header returns all that precedes the data of the samples.
func (f Fragment) Header() []byte {
	flags, entries, data := f.layout()
	length := moofSize + entries + boxHeader
	b := make([]byte, 0, length)
	put := func(numbers ...uint32) {
		for _, n := range numbers {
			b = binary.BigEndian.AppendUint32(b, n)
		}
	}
	box := func(boxType string, size int, fields ...uint32) {
		put(uint32(size))
		b = append(b, boxType...)
		put(fields...)
	}
	box("moof", moofSize+entries)
	box("mfhd", mfhdSize, 0, uint32(f.Number))
	box("traf", trafSize+entries)
	box("tfhd", tfhdSize, baseIsMoof, trackID)
	box("tfdt", tfdtSize, version1, uint32(f.Start>>32), uint32(f.Start))
	box("trun", trunSize+entries, version1|flags, uint32(len(f.Samples)), uint32(length))
	for _, s := range f.Samples {
		put(s.Duration, uint32(len(s.Data)))
		if !s.Key {
			put(nonSync)
		} else if flags&hasFlags != 0 {
			put(0)
		}
		if flags&hasOffsets != 0 {
			put(uint32(s.Offset))
		}
	}
	box("mdat", boxHeader+data)
	return b
}

// Bytes returns the whole fragment.
func (f Fragment) Bytes() []byte {
	b := append(make([]byte, 0, f.Size()), f.Header()...)
	for _, s := range f.Samples {
		b = append(b, s.Data...)
	}
	return b
}
