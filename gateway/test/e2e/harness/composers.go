//go:build e2e && linux

package harness

import (
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
)

// ProcessesUsing returns the nice values, by process ID, of the processes whose arguments name files in dir.
func ProcessesUsing(dir string) map[int]int {
	nice := make(map[int]int)
	all, _ := procfs.AllProcs()
	for _, process := range all {
		if args, _ := process.CmdLine(); strings.Contains(strings.Join(args, " "), "file:"+dir) {
			if stat, err := process.Stat(); err == nil {
				nice[process.PID] = stat.Nice
			}
		}
	}
	return nice
}

// RaiseComposers gives the normal priority to those of the test's ffmpeg processes that have the
// lowest, because any other work on the machine would starve them. It returns their number so far.
func RaiseComposers(t *testing.T) *atomic.Int64 {
	t.Helper()
	dir, raised := filepath.Dir(t.TempDir()), new(atomic.Int64)
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	watching.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			for pid, nice := range ProcessesUsing(dir) {
				if nice == 19 {
					raised.Add(1)
					_ = syscall.Setpriority(syscall.PRIO_PGRP, pid, 0) // without the privilege, the test only takes longer
				}
			}
		}
	})
	return raised
}
