package cluster

import (
	"sync/atomic"
	"time"
)

// Stats holds the counters of a Node.
type Stats struct {
	Applied     uint64 // index of the last entry applied
	Leader      bool   // this node is the raft leader
	Failed      bool   // the disk hangs or refused the last write
	Writes      uint64 // committed writes, including refused commands
	WriteErrors uint64 // writes that got no result
	WriteTime   time.Duration
	// WriteBuckets holds the cumulative number of writes that took at most each of
	// WriteBounds.
	WriteBuckets [len(writeBounds)]uint64
}

// writeBounds are the upper bounds of the write latency histogram.
var writeBounds = [...]time.Duration{
	250 * time.Microsecond, time.Millisecond, 5 * time.Millisecond, 25 * time.Millisecond,
	100 * time.Millisecond, 500 * time.Millisecond, 2500 * time.Millisecond,
}

// WriteBounds returns the upper bounds of Stats.WriteBuckets.
func WriteBounds() [len(writeBounds)]time.Duration { return writeBounds }

type writeStats struct {
	committed, errors atomic.Uint64
	totalTime         atomic.Int64
	buckets           [len(writeBounds)]atomic.Uint64 // not cumulative
}

func (s *writeStats) observe(took time.Duration, err error) {
	if err != nil {
		s.errors.Add(1)
		return
	}
	s.committed.Add(1)
	s.totalTime.Add(int64(took))
	for i, bound := range writeBounds {
		if took <= bound {
			s.buckets[i].Add(1)
			return
		}
	}
}
