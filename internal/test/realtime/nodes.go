package realtime

import (
	"math"
	"os"
	"time"

	"github.com/prometheus/procfs"
)

// nodeUsage is the CPU time that a test's nodes have used until some moment.
type nodeUsage struct {
	at      time.Time
	seconds map[int]float64 // by process ID
	started map[int]time.Time
}

// measureNodes finds the processes named sluice that descend from this one. If there are none, the
// nodes run in this process. Without /proc, the result is empty.
func measureNodes() nodeUsage {
	u := nodeUsage{time.Now(), map[int]float64{}, map[int]time.Time{}}
	processes, _ := procfs.AllProcs()
	stats := map[int]procfs.ProcStat{}
	for _, p := range processes {
		if stat, err := p.Stat(); err == nil { // else the process has ended
			stats[p.PID] = stat
		}
	}
	add := func(stat procfs.ProcStat) {
		start, _ := stat.StartTime()
		u.seconds[stat.PID], u.started[stat.PID] = stat.CPUTime(), time.UnixMilli(int64(start*1000))
	}
	self := os.Getpid()
	for _, stat := range stats {
		ancestor := stat.PPID
		for ancestor != 0 && ancestor != self {
			ancestor = stats[ancestor].PPID
		}
		if stat.Comm == "sluice" && ancestor == self {
			add(stat)
		}
	}
	if stat, ok := stats[self]; ok && len(u.seconds) == 0 {
		add(stat)
	}
	return u
}

// busiestSince returns the cores that the busiest node has used on average since an earlier
// measurement, or since its start. An unknown load is infinite.
func (u nodeUsage) busiestSince(earlier nodeUsage) (cores float64) {
	if len(u.seconds) == 0 {
		return math.Inf(1)
	}
	for pid, seconds := range u.seconds {
		from, used := u.started[pid], seconds
		if before, ok := earlier.seconds[pid]; ok {
			from, used = earlier.at, seconds-before
		}
		cores = max(cores, used/u.at.Sub(from).Seconds())
	}
	return cores
}
