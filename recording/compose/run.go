package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	// stallTimeout is how long ffmpeg may neither read nor write. It allows for the lowest
	// priority on a busy machine.
	stallTimeout = 10 * time.Minute
	// paceInterval is how often the free disk space and the CPU time are checked.
	paceInterval = 50 * time.Millisecond
	// minCores is the CPU that a job gets on a node that has none to spare, so that it ends.
	minCores = 0.05
)

var errStalled = fmt.Errorf("ffmpeg made no progress for %v", stallTimeout)

// fields formats arguments that are numbers and constants, and splits them at spaces.
func fields(format string, a ...any) []string { return strings.Fields(fmt.Sprintf(format, a...)) }

// fileURL keeps ffmpeg from reading a path as an option or a protocol.
func fileURL(path string) string { return "file:" + path }

// read runs ffmpeg and copies its standard output to w. what says what it does, for errors.
func (j *job) read(ctx context.Context, what string, args []string, w io.Writer) error {
	c := ffmpeg.Command{Name: what, Args: append(args, ffmpeg.OutputURL(0)), Outputs: 1}
	return j.run(ctx, c, func(p *ffmpeg.Process, pace io.Writer) error {
		_, err := io.Copy(io.MultiWriter(pace, w), p.Out[0])
		return err
	})
}

// feed runs ffmpeg with what write produces as its standard input.
func (j *job) feed(ctx context.Context, what string, args []string, write func(io.Writer) error) error {
	return j.run(ctx, ffmpeg.Command{Name: what, Args: args, Inputs: 1}, func(p *ffmpeg.Process, pace io.Writer) error {
		return errors.Join(write(io.MultiWriter(pace, inputWriter{p})), p.In[0].Close())
	})
}

// inputWriter writes to a process. A broken pipe is reported as the cause of its exit.
type inputWriter struct{ *ffmpeg.Process }

func (w inputWriter) Write(b []byte) (int, error) {
	n, err := w.In[0].Write(b)
	if err != nil {
		if exit := w.Wait(); exit != nil {
			err = exit
		}
	}
	return n, err
}

// run runs ffmpeg until it exits. transfer moves the data of its pipe, and also writes it to pace.
func (j *job) run(ctx context.Context, c ffmpeg.Command, transfer func(p *ffmpeg.Process, pace io.Writer) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// Damaged frames are no reason to give up a part.
	c.Args, c.Background = append(fields("-nostdin -y -v error -max_error_rate 1 -filter_threads 1 -filter_complex_threads 1"), c.Args...), true
	p, err := j.start(ctx, c)
	if err != nil {
		return err
	}
	defer p.Kill()
	watchdog := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer watchdog.Stop()
	budget := cpuBudget{used: p.CPU, spare: j.spareCores, at: time.Now()}
	var checked time.Time
	err = transfer(p, observer(func([]byte) error {
		if time.Since(checked) < paceInterval {
			return nil
		}
		watchdog.Stop()
		defer watchdog.Reset(stallTimeout)
		err := errors.Join(j.CheckSpace(), budget.wait(ctx))
		checked = time.Now()
		return err
	}))
	if err == nil {
		err = p.Wait()
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%s: %w", c.Name, context.Cause(ctx))
	}
	return err
}

// start starts ffmpeg. It waits while the node lacks the memory, because a composite can be late.
func (j *job) start(ctx context.Context, c ffmpeg.Command) (*ffmpeg.Process, error) {
	for {
		p, err := j.FFmpeg.Start(ctx, c)
		if !errors.Is(err, memory.ErrShort) {
			return p, err
		}
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
	}
}

// observer is a writer that only looks at the data.
type observer func([]byte) error

func (o observer) Write(b []byte) (int, error) { return len(b), o(b) }

// cpuBudget limits a process to the spare cores. A low priority is not enough: under a CPU quota,
// as in a container, a busy child gets the node throttled with it.
type cpuBudget struct {
	used  func() time.Duration
	spare func() float64

	at      time.Time
	allowed time.Duration // the CPU time that the process may have used by then
}

// wait blocks while the process has used more than its share. ffmpeg then stops at its pipe.
func (b *cpuBudget) wait(ctx context.Context) error {
	for {
		now, used := time.Now(), b.used()
		b.allowed += time.Duration(float64(now.Sub(b.at)) * max(minCores, b.spare()))
		// Time that was not used is not saved up for a burst.
		b.at, b.allowed = now, min(b.allowed, used)
		if b.allowed == used {
			return nil
		}
		if err := retry.Sleep(ctx, paceInterval); err != nil {
			return err
		}
	}
}
