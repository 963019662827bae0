package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

const sampleInterval = 500 * time.Millisecond

// cpuMeter follows the CPU time of the test binaries that this process has started, with their
// nodes, browsers and other descendants. Without /proc it reports zero.
type cpuMeter struct {
	mu      sync.Mutex
	seconds map[string]float64 // by the package's folder, of the binary that ran there last; guarded by mu
	last    map[int]float64    // the latest sample of each binary, by process ID; guarded by mu
}

func newCPUMeter() *cpuMeter {
	return &cpuMeter{seconds: map[string]float64{}, last: map[int]float64{}}
}

// run samples until ctx ends. A binary ends with its last test, before a sample for it could be taken.
func (m *cpuMeter) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(sampleInterval):
			m.sample()
		}
	}
}

func (m *cpuMeter) sample() {
	processes, _ := procfs.AllProcs()
	children := map[int][]procfs.ProcStat{}
	for _, p := range processes {
		if stat, err := p.Stat(); err == nil { // else the process has ended
			children[stat.PPID] = append(children[stat.PPID], stat)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, goCommand := range children[os.Getpid()] {
		for _, child := range children[goCommand.PID] {
			program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", child.PID))
			dir, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", child.PID))
			if err != nil || !strings.HasSuffix(program, ".test") {
				continue
			}
			// The sum falls when a process is orphaned, as those of a browser are at its end.
			sum := treeSeconds(child, children)
			m.seconds[dir] += max(0, sum-m.last[child.PID])
			m.last[child.PID] = sum
		}
	}
}

// treeSeconds returns the CPU time of a process and its descendants, whether they run or have ended.
func treeSeconds(p procfs.ProcStat, children map[int][]procfs.ProcStat) float64 {
	const ticksPerSecond = 100
	seconds := p.CPUTime() + float64(p.CUTime+p.CSTime)/ticksPerSecond
	for _, child := range children[p.PID] {
		seconds += treeSeconds(child, children)
	}
	return seconds
}

// used returns the CPU seconds of the binary that runs in dir.
func (m *cpuMeter) used(dir string) float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.seconds[filepath.Clean(dir)]
}

// forget resets dir, whose binary has ended.
func (m *cpuMeter) forget(dir string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.seconds, filepath.Clean(dir))
}
