package dvr

import (
	"math"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const (
	minChunkBytes, maxChunkBytes = 1 << 20, 1 << 30
	// unknownDiskLimit is the default limit on a system whose free space is unknown, in bytes.
	unknownDiskLimit = 10 << 30
	// maxHeadroom is the most that is evicted ahead of a recording's need, in bytes.
	maxHeadroom = 1 << 30
	// floorShare is the divisor of the shared space that recordings cannot take.
	floorShare = 10
	// reserveShare is the divisor of the floor that a new recording must find free. It takes up to half of
	// that, and the writers need a seventh of the floor.
	reserveShare = 3
)

// Recordings describes the recordings on the disk of Config.Dir.
type Recordings struct {
	Left  diskspace.Shared
	Bytes func() int64 // of all of them, running or not
}

// space limits the bytes of this node's chunks. It is safe for concurrent use.
type space struct {
	dir        string
	size       int64 // the configured limit; 0 for the default
	minFree    int64
	recordings *Recordings // nil if they have another disk

	used     atomic.Int64  // as retention last counted, plus what was written since
	limit    atomic.Int64  // as of the last call of measure
	floor    atomic.Int64  // likewise
	exceeded chan struct{} // wakes retention
}

func newSpace(dir string, size, minFree int64, recordings *Recordings) *space {
	s := &space{dir: dir, size: size, minFree: minFree, recordings: recordings, exceeded: make(chan struct{}, 1)}
	s.limit.Store(math.MaxInt64) // until the chunks have been counted
	return s
}

// measure sets the bytes in use, and returns the limit. That counts them as free, so it falls
// only when something else uses the disk.
func (s *space) measure(used int64) (limit int64) {
	free, known := diskspace.Free(s.dir)
	available := max(0, used+free-s.minFree)
	switch {
	case !known && s.size == 0:
		limit = unknownDiskLimit
	case !known:
		limit = s.size
	case available == 0: // deleting everything would not restore minFree, and nothing is added
		limit = used
	case s.size == 0:
		limit = available / 2
	default:
		limit = min(s.size, available-available/8) // writers continue until retention has caught up
	}
	if known && available > 0 && s.recordings != nil {
		limit = s.yield(limit, used, available)
	}
	s.used.Store(used)
	s.limit.Store(limit)
	return limit
}

// yield returns a limit that leaves running recordings the space to grow and to be finished. It does not
// fall below a floor, so that neither a forgotten recording nor many short ones displace all video.
func (s *space) yield(limit, used, available int64) int64 {
	floor := (available + s.recordings.Bytes()) / floorShare
	if s.size > 0 {
		floor = min(floor, s.size)
	}
	s.floor.Store(floor)
	if left, shared := s.recordings.Left(); shared {
		limit = min(limit, used+left-min(available/8, maxHeadroom))
	}
	return max(limit, min(floor, available-available/8))
}

// reserve returns the free bytes without which the chunks would fall below the floor.
func (s *space) reserve() int64 {
	used := s.used.Load()
	protected := min(used, s.floor.Load())
	return max(0, protected/reserveShare-(used-protected))
}

// isNeededByRecording reports whether a recording may run out of space before the next regular sweep.
func (s *space) isNeededByRecording() bool {
	if s.recordings == nil || s.used.Load() <= s.floor.Load() {
		return false
	}
	left, shared := s.recordings.Left()
	return shared && left < maxHeadroom
}

// maxChunk returns the size at which a chunk is closed. Only closed chunks can be deleted.
func (s *space) maxChunk() int64 { return min(max(s.limit.Load()/16, minChunkBytes), maxChunkBytes) }

// take counts the bytes of a piece, and reports whether it may be written.
func (s *space) take(size int64) bool {
	free, known := diskspace.Free(s.dir)
	used, limit := s.used.Load(), s.limit.Load()
	isLow := known && free-size < s.minFree
	fits := !isLow && used-limit <= limit/4
	if fits {
		used = s.used.Add(size)
	}
	if isLow || used > limit {
		signal(s.exceeded)
	}
	return fits
}
