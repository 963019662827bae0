package bench

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/sluicemedia/sluice/internal/base/errno"
)

// clockTick is the unit of times in /proc: USER_HZ is 100 on every architecture
// that Go runs on.
const clockTick = 10 * time.Millisecond

// observer reads the usage of the server's process and core from /proc.
type observer struct {
	proc string // mount point
	pid  int    // 0: no process
	core int    // less than 0: no core
}

// usage holds cumulative resource usage.
type usage struct {
	cpu     time.Duration // user and system, of the process and its descendants
	rss     int64         // KiB
	peak    int64         // KiB, since the process started
	core    time.Duration // busy time of the core, from any process
	coreAll time.Duration // total time of the core
}

// now returns the current usage of the process and the core.
func (o *observer) now() (u usage, err error) {
	if o.pid <= 0 && o.core < 0 {
		return u, nil // the system need not have /proc
	}
	proc, err := procfs.NewFS(o.proc)
	if err != nil {
		return u, fmt.Errorf("bench: %w", err)
	}
	if o.pid > 0 {
		if err := u.addTree(proc, o.pid); err != nil {
			return u, fmt.Errorf("bench: the server's process: %w", err)
		}
	}
	if o.core >= 0 {
		if err := u.setCore(proc, o.core); err != nil {
			return u, fmt.Errorf("bench: the server's core: %w", err)
		}
	}
	return u, nil
}

// addTree adds the usage of a process and its descendants. It skips descendants that
// exit meanwhile.
func (u *usage) addTree(proc procfs.FS, pid int) error {
	root, err := proc.Proc(pid)
	if err != nil {
		return err
	}
	if err := u.add(root); err != nil {
		return err
	}
	all, err := proc.AllProcs()
	if err != nil {
		return err
	}
	children := map[int]procfs.Procs{}
	for _, p := range all {
		if stat, err := p.Stat(); err == nil { // otherwise exited, or not readable
			children[stat.PPID] = append(children[stat.PPID], p)
		}
	}
	for queue := children[pid]; len(queue) > 0; queue = append(queue[1:], children[queue[0].PID]...) {
		if err := u.add(queue[0]); err != nil && !hasExited(err) {
			return err
		}
	}
	return nil
}

// hasExited reports whether err means that a process has exited: its files are missing
// or empty, or it exited after one of them was opened.
func hasExited(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, procfs.ErrFileParse) || errno.Is(err, syscall.ESRCH)
}

// add adds the usage of one process. The memory of an exiting process counts as 0.
func (u *usage) add(p procfs.Proc) error {
	stat, err := p.Stat()
	if err != nil {
		return err
	}
	status, err := p.NewStatus()
	if err != nil {
		return err
	}
	u.cpu += time.Duration(stat.UTime+stat.STime) * clockTick
	u.rss += int64(status.VmRSS >> 10)
	u.peak += int64(status.VmHWM >> 10)
	return nil
}

// setCore sets the busy and total time of a core.
func (u *usage) setCore(proc procfs.FS, core int) error {
	stat, err := proc.Stat()
	if err != nil {
		return err
	}
	c, ok := stat.CPU[int64(core)]
	if !ok {
		return fmt.Errorf("there is no core %d", core)
	}
	u.core = roundToTicks(c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal) // user time includes guest time
	u.coreAll = u.core + roundToTicks(c.Idle+c.Iowait)
	return nil
}

// roundToTicks converts seconds to a whole number of clock ticks.
func roundToTicks(seconds float64) time.Duration {
	return time.Duration(math.Round(seconds/clockTick.Seconds())) * clockTick
}
