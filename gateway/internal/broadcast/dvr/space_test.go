package dvr

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFloorDuringARecording(t *testing.T) {
	t.Parallel()
	const recorded = 100
	s := newSpace(t.TempDir(), 0, 0, &Recordings{Left: func() (int64, bool) { return 0, true }, Bytes: func() int64 { return recorded }})
	for _, step := range []struct {
		name            string
		available, want int64
	}{
		{"at first", 900, 100},
		{"while the recording is copied", 800, 100},
		{"after other files have filled the disk", 100, 30},
	} {
		if got := s.yield(step.available/2, 0, step.available); got != step.want {
			t.Errorf("%s: got the limit %d, want %d", step.name, got, step.want)
		}
	}
}

func TestReserveEndsWhenTheRecordingsGetTheirOwnDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var isMounted atomic.Bool
		n := startNode(t, func(cfg *Config) {
			cfg.Recordings = &Recordings{
				ShareDisk: func() bool { return !isMounted.Load() },
				Left:      func() (int64, bool) { return 0, false },
				Bytes:     func() int64 { return 0 },
			}
		})
		n.createRoom("demo", day)
		time.Sleep(time.Minute)
		if got := n.Reserve(); got <= 0 {
			t.Errorf("got a reserve of %d bytes on a shared disk, want some", got)
		}
		isMounted.Store(true)
		if got := n.Reserve(); got != 0 {
			t.Errorf("got a reserve of %d bytes after the mount, want none", got)
		}
	})
}
