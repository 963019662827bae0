//go:build linux

package gatewaytest

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// Process is a program that a test runs. It is killed, with its children, when the test
// ends, and its output is logged if the test failed.
type Process struct {
	Name string

	cmd  *exec.Cmd
	done chan struct{} // closed when it has ended
	err  error         // exit error; valid once done is closed

	mu     sync.Mutex // guards output
	output []string   // of stdout and stderr; see Output

	onLine func(line string) (keep bool) // nil: keep all
}

const keptLines = 400

// StartProcess starts cmd. onLine, if not nil, is called with each line of stdout and
// stderr, and reports whether to keep it for Output.
func StartProcess(t testing.TB, name string, cmd *exec.Cmd, onLine func(line string) (keep bool)) *Process {
	t.Helper()
	p := &Process{Name: name, cmd: cmd, done: make(chan struct{}), onLine: onLine}
	// Use a new process group, so that the children can be killed too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	cmd.Stdout, cmd.Stderr = w, w
	err = cmd.Start()
	w.Close()
	if err != nil {
		r.Close()
		t.Fatalf("%s: %v", name, err)
	}
	var read sync.WaitGroup
	read.Go(func() { p.read(r) })
	go func() { // waited for by the cleanup through done
		p.err = cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.signal(syscall.SIGKILL)
		<-p.done
		r.Close()
		read.Wait()
		if t.Failed() {
			for _, line := range p.Output() {
				t.Logf("%s: %s", name, line)
			}
		}
	})
	return p
}

// read reads the output line by line until the pipe is closed.
func (p *Process) read(r io.Reader) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	crashLines := 0
	for lines.Scan() {
		if p.onLine != nil && !p.onLine(lines.Text()) {
			continue
		}
		// A Go program names the cause of its crash first, and then prints every goroutine.
		if crashLines > 0 || strings.HasPrefix(lines.Text(), "fatal error: ") || strings.HasPrefix(lines.Text(), "panic: ") {
			crashLines++
			if crashLines > keptLines/2 {
				continue
			}
		}
		p.mu.Lock()
		if len(p.output) == keptLines {
			p.output = append(p.output[:0], p.output[1:]...)
		}
		p.output = append(p.output, lines.Text())
		p.mu.Unlock()
	}
	_, _ = io.Copy(io.Discard, r) // after an overlong line, keep the process from blocking
}

// Output returns the last lines that the process wrote, or those up to the start of its crash dump.
func (p *Process) Output() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.output...)
}

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the process is still running.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Err waits for the process to exit and returns its exit error.
func (p *Process) Err() error {
	<-p.done
	return p.err
}

// Signal sends a signal to the process, but not to its children.
func (p *Process) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Stop sends s and returns the exit error. It kills the process if that has not exited
// within wait.
func (p *Process) Stop(s syscall.Signal, wait time.Duration) error {
	if err := p.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("%s: %w", p.Name, err)
	}
	select {
	case <-p.done:
		return p.err
	case <-time.After(wait):
		p.signal(syscall.SIGKILL)
		<-p.done
		return fmt.Errorf("%s did not end within %v of %v", p.Name, wait, s)
	}
}

// signal sends a signal to the process and all its children.
func (p *Process) signal(s syscall.Signal) {
	_ = syscall.Kill(-p.cmd.Process.Pid, s) // fails when all have ended
}

// Tool returns the path of a program that scripts/deps provides, preferring its folder
// to PATH. If the program is missing, it skips the test, or fails it when
// SLUICE_REQUIRE_ALL is set.
func Tool(t testing.TB, name string) string {
	t.Helper()
	return testenv.Tool(t, name)
}

// Tools returns the directory of scripts/deps: $SLUICE_TOOLS, or else .tools next to
// go.mod.
func Tools(t testing.TB) string {
	t.Helper()
	return testenv.ToolDir(t)
}

// Root returns the directory of go.mod.
func Root(t testing.TB) string {
	t.Helper()
	return testenv.ModuleDir(t)
}
