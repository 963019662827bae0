package dvr

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"math"
	"time"
	"unsafe"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// An index is a sequence of records, each after its length and its CRC-32 as big-endian 32-bit
// numbers. The first record is a header, as JSON. Each other one is a piece: a line of JSON,
// followed by the frame tables of its renditions. These types are a stored format.

const (
	formatVersion = 1
	recordPrefix  = 8 // bytes

	// A chunk is closed at maxPieces, or when its index exceeds half of maxIndexSize.
	maxPieces    = 1000
	maxIndexSize = 8 << 20
)

// header describes a chunk without its name.
type header struct {
	Version    int      `json:"version"`
	Room       string   `json:"room"`
	Started    int64    `json:"started"` // as in series
	Generation string   `json:"generation"`
	Audience   Audience `json:"audience"`
	Keep       int      `json:"keep"`   // seconds
	Target     int      `json:"target"` // the target duration, in seconds
}

// piece is the stored form of a segmenter.Piece.
type piece struct {
	Number        int           `json:"number"`
	Date          millis        `json:"date"`
	Position      time.Duration `json:"position"`
	Duration      time.Duration `json:"duration"`
	Discontinuity int           `json:"discontinuity"`
	Joined        int           `json:"joined,omitempty"`
	Continues     bool          `json:"continues,omitempty"`
	OffAir        bool          `json:"off_air,omitempty"`
	Formats       []format      `json:"formats,omitempty"` // those that no earlier piece of the chunk has
	Media         []media       `json:"media"`

	startsWithKey bool // in its first rendition
}

func (p piece) end() millis { return p.Date.add(p.Duration) }

// find returns the media of a rendition, or nil if it has a gap.
func (p piece) find(rendition string) *media {
	for i := range p.Media {
		if p.Media[i].Rendition == rendition {
			return &p.Media[i]
		}
	}
	return nil
}

// extent is a range of the media file.
type extent struct {
	Offset int64 `json:"offset"`
	Size   int64 `json:"size"`
}

func (e extent) isValid() bool {
	return e.Offset >= 0 && e.Size > 0 && e.Size <= math.MaxInt32 && e.Offset <= math.MaxInt64-e.Size
}

// format is a decoder configuration, with the extent of its initialization section.
type format struct {
	extent
	Codecs string       `json:"codecs"` // as in RFC 6381
	Track  frames.Track `json:"track"`
}

func (f format) isAudio() bool { return f.Track.Kind == "audio" }

// media is one rendition of a piece.
type media struct {
	extent
	Rendition string `json:"rendition"`
	Hidden    bool   `json:"hidden,omitempty"`
	Format    int    `json:"format"` // counts the formats of the chunk from 0
	Frames    int    `json:"frames"`
	Table     int    `json:"table"` // the bytes of its frame table

	table []byte
}

// index is the content of an index file, up to its first invalid record.
type index struct {
	header
	formats []format
	pieces  []piece

	size      int64 // of the valid records, in bytes
	mediaSize int64 // the bytes that they refer to
}

// dropClipData removes what only a clip needs, which is most of an index.
func (x *index) dropClipData() {
	for i := range x.formats {
		x.formats[i].Track.Config = nil
	}
	for _, p := range x.pieces {
		for i := range p.Media {
			p.Media[i].table = nil
		}
	}
}

// memory returns the bytes of x, without the file to which its frame tables refer.
func (x *index) memory() int {
	size := int(unsafe.Sizeof(*x)) + len(x.Room) + len(x.Generation) + sliceMemory(x.formats) + sliceMemory(x.pieces)
	for _, f := range x.formats {
		size += len(f.Codecs) + len(f.Track.Kind) + len(f.Track.Codec) + cap(f.Track.Config)
	}
	for _, p := range x.pieces {
		size += sliceMemory(p.Media)
		for _, m := range p.Media {
			size += len(m.Rendition)
		}
	}
	return size
}

// sliceMemory returns the bytes of a slice's array, without what its elements refer to.
func sliceMemory[T any](list []T) int {
	var element T
	return cap(list) * int(unsafe.Sizeof(element))
}

