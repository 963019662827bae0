package packager

import (
	"slices"
	"time"
	"unsafe"

	"github.com/sluicemedia/sluice/recording/frames"
)

const (
	// pieceTarget is the target duration of pieces, unless that of the segments is longer.
	pieceTarget = 6 * time.Second
	// pieceTolerance lets three GOPs of two seconds share a piece in spite of jitter.
	pieceTolerance = 100 * time.Millisecond
	// fullPiece is the size in bytes from which a piece takes no further segment.
	fullPiece = 8 << 20
)

// Sink receives a generation's media from the packager's goroutine. Its methods must not block.
type Sink interface {
	Add(Piece)
	Close()
}

// Piece is a run of closed segments in which no rendition changes its format.
type Piece struct {
	Number        int // counts the pieces of a generation, across handovers
	Date          time.Time
	Position      time.Duration // its start on the timeline
	Duration      time.Duration
	Target        time.Duration // the target duration of a playlist of the generation's pieces
	Discontinuity int           // its discontinuity sequence number
	OffAir        bool          // it is filler for a room without a program
	Media         []Media       // omits the renditions that have a gap
}

// Media is one rendition of a Piece. Its bytes are shared and must not be modified.
type Media struct {
	Rendition string
	Hidden    bool   // it only duplicates another rendition
	Codecs    string // as in RFC 6381
	Track     frames.Track
	Init      []byte   // the initialization section
	Segments  [][]byte // concatenated, they are one media segment
	Size      int      // of Segments, in bytes
	Frames    []Frame  // in decoding order
}

// Frame locates a frame in the bytes of a Media.
type Frame struct {
	Offset, Size int
	Time         int64 // presentation time on the timeline, in ticks of Track.Rate
	Key          bool
}

// Size returns the bytes of the media in p, with their formats and frame tables.
func (p Piece) Size() (size int) {
	for _, m := range p.Media {
		size += m.Size + len(m.Init) + len(m.Track.Config) + len(m.Frames)*int(unsafe.Sizeof(Frame{}))
	}
	return size
}

// addFrames records the frames of a fragment that ends at an offset in the segment.
func (s *segment) addFrames(f fragment, end int) {
	offset, decodingTime := end, f.start
	for _, sample := range f.samples {
		offset -= len(sample.Data)
	}
	for _, sample := range f.samples {
		s.frames = append(s.frames, Frame{Offset: offset, Size: len(sample.Data), Time: decodingTime + int64(sample.Offset), Key: sample.Key})
		offset, decodingTime = offset+len(sample.Data), decodingTime+int64(sample.Duration)
	}
	s.format, s.hasPicture = f.format, s.hasPicture || !f.filler && f.format.Track.Width > 0
}

// joiner joins segments into pieces. It belongs to the packager's goroutine.
type joiner struct {
	next     int           // the number of the open piece
	lastLive time.Duration // when the room last had a program
	open     Piece         // its Duration is 0 if it is empty
	finished []Piece
}

// add takes the segments that a window has just closed.
func (j *joiner) add(w *window, start, end time.Duration) {
	next := Piece{
		Date: w.epoch.Add(start), Position: start, Duration: end - start, Target: max(pieceTarget, w.target),
		Discontinuity: w.discontinuities, OffAir: start > j.lastLive+refreshInterval,
	}
	for _, r := range w.renditions {
		if s := r.last(); s != nil && s.Sequence == w.sequence-1 && len(s.Data) > 0 && len(s.frames) > 0 {
			next.OffAir = next.OffAir && !s.hasPicture
			next.Media = append(next.Media, Media{
				Rendition: r.Name, Hidden: r.Hidden, Codecs: s.format.Codecs, Track: s.format.Track, Init: s.format.Init,
				Segments: [][]byte{s.Data}, Size: len(s.Data), Frames: s.frames,
			})
			s.frames, s.format = nil, nil
		}
	}
	if j.open.Duration > 0 && j.open.canTake(next) {
		j.open.take(next)
	} else {
		j.finish()
		j.open = next
	}
	if !j.open.canTake(next) { // the following segment is probably like this one
		j.finish()
	}
}

// finish ends the open piece, if there is one.
func (j *joiner) finish() {
	if j.open.Duration > 0 {
		j.open.Number = j.next
		j.finished, j.open = append(j.finished, j.open), Piece{}
		j.next++
	}
}

// deliver passes the finished pieces to a sink.
func (j *joiner) deliver(sink Sink) {
	for _, p := range j.finished {
		sink.Add(p)
	}
	j.finished = nil
}

func (p *Piece) canTake(next Piece) bool {
	return p.Duration+next.Duration <= p.Target+pieceTolerance && p.Size() < fullPiece &&
		p.Discontinuity == next.Discontinuity && p.OffAir == next.OffAir && (p.startsWithKey() || !next.startsWithKey()) &&
		slices.EqualFunc(p.Media, next.Media, func(a, b Media) bool { return a.Rendition == b.Rendition && slices.Equal(a.Init, b.Init) })
}

// startsWithKey reports whether players can begin with p, in its first rendition.
func (p *Piece) startsWithKey() bool { return len(p.Media) == 0 || p.Media[0].Frames[0].Key }

func (p *Piece) take(next Piece) {
	p.Duration += next.Duration
	for i, more := range next.Media {
		m := &p.Media[i]
		for _, f := range more.Frames {
			f.Offset += m.Size
			m.Frames = append(m.Frames, f)
		}
		m.Segments, m.Size, m.Hidden = append(m.Segments, more.Segments...), m.Size+more.Size, m.Hidden && more.Hidden
	}
}
