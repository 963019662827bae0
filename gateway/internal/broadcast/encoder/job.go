package encoder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// job is a Job in a child of this node.
type job struct {
	node    string
	process *ffmpeg.Process
	input   *frameio.MatroskaWriter
	outputs chan output
	readers sync.WaitGroup
	cancel  context.CancelFunc
	done    <-chan struct{} // closed by cancel
	err     error           // the final result of Read
}

type output struct {
	rung   int
	packet frameio.Packet
	err    error
}

type packetReader interface {
	Read() (frameio.Packet, error)
	Config() []byte
}

func newPacketReader(codec string, r io.Reader) packetReader {
	if codec == frames.VP8 {
		return frameio.NewIVFReader(r)
	}
	return frameio.NewFLVReader(r)
}

// Start starts a job, which ends with ctx. The caller must close it.
func (l *Local) Start(ctx context.Context, s Spec) (Job, error) {
	args, err := l.Args(ctx, s)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	p, err := l.tool.Start(ctx, ffmpeg.Command{Name: "ladder", Room: s.Room, Args: args, Inputs: 1, Outputs: len(s.Rungs)})
	if err != nil {
		cancel()
		return nil, err
	}
	j := &job{node: l.cfg.Node, process: p, outputs: make(chan output), cancel: cancel, done: ctx.Done()}
	j.input, err = frameio.NewMatroskaWriter(p.In[0], s.Source)
	if err != nil {
		_ = j.Close()
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	j.input.SetFrameRate(s.FPS)
	for rung, out := range p.Out {
		j.readers.Go(func() { j.readRung(rung, newPacketReader(s.Codec, out)) })
	}
	return j, nil
}

func (j *job) readRung(rung int, r packetReader) {
	for {
		p, err := r.Read()
		select {
		case j.outputs <- output{rung, p, err}:
		case <-j.done:
			return
		}
		if err != nil {
			return
		}
	}
}

func (j *job) Write(ms int64, key bool, data []byte) error {
	if ms > maxMillis {
		return fmt.Errorf("%w: frame time %d ms", ErrInvalid, ms)
	}
	return j.input.Write(ms, key, data)
}

func (j *job) Read() (int, frameio.Packet, error) {
	if j.err == nil {
		select {
		case o := <-j.outputs:
			if o.err == nil {
				return o.rung, o.packet, nil
			}
			j.err = j.explain(o.err)
		case <-j.done:
			j.err = context.Canceled
		}
	}
	return 0, frameio.Packet{}, j.err
}

// explain ends the child after an output has failed, and returns the most useful error.
func (j *job) explain(readErr error) error {
	if errors.Is(readErr, io.EOF) || errors.Is(readErr, io.ErrUnexpectedEOF) {
		// The child is exiting, and its status says why.
		timeout := time.NewTimer(time.Second)
		defer timeout.Stop()
		select {
		case <-j.process.Done():
			if err := j.process.Wait(); err != nil {
				return err
			}
		case <-timeout.C:
		}
	}
	j.process.Kill()
	return &ffmpeg.ExitError{Name: "ladder", Err: readErr, Stderr: j.process.Stderr()}
}

func (j *job) Node() string { return j.node }

func (j *job) Draining() <-chan struct{} { return nil }

func (j *job) Close() error {
	j.cancel()
	j.process.Kill()
	j.readers.Wait()
	return nil
}
