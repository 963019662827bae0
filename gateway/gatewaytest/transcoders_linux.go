package gatewaytest

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Transcoder is a child of a node that reads the node's Matroska stream.
type Transcoder struct {
	PID  int
	Args []string // including the program
}

// Transcoders returns the node's running transcoders.
func (b *Binary) Transcoders() (list []Transcoder) {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		stat, _ := os.ReadFile(filepath.Join(dir, "stat")) // the process may have exited
		// The state and the parent follow the name, which may contain anything.
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if len(fields) < 2 || fields[1] != strconv.Itoa(b.cmd.Process.Pid) {
			continue
		}
		line, _ := os.ReadFile(filepath.Join(dir, "cmdline"))
		if args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00"); slices.Contains(args, "matroska") {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			list = append(list, Transcoder{pid, args})
		}
	}
	return list
}

// PID returns the ID of the node's process.
func (b *Binary) PID() int { return b.cmd.Process.Pid }

// CPU returns the CPU time that the process has used. It must still be running.
func (c Transcoder) CPU(t testing.TB) time.Duration {
	t.Helper()
	var took unix.Timespec
	if err := unix.ClockGettime(int32(^c.PID<<3|2), &took); err != nil { // as in Binary.CPU
		t.Fatalf("CPU time of process %d: %v", c.PID, err)
	}
	return time.Duration(took.Nano())
}
