package ffmpeg

import (
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const measuresCPU = true

func setDeathSignal(*syscall.SysProcAttr) {}

func preferForOOMKill(int) {}

func machineMemory() uint64 {
	n, _ := unix.SysctlUint64("hw.memsize") // 0 on error
	return n
}

type taskInfo struct {
	virtual, resident uint64
	user, system      uint64 // in ticks of the time base
	_                 [64]byte
}

// readTaskInfo describes a running process, or returns zeros. It makes the system call behind
// proc_pidinfo, which would need cgo.
func readTaskInfo(pid int) (info taskInfo) {
	const callPIDInfo, flavorTaskInfo = 2, 4 // sys/proc_info.h
	if _, _, errno := syscall.Syscall6(syscall.SYS_PROC_INFO, callPIDInfo, uintptr(pid), flavorTaskInfo, 0,
		uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info)); errno != 0 {
		return taskInfo{}
	}
	return info
}

// processMemory returns the resident bytes of a running process, or 0 on error.
func processMemory(pid int) int64 { return int64(readTaskInfo(pid).resident) }

// processCPU returns the CPU time of a running process, or 0 on error.
func processCPU(pid int) time.Duration {
	info := readTaskInfo(pid)
	hertz, err := unix.SysctlUint64("hw.tbfrequency")
	if err != nil || hertz == 0 {
		return 0
	}
	return time.Duration(float64(info.user+info.system) / float64(hertz) * float64(time.Second))
}
