package mix

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

const (
	// stallTimeout is how long a child may take to respond to input. At its start it may take
	// startFactor times as long.
	stallTimeout = 3 * time.Second
	startFactor  = 5
	// exitTimeout is how long a child that has closed a pipe may take to exit.
	exitTimeout = 200 * time.Millisecond
)

// child is an ffmpeg with one input, which is killed if input produces no output.
type child struct {
	*ffmpeg.Process
	watchdog *time.Timer
	timeout  time.Duration // once the child has responded

	mu      sync.Mutex // guards the fields below
	writing bool       // a write is in progress
	waiting bool       // no output has followed the start of the last write
}

// runChild runs ffmpeg until ctx is done, it stalls, or write or read returns. It returns
// the first of these errors.
func (s *Service) runChild(ctx context.Context, cmd ffmpeg.Command, write func(context.Context, *child) error, read func(*child) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	cmd.Inputs, cmd.Args = 1, append([]string{"-nostdin", "-v", "error", "-filter_threads", "1", "-filter_complex_threads", "1"}, cmd.Args...)
	p, err := s.cfg.FFmpeg.Start(ctx, cmd)
	if err != nil {
		return err
	}
	c := &child{Process: p, timeout: s.stallTimeout, waiting: true, watchdog: time.AfterFunc(startFactor*s.stallTimeout, func() { cancel(errStalled) })}
	defer c.watchdog.Stop()
	var pumps sync.WaitGroup
	pumps.Go(func() { cancel(c.explain(write(ctx, c))) })
	pumps.Go(func() { cancel(c.explain(read(c))) })
	<-ctx.Done()
	p.Kill()
	pumps.Wait()
	return fmt.Errorf("ffmpeg (%s): %w; its last messages: %q", cmd.Name, context.Cause(ctx), p.Stderr())
}

// explain returns the child's exit status if err came from its exit, and otherwise err.
func (c *child) explain(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EPIPE) {
		select {
		case <-c.Done():
			if exit, ok := errors.AsType[*ffmpeg.ExitError](c.Wait()); ok {
				return exit.Err
			}
		case <-time.After(exitTimeout):
		}
	}
	return err
}

// Write writes to the child's input.
func (c *child) Write(b []byte) (int, error) {
	c.setWriting(true)
	defer c.setWriting(false)
	return c.In[0].Write(b)
}

func (c *child) setWriting(writing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = writing
	switch {
	case c.waiting: // the watchdog keeps running
	case writing:
		c.waiting = true
		c.watchdog.Reset(c.timeout)
	default: // the output came before the write returned, and there may be no more input for long
		c.watchdog.Stop()
	}
}

// responded records that the child has produced output.
func (c *child) responded() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = false
	if c.writing { // that write may never return
		c.watchdog.Reset(c.timeout)
	} else {
		c.watchdog.Stop()
	}
}
