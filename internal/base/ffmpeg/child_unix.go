//go:build unix

package ffmpeg

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"syscall"
)

// niceIncrement gives a child a third of the CPU share of one of the node's threads when
// they compete, so that forwarding comes first.
const niceIncrement = 5

// maxNice is the lowest priority.
const maxNice = 19

// hideInheritedFiles keeps from children the descriptors that the node was started with,
// such as that of a key file named /dev/fd/3. Go does so only for those that it opens.
var hideInheritedFiles = sync.OnceFunc(func() {
	entries, _ := os.ReadDir("/dev/fd") // without it, no such file can be named either
	for _, e := range entries {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
})

// configure puts the child in a process group of its own. A terminal's Ctrl-C then leaves
// it running while the node drains, and a kill reaches the children of a wrapper script.
//
// Without a parent-death signal, a running child exits because its pipes close with the
// node, and a stopped one because an orphaned process group gets SIGHUP (POSIX, _exit).
func configure(cmd *exec.Cmd, _ Command) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	setDeathSignal(cmd.SysProcAttr)
	cmd.Cancel = func() error {
		if syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) != nil {
			return os.ErrProcessDone
		}
		return nil
	}
}

// adopt lowers the priority of a started child. The caller calls release after its exit,
// which ends what a wrapper script has left running, and with it their hold on the pipes.
func adopt(pid int, c Command) (release func(), err error) {
	release = func() { _ = syscall.Kill(-pid, syscall.SIGKILL) }
	preferForOOMKill(pid)
	if c.Urgent {
		return release, nil
	}
	nice, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if err == nil {
		if runtime.GOOS == "linux" {
			nice = 20 - nice // see the notes in getpriority(2)
		}
		if c.Background {
			nice = maxNice
		}
		// On Linux each thread has its own priority, and only the group covers them all.
		err = syscall.Setpriority(syscall.PRIO_PGRP, pid, min(nice+niceIncrement, maxNice))
	}
	if err != nil && !errors.Is(err, syscall.ESRCH) {
		return release, fmt.Errorf("lower the priority (under systemd, install the drop-in ffmpeg-priority.conf): %w", err)
	}
	return release, nil
}
