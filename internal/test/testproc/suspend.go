//go:build unix

// Package testproc controls other processes in tests.
package testproc

import (
	"syscall"
	"testing"

	"github.com/prometheus/procfs"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Suspend sends SIGSTOP to a process, and returns when it has stopped or exited. On Linux the
// signal alone is not enough: all threads run on until the main thread is next scheduled.
func Suspend(tb testing.TB, pid int) {
	tb.Helper()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		tb.Fatalf("stopping process %d: %v", pid, err)
	}
	testwait.Eventually(tb, "the process to stop", func() bool {
		process, err := procfs.NewProc(pid)
		if err != nil {
			return true // it has exited, or the system has no /proc
		}
		stat, err := process.Stat()
		return err != nil || stat.State == "T" || stat.State == "Z"
	})
}
