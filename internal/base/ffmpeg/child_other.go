//go:build unix && !linux && !darwin

package ffmpeg

import (
	"syscall"
	"time"
)

// measuresCPU is false because a child's CPU time is known only at its exit, and would
// then look like a burst of load.
const measuresCPU = false

func setDeathSignal(*syscall.SysProcAttr) {}

func processCPU(int) time.Duration { return 0 }

func processMemory(int) int64 { return 0 }

func machineMemory() uint64 { return 0 }

func preferForOOMKill(int) {}
