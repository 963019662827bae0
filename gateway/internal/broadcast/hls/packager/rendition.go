package packager

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/internal/base/aac"
)

// The fields of these types are exported for the encoding of a Handover.

// rendition is the content of one media playlist.
type rendition struct {
	Name  string
	Codec string // a name of package frames
	Audio bool
	// Original is the format of AAC that began as an encoder's. It is zero for other audio.
	Original aac.Format

	// What a video rendition was made for, by which it is matched to tracks.
	RID     string
	Derived bool
	Area    int  // in pixels; 0 until it is known
	Top     bool // it shows the best layer of its codec instead

	// What the multivariant playlist says, as of the publisher's last frame.
	Codecs        string
	Width, Height int
	Bitrate       int  // as the track reports it, in bit/s
	Hidden        bool // it only duplicates another, for players that know it already

	Segments []*segment // oldest first; only the last may be open
	Parts    int        // how many it has had
}

// segment is a media segment. It is immutable once it is closed.
type segment struct {
	Name          string
	Sequence      int
	Discontinuity int // its discontinuity sequence number
	Date          time.Time
	Duration      time.Duration
	InitName      string
	Init          []byte
	Parts         []part
	Data          []byte // the parts, concatenated; nil until it is closed
	Closed        bool
	Frames        int  // number of samples
	Filled        bool // some parts are not the publisher's
	Leading       bool // it is a gap before the rendition's first media

	// open has the data of each part until the segment is closed. One slice that grew with the
	// parts would leave ever larger holes in the heap.
	open [][]byte
}

// size returns the bytes of the segment's media.
func (s *segment) size() int {
	if n := len(s.Parts); n > 0 && !s.Closed {
		return s.Parts[n-1].To
	}
	return len(s.Data)
}

// asGap returns a closed copy of s without media and parts.
func (s *segment) asGap() *segment {
	gap := *s
	gap.Parts, gap.Data, gap.Frames, gap.Closed, gap.Filled = nil, nil, 0, true, true
	gap.open = nil
	return &gap
}

// part is a partial segment. One without data is a gap.
type part struct {
	Name        string
	Duration    time.Duration
	From, To    int // range in the segment's Data
	Independent bool
}

// fragment is the content of one part.
type fragment struct {
	format   *cmaf.Format // a rendition has a discontinuity wherever the pointer changes
	start    int64        // decoding time in the track's ticks
	duration time.Duration
	samples  []cmaf.Sample // none for a gap
	filler   bool          // the samples are not the publisher's
}

// openSize returns the bytes of the open segment, or 0 if there is none.
func (r *rendition) openSize() int {
	if s := r.last(); s != nil && !s.Closed {
		return s.size()
	}
	return 0
}

// overhead returns the bytes of the segments besides their media. A publisher can give each frame a
// segment and an initialization section of its own.
func (r *rendition) overhead() (size int) {
	const objectMemory = 384 // of a segment or part, with its name and its line in the playlist
	for i, s := range r.Segments {
		size += (1 + len(s.Parts)) * objectMemory
		if i == 0 || s.Discontinuity != r.Segments[i-1].Discontinuity {
			size += cap(s.Init)
		}
	}
	return size
}

// last returns the newest segment, or nil if there is none.
func (r *rendition) last() *segment {
	if len(r.Segments) == 0 {
		return nil
	}
	return r.Segments[len(r.Segments)-1]
}

// since returns the index of the newest segment from which the closed segments last at least
// d, or 0 if all of them are shorter.
func (r *rendition) since(d time.Duration) int {
	i := len(r.Segments)
	for ; i > 0 && d > 0; i-- {
		if s := r.Segments[i-1]; s.Closed {
			d -= s.Duration
		}
	}
	return i
}

// firstListed returns the index of the first segment of the playlist.
func (r *rendition) firstListed(target time.Duration) int {
	closed := len(r.Segments)
	if !r.last().Closed {
		closed--
	}
	return max(0, min(r.since(max(listedTime, 3*target)), closed-minListed))
}

// keptFor returns how much media stays available. A segment that leaves the playlist must stay for its own
// duration and that of the playlist (RFC 8216bis section 6.2.2). Long segments reach the limit first.
func (r *rendition) keptFor(target time.Duration) time.Duration {
	var listed time.Duration
	for _, s := range r.Segments[r.firstListed(target):] {
		if s.Closed {
			listed += s.Duration
		}
	}
	return min(2*max(listed, listedTime)+target, max(maxKept, 7*target))
}

// playable reports whether a player can start: it needs a whole segment, and media to hold
// back. The gaps that begin a playlist do not count.
func (r *rendition) playable(holdBack time.Duration) bool {
	var total time.Duration
	whole := false
	for _, s := range r.Segments {
		if len(s.Parts) > 0 {
			total, whole = total+s.Duration, whole || s.Closed
		}
	}
	return total >= holdBack+minPart && whole
}

// has reports whether the playlist has reached a segment or, unless index is negative, one of
// its parts (RFC 8216bis section 6.2.5.2).
func (r *rendition) has(sequence, index int) bool {
	s := r.last()
	if s.Sequence != sequence {
		return s.Sequence > sequence
	}
	if index < 0 {
		return s.Closed
	}
	return index < len(s.Parts)
}

// tooFarAhead reports whether a blocking reload must be refused.
func (r *rendition) tooFarAhead(sequence, index int) bool {
	const advancePartLimit = int(3*time.Second/partTarget) + 1
	s := r.last()
	if sequence == s.Sequence {
		index -= len(s.Parts)
	}
	return sequence > s.Sequence+2 || sequence >= s.Sequence && index >= advancePartLimit
}

// rates returns the peak and average bit rates of the stored segments.
func (r *rendition) rates() (peak, average int) {
	var bytes int
	var total time.Duration
	for i, s := range r.Segments {
		if s.size() == 0 {
			continue
		}
		bytes, total = bytes+s.size(), total+s.Duration
		// The peak counts runs of segments that are not too short (RFC 8216bis section 4.1).
		size, length := 0, time.Duration(0)
		for _, next := range r.Segments[i:] {
			size, length = size+next.size(), length+next.Duration
			if length >= minSegment {
				peak = max(peak, int(float64(8*size)/length.Seconds()))
				break
			}
		}
	}
	if total > 0 {
		average = int(float64(8*bytes) / total.Seconds())
	}
	return max(peak, average), average
}

// frameRate returns the recent frame rate, at least 1. It is that of the filler only if every
// segment has some.
func (r *rendition) frameRate() float64 {
	for _, withFiller := range []bool{false, true} {
		var frames int
		var shown time.Duration
		for _, s := range r.Segments[r.since(listedTime):] {
			if s.Frames > 0 && (withFiller || !s.Filled) {
				frames, shown = frames+s.Frames, shown+s.Duration
			}
		}
		if shown > 0 {
			return max(1, math.Round(float64(frames)/shown.Seconds()))
		}
	}
	return 1
}
