package scavenger

import (
	"context"
	"log/slog"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func newTestScavenger() *scavenger {
	return &scavenger{read: readHeap, release: debug.FreeOSMemory, log: slog.New(slog.DiscardHandler)}
}

// Memory is released once after a burst, and only if the burst was large enough.
func TestReleaseFollowsBurst(t *testing.T) {
	t.Parallel()
	const mb = 1 << 20
	for name, c := range map[string]struct {
		live  uint64
		burst []uint64 // allocated before each of the first samples
		then  uint64   // and before each later one
		want  []int    // samples, counted from 1, that release memory
	}{
		"two in a row":       {16 * mb, []uint64{20 * mb, 20 * mb}, 0, []int{3}},
		"too little":         {16 * mb, []uint64{11 * mb}, 0, nil},
		"small for the heap": {400 * mb, []uint64{100 * mb}, 0, nil},
		"never quiet":        {16 * mb, nil, 2 * mb, nil},
		"beside media":       {16 * mb, []uint64{40 * mb}, 2 * mb, []int{2}},
		"repeated":           {16 * mb, []uint64{20 * mb, 0, 20 * mb, 0, 0, 0, 0, 0, 0, 0, 20 * mb}, 0, []int{2, 12}},
		"gradual": {
			16 * mb, nil, mb - 1,
			[]int{13, 26},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			heap, now, at := heapStats{live: c.live}, time.Now(), 0
			var got []int
			s := newTestScavenger()
			s.read = func() heapStats { return heap }
			s.release = func() { got = append(got, at) }
			s.afterRelease = heap
			for at = 1; at <= 30; at++ {
				grown := c.then
				if at <= len(c.burst) {
					grown = c.burst[at-1]
				}
				heap.allocated += grown
				now = now.Add(sampleInterval)
				s.sample(now)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got releases at %v, want %v", got, c.want)
			}
		})
	}
}

func TestRunSamplesPeriodically(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*sampleInterval+time.Second)
		defer cancel()
		samples := 0
		s := newTestScavenger()
		s.read = func() heapStats { samples++; return heapStats{} }
		s.run(ctx)
		if samples != 11 {
			t.Errorf("%d samples in ten times %v and at the start, want 11", samples, sampleInterval)
		}
	})
}

// The runtime has the metrics that readHeap needs, and a release lowers them.
func TestReleaseShrinksHeap(t *testing.T) { //nolint:paralleltest // it measures the heap of the process
	const size = 64 << 20
	before := readHeap()
	garbage := make([][]byte, 0, size>>16)
	for range size >> 16 {
		garbage = append(garbage, make([]byte, 1<<16))
	}
	full := readHeap()
	if grown := full.allocated - before.allocated; grown < size {
		t.Errorf("allocated %d, want %d and more", grown, size)
	}
	runtime.KeepAlive(garbage)
	s := newTestScavenger()
	s.allocated = full.allocated
	s.sample(time.Now())
	after := readHeap()
	if after.held > full.held-size/2 {
		t.Errorf("holds %d after the release, %d before", after.held, full.held)
	}
	if after.live == 0 {
		t.Error("the live heap is not known")
	}
}