// appendRecord appends a record with a value as JSON, and any frame tables.
func appendRecord(b []byte, value any, tables []byte) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	record := append(append(text, '\n'), tables...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(record)))
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(record))
	return append(b, record...), nil
}

// readRecord decodes the record at the start of b. size is 0 if there is no valid one.
func readRecord(b []byte, value any) (tables []byte, size int64) {
	if len(b) < recordPrefix {
		return nil, 0
	}
	size = recordPrefix + int64(binary.BigEndian.Uint32(b))
	if size > int64(len(b)) || crc32.ChecksumIEEE(b[recordPrefix:size]) != binary.BigEndian.Uint32(b[4:]) {
		return nil, 0
	}
	text, tables, _ := bytes.Cut(b[recordPrefix:size], []byte{'\n'})
	if json.Unmarshal(text, value) != nil {
		return nil, 0
	}
	return tables, size
}

// parseIndex returns the valid beginning of an index whose media file has at most mediaSize
// bytes. The frame tables refer to b.
func parseIndex(b []byte, mediaSize int64) *index {
	x := new(index)
	_, x.size = readRecord(b, &x.header)
	if x.size == 0 || x.Version != formatVersion {
		return x
	}
	for len(x.pieces) < maxPieces {
		var p piece
		tables, size := readRecord(b[x.size:], &p)
		if size == 0 || !x.add(p, tables, mediaSize) {
			break
		}
		x.size += size
	}
	return x
}

// add appends a piece, and reports false if it is inconsistent.
func (x *index) add(p piece, tables []byte, mediaSize int64) bool {
	if n := len(x.pieces); p.Duration <= 0 || p.Joined < 0 || p.Joined > max(p.Number, 0) || n > 0 && p.Number != x.pieces[n-1].Number+1 {
		return false
	}
	end := x.mediaSize
	for _, f := range p.Formats {
		if !f.isValid() || f.Track.Rate == 0 {
			return false
		}
		end = max(end, f.Offset+f.Size)
	}
	for i := range p.Media {
		m := &p.Media[i]
		if !m.isValid() || m.Format < 0 || m.Format >= len(x.formats)+len(p.Formats) || m.Table < 0 || m.Table > len(tables) || m.Frames < 0 || m.Frames > m.Table {
			return false
		}
		m.table, tables, end = tables[:m.Table], tables[m.Table:], max(end, m.Offset+m.Size)
	}
	if end > mediaSize {
		return false
	}
	if len(p.Media) > 0 {
		for f := range p.Media[0].frames {
			p.startsWithKey = f.Key
			break
		}
	}
	x.formats, p.Formats = append(x.formats, p.Formats...), nil
	x.pieces, x.mediaSize = append(x.pieces, p), end
	return true
}

// appendTable appends a frame table. It has three varints for each frame: the bytes since the end
// of the previous one, twice its size plus 1 for a keyframe, and the change of time.
func appendTable(b []byte, list []segmenter.Frame) []byte {
	var previous segmenter.Frame
	for _, f := range list {
		sizeAndKey := 2 * int64(f.Size)
		if f.Key {
			sizeAndKey++
		}
		b = binary.AppendVarint(b, int64(f.Offset-previous.Offset-previous.Size))
		b = binary.AppendVarint(b, sizeAndKey)
		b = binary.AppendVarint(b, f.Time-previous.Time)
		previous = f
	}
	return b
}

// frames decodes the frame table. It stops at a frame that is not within the media.
func (m media) frames(yield func(segmenter.Frame) bool) {
	var f segmenter.Frame
	for b := m.table; len(b) > 0; {
		var n [3]int64
		for i := range n {
			var size int
			n[i], size = binary.Varint(b)
			if size <= 0 {
				return
			}
			b = b[size:]
		}
		end := int64(f.Offset + f.Size)
		if n[0] < 0 || n[0] > m.Size || n[1] < 0 || end+n[0]+n[1]/2 > m.Size {
			return
		}
		f = segmenter.Frame{Offset: int(end + n[0]), Size: int(n[1] / 2), Time: f.Time + n[2], Key: n[1]%2 == 1}
		if !yield(f) {
			return
		}
	}
}
