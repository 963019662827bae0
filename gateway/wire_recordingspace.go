package gateway

import (
	"sync/atomic"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/recording"
)

// recordingSpace connects the recordings with the outboxes and DVR, which may share their disk.
type recordingSpace struct {
	// archive is nil until it opens. The webhook outbox runs before that.
	archive    atomic.Pointer[recording.Archive]
	sharesData func() bool // is set before archive; a mount can change the answer
	// dvr is nil until it opens, which is after the archive.
	dvr atomic.Pointer[dvr.Service]
}

func openRecordingSpace(g *Gateway) (feature, error) {
	g.recordingSpace.sharesData = sharesDisk(g.cfg.Data, g.cfg.archive().Dir)
	g.recordingSpace.archive.Store(g.record.Archive)
	return feature{}, nil
}

func sharesDisk(a, b string) func() bool {
	return func() bool { return diskspace.IsSameDisk(a, b) }
}

// left is a diskspace.Shared.
func (s *recordingSpace) left() (bytes int64, shared bool) {
	if a := s.archive.Load(); a != nil && len(a.Running("")) > 0 && s.sharesData() {
		return a.Space()
	}
	return 0, false
}

// reserve is a recording.Config.Reserve.
func (s *recordingSpace) reserve() int64 {
	if video := s.dvr.Load(); video != nil {
		return video.Reserve()
	}
	return 0
}

// describeRecordings returns what DVR needs to know about an archive.
func describeRecordings(archive *recording.Archive, shareDisk func() bool) *dvr.Recordings {
	return &dvr.Recordings{
		ShareDisk: shareDisk,
		Left: func() (int64, bool) {
			if len(archive.Running("")) == 0 && archive.Pending() == 0 {
				return 0, false
			}
			return archive.Space()
		},
		Bytes: func() (total int64) {
			for state, bytes := range archive.Stats().Bytes {
				if state != recording.Stored {
					total += bytes
				}
			}
			return total
		},
	}
}
