package bench

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"testing/fstest"
)

// TestObserverSkipsChildThatExits covers a child that exits between two reads of its
// files, for which the kernel returns ESRCH instead of ENOENT.
func TestObserverSkipsChildThatExits(t *testing.T) {
	child := exec.CommandContext(t.Context(), "true")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	held, err := os.Open(fmt.Sprintf("/proc/%d/status", child.Process.Pid))
	if err := errors.Join(err, child.Wait()); err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	stale := fmt.Sprintf("/proc/self/fd/%d", held.Fd())
	if _, err := os.ReadFile(stale); !errors.Is(err, syscall.ESRCH) {
		t.Fatalf("reading the status of an exited process: got %v, want ESRCH", err)
	}

	proc := fstest.MapFS{}
	addProcess(proc, "10", "server", "1", "1", "1", "VmRSS:\t 2000 kB\n")
	addProcess(proc, "11", "child", "10", "1", "1", "")
	delete(proc, "11/status")
	dir := writeProc(t, proc)
	if err := os.Symlink(stale, filepath.Join(dir, "11/status")); err != nil {
		t.Fatal(err)
	}
	if u, err := (&observer{proc: dir, pid: 10, core: -1}).now(); err != nil || u.rss != 2000 {
		t.Errorf("got %+v, %v, want the usage of the server alone", u, err)
	}
	if _, err := (&observer{proc: dir, pid: 11, core: -1}).now(); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the server itself has exited: got %v, want ESRCH", err)
	}
}
