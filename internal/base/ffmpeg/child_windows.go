package ffmpeg

import (
	"fmt"
	"os/exec"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

const measuresCPU = true

// hideInheritedFiles does nothing, because a child gets only the handles listed for it.
func hideInheritedFiles() {}

// configure lowers the child's priority, and keeps the console's Ctrl-C from it so that
// it runs while the node drains.
func configure(cmd *exec.Cmd, c Command) {
	class := uint32(windows.BELOW_NORMAL_PRIORITY_CLASS)
	if c.Background {
		class = windows.IDLE_PRIORITY_CLASS
	} else if c.Urgent {
		class = windows.NORMAL_PRIORITY_CLASS
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: class | windows.CREATE_NEW_PROCESS_GROUP}
}

// adopt puts a started child in a job object, which kills it when the node's handle is
// closed, however the node ends. The caller calls release after the child's exit.
func adopt(pid int, _ Command) (release func(), err error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return func() {}, fmt.Errorf("create a job object: %w", err)
	}
	release = func() { _ = windows.CloseHandle(job) }
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	if _, err := windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits))); err != nil {
		return release, fmt.Errorf("configure the job object: %w", err)
	}
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false, uint32(pid))
	if err != nil {
		return release, fmt.Errorf("open the process: %w", err)
	}
	defer func() { _ = windows.CloseHandle(process) }()
	if err := windows.AssignProcessToJobObject(job, process); err != nil {
		return release, fmt.Errorf("assign the job object: %w", err)
	}
	return release, nil
}

// processCPU returns the CPU time of a running process, or 0 on error.
func processCPU(pid int) time.Duration {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(pid))
	if err != nil {
		return 0
	}
	defer func() { _ = windows.CloseHandle(process) }()
	var created, exited, kernel, user windows.Filetime
	if windows.GetProcessTimes(process, &created, &exited, &kernel, &user) != nil {
		return 0
	}
	ticks := func(f windows.Filetime) int64 { return int64(f.HighDateTime)<<32 | int64(f.LowDateTime) }
	return time.Duration(ticks(kernel)+ticks(user)) * 100
}

// processMemory returns the working set of a running process in bytes, or 0 on error.
func processMemory(pid int) int64 {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(pid))
	if err != nil {
		return 0
	}
	defer func() { _ = windows.CloseHandle(process) }()
	var counters struct { // VM_COUNTERS
		_          [4]uintptr
		workingSet uintptr
		_          [6]uintptr
	}
	if windows.NtQueryInformationProcess(process, windows.ProcessVmCounters, unsafe.Pointer(&counters), uint32(unsafe.Sizeof(counters)), nil) != nil {
		return 0
	}
	return int64(counters.workingSet)
}

// machineMemory returns 0, so that only each child is limited.
func machineMemory() uint64 { return 0 }
