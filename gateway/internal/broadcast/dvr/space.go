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
	// maxReserve is the most that recordings leave free for chunks, in bytes. With less, they could take the
	// space of each evicted chunk.
	maxReserve = maxHeadroom + maxChunkBytes
	// holdShare is the divisor of the most that a start evicts for a limit that has fallen.
	holdShare = 10
)

// Recordings describes the recordings of the node.
type Recordings struct {
	ShareDisk func() bool // with Config.Dir; a mount can change that
	Left      diskspace.Shared
	Bytes     func() int64 // of all of them, running or not
}

// space limits the bytes of this node's chunks. It is safe for concurrent use.
type space struct {
	dir        string
	size       int64 // the configured limit; 0 for the default
	minFree    int64
	recordings *Recordings // may be nil

	used       atomic.Int64  // as retention last counted, plus what was written since
	limit      atomic.Int64  // as of the last call of measure
	floor      atomic.Int64  // likewise
	held       atomic.Int64  // see hold; 0 if the limit applies
	refused    atomic.Int64  // the last piece that was larger than the free space
	isExceeded atomic.Bool   // since the last call of sweepIfExceeded
	exceeded   chan struct{} // wakes retention
}

func newSpace(dir string, size, minFree int64, recordings *Recordings) *space {
	s := &space{dir: dir, size: size, minFree: minFree, recordings: recordings, exceeded: make(chan struct{}, 1)}
	s.limit.Store(math.MaxInt64) // until the chunks have been counted
	return s
}

// measure sets the bytes in use, and returns the limit. That counts them as free, so it falls
// only when something else uses the disk.
func (s *space) measure(used int64) (limit int64) {
	limit, available, known := s.configured(used)
	switch held := s.held.Load(); {
	case known && available == 0:
	case used <= limit:
		s.held.Store(0)
	case known:
		limit = max(limit, min(held, available-min(available/8, maxHeadroom)))
	default:
		limit = max(limit, held)
	}
	if known && available > 0 && s.isShared() {
		limit = s.yield(limit, used, available)
	}
	if piece := s.refused.Load(); known && piece > 0 && piece <= available/2 {
		limit = min(limit, available-piece) // or old video would keep all new video out
	}
	s.used.Store(used)
	s.limit.Store(limit)
	return limit
}

// configured returns the limit by the settings, and the bytes that the disk has for chunks if that is known.
func (s *space) configured(used int64) (limit, available int64, known bool) {
	free, known := diskspace.Free(s.dir)
	available = max(0, used+free-s.minFree)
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
	return limit, available, known
}

// hold raises the limit to the bytes that the node has found on its disk, if it would otherwise evict more than a
// tolerance in chunks of a size. The settings or the disk may not be those with which they were stored. The hold
// ends when they fit, and a full disk still lowers it. It returns the limit by the settings.
func (s *space) hold(used, tolerance, chunk int64) (limit int64, isHeld bool) {
	limit, _, _ = s.configured(used)
	isHeld = used > limit && (used-limit+chunk-1)/chunk*chunk > tolerance
	if isHeld { // with room for a chunk, so that an eviction never leaves less than was found
		s.held.Store(max(used+chunk, s.held.Load()))
	}
	return limit, isHeld
}

// warnings describes a hold.
func (s *space) warnings() []string {
	if s.held.Load() > 0 {
		return []string{"This node has more DVR video than its limit, which is --dvr-size or else half of its disk. It keeps that much, and new video replaces the oldest. " +
			"Its operator should raise --dvr-size, or erase video until it fits."}
	}
	return nil
}

// yield returns a limit that leaves running recordings the space to grow and to be finished. It does not
// fall below a floor, so that neither a forgotten recording nor many short ones displace all video.
func (s *space) yield(limit, used, available int64) int64 {
	recorded := s.recordings.Bytes()
	floor := (available + recorded) / floorShare
	if s.size > 0 {
		floor = min(floor, s.size)
	}
	headroom := min(available/8, maxHeadroom)
	if left, shared := s.recordings.Left(); shared {
		// The copy of a recording that is being finished must not lower the floor.
		floor = max(floor, min(s.floor.Load(), (available+2*recorded)/floorShare))
		limit = min(limit, used+left-headroom)
	}
	s.floor.Store(floor)
	return max(limit, min(floor, available-headroom))
}

// reserve returns the free bytes that the chunks need to reach the floor, and for the headroom there.
func (s *space) reserve() int64 {
	floor := s.floor.Load()
	return min(max(0, floor+min(floor/7, maxHeadroom)-s.used.Load()), maxReserve)
}

// isNeededByRecording reports whether a recording may run out of space before the next regular sweep,
// which evicts and updates the reserve.
func (s *space) isNeededByRecording() bool {
	if s.recordings == nil {
		return false
	}
	left, isRunning := s.recordings.Left()
	return isRunning && left < maxHeadroom && s.isShared()
}

// isShared reports whether the recordings are on the same disk.
func (s *space) isShared() bool { return s.recordings != nil && s.recordings.ShareDisk() }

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
	if isLow {
		s.refused.Store(size)
	}
	if isLow || used > limit {
		s.isExceeded.Store(true)
	}
	return fits
}

// sweepIfExceeded wakes retention if take has passed a limit. Call it once retention can count that piece.
func (s *space) sweepIfExceeded() {
	if s.isExceeded.Swap(false) {
		signal(s.exceeded)
	}
}
