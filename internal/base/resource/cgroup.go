// Package resource reads the CPU and memory limits of this process from its control
// groups (cgroups(7), version 1 or 2), from /proc and from the Go runtime. It has no state.
package resource

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Cgroups locates the control groups of this process. Missing or unreadable files
// mean that there is no limit.
type Cgroups struct{ Proc, Mount string }

// System returns the standard locations.
func System() Cgroups { return Cgroups{Proc: "/proc", Mount: "/sys/fs/cgroup"} }

// CPU is the bandwidth limit of a control group.
type CPU struct {
	Quota              float64 // in cores; 0: no limit
	Periods, Throttled uint64  // enforcement periods so far, and those that used up the quota
}

// CPU returns the lowest quota of the process's group and its ancestors.
func (c Cgroups) CPU() (cpu CPU) {
	for _, dir := range c.directories("cpu") {
		fields := strings.Fields(read(dir, "cpu.max"))
		if len(fields) != 2 {
			fields = []string{read(dir, "cpu.cfs_quota_us"), read(dir, "cpu.cfs_period_us")}
		}
		quota, period := number(fields[0]), number(fields[1])
		if quota == 0 || period == 0 {
			continue
		}
		if cores := float64(quota) / float64(period); cpu.Quota == 0 || cores < cpu.Quota {
			stat := read(dir, "cpu.stat")
			cpu = CPU{Quota: cores, Periods: field(stat, "nr_periods"), Throttled: field(stat, "nr_throttled")}
		}
	}
	return cpu
}

// unlimited is a threshold below the huge value that cgroup version 1 reports for no
// limit.
const unlimited = 1 << 62

// Memory returns the lowest limit of the process's group and its ancestors, and
// that group's usage without the page cache, which the kernel can reclaim.
// memory.high counts as a limit because the kernel stalls a process above it.
func (c Cgroups) Memory() (m Memory, limited bool) {
	for _, dir := range c.directories("memory") {
		for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			limit := number(read(dir, name))
			if limit == 0 || limit >= unlimited || limited && limit >= m.Limit {
				continue
			}
			usage, prefix := "memory.current", ""
			if name == "memory.limit_in_bytes" {
				usage, prefix = "memory.usage_in_bytes", "total_"
			}
			stat := read(dir, "memory.stat")
			cache := field(stat, prefix+"active_file") + field(stat, prefix+"inactive_file") + field(stat, "slab_reclaimable")
			// Version 1 does not report the reclaimable part of kernel memory, which is most of it.
			cache += number(read(dir, "memory.kmem.usage_in_bytes"))
			m, limited = Memory{Used: minus(number(read(dir, usage)), cache), Limit: limit}, true
		}
	}
	return m, limited
}

// directories returns the directories of the process's group and its ancestors. In a container
// the group may be mounted as the root, while /proc names its path on the host.
func (c Cgroups) directories(controller string) (dirs []string) {
	for line := range strings.Lines(read(c.Proc, "self/cgroup")) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		root := c.Mount
		if f[1] != "" { // version 1
			if !slices.Contains(strings.Split(f[1], ","), controller) {
				continue
			}
			root = filepath.Join(root, controller)
		}
		for at := filepath.Clean("/" + f[2]); ; at = filepath.Dir(at) {
			dirs = append(dirs, filepath.Join(root, at))
			if at == filepath.Dir(at) {
				break
			}
		}
	}
	return dirs
}

// read returns the content of a file, or "" if it cannot be read.
func read(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name)) //nolint:gosec // a file of the kernel
	return string(text)
}

// number parses an unsigned integer. Anything else, such as "max" or "-1", is 0.
func number(text string) uint64 {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// field returns the value of a key in lines of "key value", or 0.
func field(text, key string) uint64 {
	for line := range strings.Lines(text) {
		if name, value, _ := strings.Cut(line, " "); name == key {
			return number(value)
		}
	}
	return 0
}

// minus subtracts without going below zero.
func minus(a, b uint64) uint64 { return a - min(a, b) }
