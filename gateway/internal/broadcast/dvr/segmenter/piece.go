package segmenter

import (
	"time"
	"unsafe"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
)

// TargetDuration is the longest duration of a piece, rounded to a second. A piece of one
// picture may last up to 15 s.
const TargetDuration = 6 * time.Second

// MaxSegment is the longest time from the start of a segment to that of its last piece.
const MaxSegment = forcedCut + maxJoinedGOP

// Names of renditions.
const (
	MainVideo = "source"
	Audio     = "audio"
)

// Sink receives a generation's media. Its methods must not block.
type Sink interface {
	Add(Piece)
	Close()
}

// Piece is what becomes durable at once. No rendition changes its format within it. A playlist joins
// the pieces of a long GOP into one segment.
type Piece struct {
	Number        int // counts the pieces of a generation, across handovers
	Joined        int // counts those up to this one that continue a segment
	Date          time.Time
	Position      time.Duration // its start on the timeline
	Duration      time.Duration
	Discontinuity int     // its discontinuity sequence number
	Continues     bool    // the next piece belongs to the same segment
	OffAir        bool    // it is filler for a room without a program
	Media         []Media // omits the renditions that have nothing

	// A piece is delivered in steps. All but the last are Partial: they have only more Data of the
	// first Media, and no Duration. Delivered is the size of that Data in the earlier steps.
	Partial   bool
	Delivered int
}

// Media is one rendition of a Piece. Its bytes are shared and must not be modified.
type Media struct {
	Rendition string
	Format    *cmaf.Format
	Data      [][]byte // concatenated, they are whole fragments
	Size      int      // of Data, in bytes
	Frames    []Frame  // in decoding order; omits the filler before a track's first frame
}

// Frame locates a frame in the bytes of a Media, including those of earlier steps.
type Frame struct {
	Offset, Size int
	Time         int64 // presentation time on the timeline, in ticks of the format's rate
	Key          bool
}

// Size returns the bytes of the media in p, with their formats and frame tables.
func (p Piece) Size() (size int) {
	for _, m := range p.Media {
		size += m.Size + m.Format.Size() + len(m.Data)*int(unsafe.Sizeof(m.Data)) + len(m.Frames)*int(unsafe.Sizeof(Frame{}))
	}
	return size
}

// mediaBuilder collects the samples of one rendition of a piece.
type mediaBuilder struct {
	rendition string
	format    *cmaf.Format
	end       int64 // the next decoding time, in ticks
	count     int   // of all samples
	delivered int   // the bytes of the earlier fragments

	fragment cmaf.Fragment
	pending  int     // the bytes of its samples
	frames   []Frame // the offsets from index located on lack the fragment's header
	located  int
}

// add appends a sample. Its frame table has the time shown, unless that is negative.
func (b *mediaBuilder) add(s cmaf.Sample, shown int64) {
	if len(b.fragment.Samples) == 0 {
		b.fragment.Start = b.end
	}
	if shown >= 0 {
		b.frames = append(b.frames, Frame{Offset: b.delivered + b.pending, Size: len(s.Data), Time: shown, Key: s.Key})
	}
	b.fragment.Samples = append(b.fragment.Samples, s)
	b.end, b.count, b.pending = b.end+int64(s.Duration), b.count+1, b.pending+len(s.Data)
}

// flush returns the samples since the last call as a fragment, which has a sequence number.
func (b *mediaBuilder) flush(number int) Media {
	b.fragment.Number = number
	header := b.fragment.Header()
	m := Media{Rendition: b.rendition, Format: b.format, Data: append(make([][]byte, 0, 1+len(b.fragment.Samples)), header), Size: len(header) + b.pending}
	for _, s := range b.fragment.Samples {
		m.Data = append(m.Data, s.Data)
	}
	for ; b.located < len(b.frames); b.located++ {
		b.frames[b.located].Offset += len(header)
	}
	clear(b.fragment.Samples)
	b.fragment.Samples, b.delivered, b.pending = b.fragment.Samples[:0], b.delivered+m.Size, 0
	return m
}

// finish is like flush, and adds the frame table.
func (b *mediaBuilder) finish(number int) Media {
	m := b.flush(number)
	m.Frames = b.frames
	return m
}
