package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	startTimeout = 15 * time.Second // for a server to print its address
	stopTimeout  = 10 * time.Second // from SIGTERM until a process is killed
	maxOutput    = 64 << 10         // bytes of process output to keep
	tailLines    = 12               // lines of output in error messages
)

// A side is one of the two servers of a comparison.
type side string

const (
	sluice     side = "sluice" // this source tree
	naive      side = "naive"
	base       side = "base"        // Sluice at an earlier commit
	baseAgain  side = "base again"  // further runs of the base, which show the noise
	fewerRooms side = "fewer rooms" // this source tree, with a tenth of the rooms
)

// pinned returns a command that runs on one core. taskset execs the program, so the
// process ID is the program's. When ctx is done the process receives SIGTERM, and
// SIGKILL after stopTimeout.
func pinned(ctx context.Context, core int, command []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "taskset", append([]string{"-c", strconv.Itoa(core)}, command...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	return cmd
}

// A server is a process that is being measured.
type server struct {
	whip, whep string
	pid        int

	stop   context.CancelFunc
	ended  <-chan error // receives the result of Wait once
	output *tail
}

// start starts a side's program on core with dir as its working directory, and waits for
// its address.
func start(ctx context.Context, program string, s side, l load, core int, dir string) (*server, error) {
	ctx, cancel := context.WithCancel(ctx)
	command := []string{
		program, "serve", "--http", "127.0.0.1:0", "--media", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--turn", "off",
		"--data", filepath.Join(dir, "data"),
	}
	if s == naive {
		command = []string{program, "-http", "127.0.0.1:0", "-udp", "127.0.0.1:0"}
	}
	if l.link != "" {
		command = onShapedLink(l.link, command)
	}
	cmd := pinned(ctx, core, command)
	if l.frequentGC {
		cmd.Env = append(cmd.Environ(), "GOGC=10")
	}
	output := newTail()
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, output, output
	if err := cmd.Start(); err != nil {
		cancel()
		return nil, fmt.Errorf("paired: start %s: %w", s, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // stop waits for it
	srv := &server{pid: cmd.Process.Pid, stop: cancel, ended: ended, output: output}
	if err := srv.awaitAddress(ctx, s); err != nil {
		return nil, errors.Join(err, srv.close())
	}
	return srv, nil
}

// These match the listen address in each server's output.
var (
	sluiceAddress = regexp.MustCompile(`(?m)^publish +(https?://\S+)/whip/demo\b`)
	naiveAddress  = regexp.MustCompile(`(?m)^http +(\S+)\nudp +\S+$`)
)

func (s *server) awaitAddress(ctx context.Context, which side) error {
	limit := time.NewTimer(startTimeout)
	defer limit.Stop()
	for {
		more := s.output.more()
		if m := naiveAddress.FindStringSubmatch(s.output.all()); m != nil {
			s.whip, s.whep = "http://"+m[1]+"/whip", "http://"+m[1]+"/whep"
			return nil
		}
		if m := sluiceAddress.FindStringSubmatch(s.output.all()); m != nil {
			s.whip, s.whep = m[1]+"/whip/demo", m[1]+"/whep/demo"
			return nil
		}
		select {
		case <-more:
		case err := <-s.ended:
			s.ended = chanWith(err)
			return fmt.Errorf("paired: %s exited during startup: %w\n%s", which, err, s.output)
		case <-limit.C:
			return fmt.Errorf("paired: %s did not print its address within %v\n%s", which, startTimeout, s.output)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// chanWith returns a channel that yields err once.
func chanWith(err error) <-chan error {
	c := make(chan error, 1)
	c <- err
	return c
}

// close stops the server and waits for it. Termination by SIGTERM is not an error.
func (s *server) close() error {
	s.stop()
	err := <-s.ended
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() && status.Signal() == syscall.SIGTERM {
			return nil
		}
	}
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// tail keeps the end of a process's output and signals new writes.
type tail struct {
	mu    sync.Mutex // guards the fields below
	bytes []byte
	grown chan struct{} // closed, and replaced, by the next write
}

var _ io.Writer = (*tail)(nil)

func newTail() *tail { return &tail{grown: make(chan struct{})} }

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes = append(t.bytes, b...)
	if over := len(t.bytes) - maxOutput; over > 0 {
		t.bytes = t.bytes[over:] // append drops the start when it next grows the slice
	}
	close(t.grown)
	t.grown = make(chan struct{})
	return len(b), nil
}

// more returns a channel that the next write closes.
func (t *tail) more() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.grown
}

// all returns the retained output.
func (t *tail) all() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.bytes)
}

// String returns the last tailLines lines.
func (t *tail) String() string {
	lines := slices.Collect(strings.Lines(t.all()))
	return strings.Join(lines[max(0, len(lines)-tailLines):], "")
}
