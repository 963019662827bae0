package dvr

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

// Clip is the stored video of a range as an MP4 file, whose media is read while it is written.
type Clip struct {
	From, To time.Time
	Size     int64 // bytes
	Grows    bool  // its last span is open, and its range ends in the future
	// Rest is where the video of the range continues if one file cannot hold it, as after a change of
	// codec. It is zero if the clip is whole.
	Rest time.Time

	movie      *frames.Movie
	generation string // those of its spans, concatenated
}

// Write writes the file.
func (c *Clip) Write(w io.Writer) error { return c.WriteRange(w, 0, c.Size) }

// WriteRange writes some bytes of the file, and reads only their media.
func (c *Clip) WriteRange(w io.Writer, offset, length int64) error {
	return mp4.WriteRange(w, c.movie, offset, length)
}

// ETag returns a strong validator of the file, which is the same on every node. It reads no media:
// the stored frames of a generation never change, so their times and positions identify them.
func (c *Clip) ETag() string {
	hash := sha256.New()
	b := fmt.Appendln(nil, c.generation, c.From.UnixMilli(), c.Size, c.movie.Tracks)
	for _, s := range c.movie.Samples {
		for _, n := range [...]int64{int64(s.Time), s.Offset, int64(s.Size)} {
			b = binary.AppendVarint(b, n)
		}
		hash.Write(b)
		b = b[:0]
	}
	return fmt.Sprintf(`"%x"`, hash.Sum(nil)[:16])
}

// dominantRotation returns the rotation of most of a movie's count video frames, in degrees. An MP4
// track has only one.
func dominantRotation(m *frames.Movie, count int) int {
	var counts [4]int // by quarter turns
	for _, c := range slices.Backward(m.Changes) {
		if c.Track == videoTrack {
			counts[c.To.Rotation/90&3] += count - c.From
			count = c.From
		}
	}
	counts[m.Tracks[videoTrack].Rotation/90&3] += count
	return 90 * slices.Index(counts[:], slices.Max(counts[:]))
}
