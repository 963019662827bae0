package frameio

import (
	"fmt"
	"io"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
)

// MatroskaWriter writes one audio or video track as a live Matroska stream, which ffmpeg
// reads without holding a frame back.
type MatroskaWriter struct {
	w     io.Writer
	track frames.Track
	buf   []byte // holds the header until the first frame
}

// NewMatroskaWriter returns a writer for a track. It does no I/O: the header is written
// with the first frame.
func NewMatroskaWriter(w io.Writer, t frames.Track) (*MatroskaWriter, error) {
	header, err := matroska.StreamHeader(t, 0)
	if err != nil {
		return nil, err
	}
	return &MatroskaWriter{w: w, track: t, buf: header}, nil
}

// SetFrameRate states the typical frame rate, which encoders use for rate control. It has
// no effect after the first Write, or for a rate that is not positive.
func (m *MatroskaWriter) SetFrameRate(fps float64) {
	if len(m.buf) > 0 && fps > 0 {
		m.buf, _ = matroska.StreamHeader(m.track, time.Duration(float64(time.Second)/fps)) // NewMatroskaWriter has checked the track
	}
}

// Write writes a frame with a single write. Frames are in decoding order, and ms is the
// presentation time in milliseconds, which must not be negative.
func (m *MatroskaWriter) Write(ms int64, key bool, data []byte) error {
	if ms < 0 {
		return fmt.Errorf("write Matroska: negative time %d ms", ms)
	}
	if err := checkSize(int64(len(data))); err != nil {
		return fmt.Errorf("write Matroska: %w", err)
	}
	b := matroska.AppendStreamFrame(m.buf, uint64(ms), key, data)
	m.buf = Reuse(b)
	if _, err := m.w.Write(b); err != nil {
		return fmt.Errorf("write Matroska: %w", err)
	}
	return nil
}
