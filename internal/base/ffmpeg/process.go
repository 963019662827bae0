package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"runtime"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

// stderrDelay is how long a descendant of an exited child may keep its stderr open.
const stderrDelay = time.Second

// Command describes a child.
type Command struct {
	Name string // what the child is for, in errors and the log
	// Account is that of the work that the child belongs to, and is charged for its memory.
	Account *memory.Account
	// Room is charged if there is no Account. Children without either count as one caller.
	Room string
	// Args are the arguments. Those that equal InputURL(i) or OutputURL(i) name pipes. Each
	// input without a PixelLimit gets that of the Tool.
	Args []string
	// Inputs and Outputs are the numbers of pipes to and from the child.
	Inputs, Outputs int
	// Check marks a child that only examines ffmpeg. See Tool.WorkCPU.
	Check bool
	// Background gives the child the lowest priority, below that of other children.
	Background bool
	// Urgent leaves the child the node's own priority. It is for light work that viewers wait for.
	Urgent bool
}

// Process is a child. Its owner must call Kill, even after Wait.
type Process struct {
	// In and Out are the pipes. Closing an input ends that stream. Once the child has
	// exited, writes fail, and reads return the remaining data and then io.EOF.
	In  []io.WriteCloser
	Out []io.ReadCloser

	tool    *Tool
	cmd     *exec.Cmd
	check   bool // Command.Check
	account *memory.Account
	cancel  context.CancelCauseFunc
	stderr  tail
	done    chan struct{}
	err     error // set before done is closed

	cpu time.Duration // the latest measurement; Tool.mu guards it
}

// Start starts a child, which is killed when ctx ends or it takes too much memory. The error
// wraps ErrMissing if the program does not exist, and memory.ErrShort if the child's owner has to
// give way.
func (t *Tool) Start(ctx context.Context, c Command) (*Process, error) {
	path, err := t.Path()
	if err != nil {
		return nil, err
	}
	account, err := t.admit(c)
	if err != nil {
		return nil, fmt.Errorf("start ffmpeg (%s): %w", c.Name, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	if !c.Check {
		account.OnEnd(func() { cancel(fmt.Errorf("%w: %w", ErrMemory, memory.ErrShort)) })
	}
	cmd := exec.CommandContext(ctx, path, t.limitPixels(c.Args)...) //nolint:gosec // the operator names the program
	p := &Process{tool: t, cmd: cmd, check: c.Check, account: account, cancel: cancel, done: make(chan struct{})}
	cmd.Stderr, cmd.WaitDelay = &p.stderr, stderrDelay
	isolate(cmd)
	configure(cmd, c)
	pipes := pipeSet{process: p}
	if err = pipes.open(c); err == nil {
		started := make(chan error)
		go p.run(ctx, c, &pipes, started)
		err = <-started
	}
	pipes.closeChildEnds()
	if err != nil {
		cancel(nil)
		account.Close()
		p.closePipes()
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: %w", ErrMissing, err)
		}
		return nil, fmt.Errorf("start ffmpeg (%s): %w", c.Name, err)
	}
	return p, nil
}

// run starts the child, reports that on started, and waits for its exit.
func (p *Process) run(ctx context.Context, c Command, pipes *pipeSet, started chan<- error) {
	// Linux sends the parent-death signal when the starting thread ends, so no other
	// goroutine may get this thread and end it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := p.cmd.Start(); err != nil {
		started <- err
		return
	}
	t := p.tool
	release, err := adopt(p.PID(), c)
	if err != nil {
		t.warnOnce.Do(func() { t.log.Warn("ffmpeg could not be restricted", "error", err) })
	}
	t.mu.Lock()
	t.children[p] = struct{}{}
	t.mu.Unlock()
	t.log.Debug("ffmpeg started", "purpose", c.Name, "pid", p.PID())
	started <- nil

	watching, stopWatching := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { p.watchMemory(watching) })
	err = p.cmd.Wait()
	stopWatching()
	watcher.Wait()
	p.account.Close()
	release()
	pipes.childExited()
	t.mu.Lock()
	if state := p.cmd.ProcessState; state != nil && measuresCPU {
		p.cpu = max(p.cpu, state.UserTime()+state.SystemTime())
	}
	t.exited.add(p.cpu, p.check)
	delete(t.children, p)
	t.mu.Unlock()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) { // the latter means status 0
		if cause := context.Cause(ctx); errors.Is(cause, ErrMemory) {
			err = cause
		} else if cause != nil {
			err = ctx.Err()
		}
		p.err = &ExitError{Name: c.Name, Err: err, Stderr: p.Stderr()}
	}
	close(p.done)
}

// Wait waits until the child has exited. It returns nil for status 0, and otherwise an
// *ExitError, which wraps the context's error if Kill or the context ended the child, and
// ErrMemory if its limit or the ledger did.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Done returns a channel that is closed when the child has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Kill ends the child if it still runs, closes the pipes and waits for the exit. It may
// be called repeatedly, and interrupts reads and writes.
func (p *Process) Kill() {
	p.cancel(nil)
	<-p.done
	p.closePipes()
}

func (p *Process) closePipes() {
	for _, w := range p.In {
		_ = w.Close()
	}
	for _, r := range p.Out {
		_ = r.Close()
	}
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Stderr returns the last 4 KiB that the child has written to its standard error.
func (p *Process) Stderr() string { return p.stderr.String() }

// CPU returns the CPU time that the child has used; see Tool.CPU.
func (p *Process) CPU() time.Duration {
	p.tool.mu.Lock()
	defer p.tool.mu.Unlock()
	if _, running := p.tool.children[p]; running {
		return p.updateCPU()
	}
	return p.cpu
}

// updateCPU reads the CPU time of a running child. The caller holds Tool.mu.
func (p *Process) updateCPU() time.Duration {
	p.cpu = max(p.cpu, processCPU(p.PID()))
	return p.cpu
}

// ExitError describes a child that failed or was killed.
type ExitError struct {
	Name   string // Command.Name
	Err    error
	Stderr string // see Process.Stderr
}

func (e *ExitError) Error() string {
	if e.Stderr == "" {
		return fmt.Sprintf("ffmpeg (%s): %v", e.Name, e.Err)
	}
	return fmt.Sprintf("ffmpeg (%s): %v: %s", e.Name, e.Err, e.Stderr)
}

func (e *ExitError) Unwrap() error { return e.Err }
