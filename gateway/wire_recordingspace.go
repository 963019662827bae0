package gateway

import (
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/recording"
)

// recordingSpace tells the outboxes how much of their disk is left for running recordings.
type recordingSpace struct {
	// archive is nil if it has another disk. The webhook outbox runs before it is set.
	archive atomic.Pointer[recording.Archive]
}

func openRecordingSpace(g *Gateway) (feature, error) {
	if diskspace.IsSameDisk(g.cfg.Data, g.cfg.archive().Dir) {
		g.recordingSpace.archive.Store(g.record.Archive)
	}
	return feature{}, nil
}

// left is a diskspace.Shared.
func (s *recordingSpace) left() (bytes int64, shared bool) {
	if a := s.archive.Load(); a != nil && len(a.Running("")) > 0 {
		return a.Space()
	}
	return 0, false
}
