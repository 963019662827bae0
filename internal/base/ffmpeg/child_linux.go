package ffmpeg

import (
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const measuresCPU = true

func setDeathSignal(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }

// processCPU returns the CPU time of a running process, or 0 on error. It reads the clock
// of clock_getcpuclockid(3), because /proc counts only hundredths of a second.
func processCPU(pid int) time.Duration {
	const schedulerClock = 2
	var ts unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|schedulerClock), &ts) != nil {
		return 0
	}
	return time.Duration(ts.Nano())
}

// processMemory returns the resident bytes of a running process, or 0 on error. Libraries and
// other mapped files do not count, because children share them and the kernel can drop them.
func processMemory(pid int) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	var size, resident, shared int64
	if _, err := fmt.Sscan(string(text), &size, &resident, &shared); err != nil {
		return 0
	}
	return (resident - shared) * int64(os.Getpagesize())
}

// machineMemory returns the physical memory in bytes, or 0 on error.
func machineMemory() uint64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0
	}
	return uint64(info.Totalram) * uint64(info.Unit) //nolint:unconvert // it has 32 bits on some systems
}

// preferForOOMKill makes the kernel kill a child rather than the node if memory runs out anyway.
func preferForOOMKill(pid int) {
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte("1000"), 0o600) // it may have exited
}
