package packager

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// maxHandoverSize covers a window, its last segments beyond the limit, and their names.
	maxHandoverSize = 2 * maxWindowBytes
	// maxHandoverPause is the most time that a resumed stream makes up for. It bounds the
	// effect of a difference between two nodes' clocks.
	maxHandoverPause = 5 * time.Second
	// maxPosition keeps the timeline within the range of cmaf.VideoTicks.
	maxPosition = 20 * 365 * 24 * time.Hour
)

var errHandover = errors.New("the HLS handover is inconsistent")

// Handover is the state with which another node continues a generation. It contains the key
// of the object names, so it must not leave the cluster.
type Handover struct{ state handoverState }

// handoverState is the encoded form of a Handover. All its segments are closed.
type handoverState struct {
	Generation      string
	Key             []byte
	Target          time.Duration
	HoldBack        time.Duration
	Position        time.Duration // the end of the last segment
	Date            time.Time     // of Position
	LastLive        time.Duration // when the room last had a program
	Sequence        int
	Discontinuities int
	Renditions      []*rendition
}

// Size returns the bytes of media in h.
func (h *Handover) Size() (size int64) {
	for _, r := range h.state.Renditions {
		for _, s := range r.Segments {
			size += int64(len(s.Data))
		}
	}
	return size
}

// Encode writes h for DecodeHandover.
func (h *Handover) Encode(w io.Writer) error { return gob.NewEncoder(w).Encode(h.state) }

// DecodeHandover reads what Encode wrote.
func DecodeHandover(r io.Reader) (*Handover, error) {
	var h Handover
	if err := gob.NewDecoder(io.LimitReader(r, maxHandoverSize)).Decode(&h.state); err != nil {
		return nil, fmt.Errorf("reading an HLS handover: %w", err)
	}
	s := &h.state
	if s.Generation == "" || s.Target < minTarget || s.Target > maxTarget || s.Position <= 0 || s.Position > maxPosition ||
		len(s.Renditions) == 0 || len(s.Renditions) > maxVideoRenditions+1 {
		return nil, errHandover
	}
	for i, r := range s.Renditions {
		sameName := func(o *rendition) bool { return o.Name == r.Name }
		if slices.ContainsFunc(s.Renditions[:i], sameName) || r.Audio && r.Codec != frames.AAC && r.Codec != frames.Opus {
			return nil, errHandover
		}
		if r.audioFormat().Config() == nil {
			return nil, errHandover
		}
		for _, segment := range r.Segments {
			outside := func(p part) bool { return p.From < 0 || p.From > p.To || p.To > len(segment.Data) }
			if !segment.Closed || segment.Sequence >= s.Sequence || slices.ContainsFunc(segment.Parts, outside) {
				return nil, errHandover
			}
		}
	}
	return &h, nil
}

// handover returns the state of a window whose segments end at position, or nil if players
// have nothing to continue.
func (w *window) handover(position, lastLive time.Duration) *Handover {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if w.ended || w.multivariant == nil {
		return nil
	}
	return &Handover{handoverState{
		Generation: w.generation, Key: w.key, Target: w.target, HoldBack: w.holdBack, Position: position, Date: w.epoch.Add(position),
		Sequence: w.sequence, Discontinuities: w.discontinuities, Renditions: cloneRenditions(w.renditions), LastLive: lastLive,
	}}
}

// window returns a window that continues h after a discontinuity.
func (h *Handover) window(now time.Time) *window {
	s := &h.state
	pause := min(max(now.Sub(s.Date), 0), maxHandoverPause)
	w := newWindow(now.Add(-s.Position - pause))
	w.generation, w.key, w.target, w.sequence, w.discontinuities = s.Generation, s.Key, s.Target, s.Sequence, s.Discontinuities
	w.holdBack = min(max(s.HoldBack, minHoldBack), maxHoldBack)
	w.update(func() {
		w.renditions = cloneRenditions(s.Renditions)
		for _, r := range w.renditions {
			for _, segment := range r.Segments {
				w.index(segment)
				w.bytes += len(segment.Data)
			}
		}
		w.discontinuity()
	})
	return w
}

// cloneRenditions copies renditions, but shares their segments.
func cloneRenditions(renditions []*rendition) (clones []*rendition) {
	for _, r := range renditions {
		clone := *r
		clone.Segments = slices.Clone(r.Segments)
		clones = append(clones, &clone)
	}
	return clones
}
