package transcode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// Limits of the input queue. The lag limit normally applies long before them.
	maxQueueFrames = 2048
	maxQueueBytes  = 32 << 20
	minQueueBytes  = 1 << 20 // whatever the allowance
)

// Errors that end a job.
var (
	errSourceChanged = errors.New("the source's size has changed")
	errAspectLearned = errors.New("the source's pixels are not square")
	errStalled       = errors.New("the encoder has stalled")
	errOverloaded    = errors.New("the encoder is too slow")
)

// job runs one encoder for a plan, from the source's cached keyframe until it fails or
// is stopped.
type job struct {
	service *Service
	key     key
	codec   string
	track   *sfu.Track
	aspect  *atomic.Pointer[float64] // see publication
	plan    plan
	rungs   []*rung // parallel to plan.rungs
	number  generation
	urgent  bool   // it takes its rungs at its first frame, even if they are ahead of that
	wake    func() // signals a change of progress, or the end
	created time.Time

	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid once done is closed

	queue   chan input
	queued  atomic.Int64    // bytes in queue
	account *memory.Account // for queue
	backlog *memory.Account // for the frames before queue
	start   int64           // see encoder.Spec.Start

	encoderColor bitstream.Color // of the source when the encoder started
	sourceColor  bitstream.Color // of its newest frame

	mu       sync.Mutex // guards the fields below
	timeline timeline
	monitor  monitor
	progress progress
}

// progress is what a job has achieved.
type progress struct {
	hasKeyframe bool
	node        string    // where the encoder runs; "" before it has started
	firstOutput time.Time // zero before it
	caughtUp    bool
	draining    bool      // its node is about to end it
	recolored   bool      // the source has changed its color, which the encoder cannot follow
	overflowed  time.Time // when frames were last dropped
}

// input is a frame for the encoder.
type input struct {
	millis int64
	key    bool
	data   []byte
}

func (j *job) launch(ctx context.Context) {
	ctx, j.cancel = context.WithCancel(ctx)
	j.done, j.queue = make(chan struct{}), make(chan input, maxQueueFrames)
	go func() { // stop waits
		j.err = j.runCharged(ctx)
		for _, r := range j.rungs {
			r.leave(j.number)
		}
		close(j.done)
		j.wake()
	}()
}

// stop ends the job and waits until its encoder is gone.
func (j *job) stop() {
	j.cancel()
	<-j.done
}

func (j *job) hasEnded() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// feedsAll reports whether the job has taken all of its rungs.
func (j *job) feedsAll() bool {
	return !slices.ContainsFunc(j.rungs, func(r *rung) bool { return !r.isFedBy(j.number) })
}

func (j *job) status() progress {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.progress
}

// runCharged is run with an account. It returns memory.ErrShort if the room has to give way.
func (j *job) runCharged(ctx context.Context) error {
	j.account = j.service.cfg.Memory.OpenRoom(j.key.room, memory.Queues)
	defer j.account.Close()
	if err := j.account.Check(); err != nil {
		return err
	}
	j.backlog = j.account.Part(memory.Queues)
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	j.account.OnEnd(func() { end(memory.ErrShort) })
	err := j.run(ctx)
	for len(j.queue) > 0 { // the pipeline may keep the job for a while
		<-j.queue
	}
	if j.account.Ended() {
		return memory.ErrShort
	}
	return err
}

func (j *job) run(ctx context.Context) error {
	c, err := j.connect(ctx)
	if err == nil && c.took > slowStart {
		// The first job on a node waits for ffmpeg to be probed. Starting again at the live
		// edge is quicker than encoding what has arrived meanwhile.
		c.close()
		c, err = j.connect(ctx)
	}
	if err != nil {
		return err
	}
	reader, enc := c.reader, c.encoder
	j.mu.Lock()
	j.progress.node = enc.Node()
	j.mu.Unlock()
	j.service.counters.started.Add(1)

	ctx, fail := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	running.Go(func() { fail(j.enqueue(ctx, reader)) })
	running.Go(func() {
		// Reading from a failed encoder tells more than writing to it.
		err := j.write(ctx, enc, c.backlog)
		_ = retry.Sleep(ctx, time.Second)
		fail(fmt.Errorf("write to the encoder: %w", err))
	})
	running.Go(func() { fail(j.publish(ctx, enc)) })
	select {
	case <-enc.Draining():
		j.mu.Lock()
		j.progress.draining = true
		j.mu.Unlock()
		j.wake()
		<-ctx.Done()
	case <-ctx.Done():
	}
	c.close()
	running.Wait()
	return context.Cause(ctx)
}

// checkColor asks for a successor if the source has changed its color. The job continues until the
// successor has taken its rungs.
func (j *job) checkColor() {
	if j.sourceColor == j.encoderColor || time.Since(j.created) < resizeInterval || j.status().recolored {
		return
	}
	j.mu.Lock()
	j.progress.recolored = true
	j.mu.Unlock()
	j.wake()
}

// checkFormat returns errSourceChanged or errAspectLearned if frames of a new format, which
// may be nil, must not reach the encoder.
func (j *job) checkFormat(t *frames.Track) error {
	if t == nil {
		return nil
	}
	j.sourceColor = t.Color()
	width, height := t.PixelAspect()
	s, aspect := size{t.Width, t.Height}, float64(width)/float64(height)
	isFirst := j.aspect.Swap(&aspect) == nil
	switch {
	case j.plan.fits(s.squared(aspect)) && !j.service.isTooLarge(s):
		return nil
	case isFirst && width != height:
		return errAspectLearned
	}
	return errSourceChanged
}

// enqueue moves frames from the source to the queue, unless the encoder is behind.
func (j *job) enqueue(ctx context.Context, reader *frameio.Reader) error {
	for ctx.Err() == nil {
		f, err := reader.Read(ctx)
		if err != nil {
			return err
		}
		if err := j.checkFormat(f.Track); err != nil {
			return err
		}
		j.checkColor()
		s, admitted, err := j.admit(f, time.Now())
		switch {
		case err != nil:
			return err
		case admitted:
			j.addQueued(len(f.Data))
			j.queue <- input{s.millis, f.Key, f.Data} // admit has checked for room
		default:
			j.service.counters.dropped.Add(1)
			j.track.RequestKeyframe()
		}
	}
	return ctx.Err()
}

func (j *job) addQueued(bytes int) {
	j.queued.Add(int64(bytes))
	j.account.Add(int64(bytes))
}

// admit decides whether a frame is queued, and whether the job has failed.
func (j *job) admit(f frameio.Frame, now time.Time) (s stamp, admitted bool, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	limits, p := &j.service.limits, &j.progress
	s, lag := j.timeline.convert(f), j.timeline.lag(now)
	if j.monitor.isStalled(lag, limits.stall, now) {
		return s, false, errStalled
	}
	full := len(j.queue) == cap(j.queue) || j.queued.Load() > min(maxQueueBytes, max(j.account.Allowance(), minQueueBytes))
	admitted, overflow := j.monitor.admit(f.Key, full || lag > limits.lag && p.caughtUp)
	if overflow {
		if now.Sub(p.overflowed) < repeatWindow && len(j.rungs) > 1 {
			return s, false, errOverloaded
		}
		p.overflowed = now
	}
	if admitted && s.millis >= j.start {
		j.timeline.expect(s)
	}
	return s, admitted, nil
}

// write passes the backlog and then the queue to the encoder.
func (j *job) write(ctx context.Context, enc encoder.Job, backlog []input) error {
	for _, in := range backlog {
		if err := enc.Write(in.millis, in.key, in.data); err != nil {
			return err
		}
	}
	clear(backlog) // free the frames
	j.backlog.Set(0)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case in := <-j.queue:
			if err := enc.Write(in.millis, in.key, in.data); err != nil {
				return err
			}
			j.addQueued(-len(in.data))
		}
	}
}

// publish passes the encoder's frames to the rungs.
func (j *job) publish(ctx context.Context, enc encoder.Job) error {
	pacers := make([]pacer, len(j.rungs))
	for {
		i, p, err := enc.Read()
		if err != nil {
			return fmt.Errorf("read from the encoder: %w", err)
		}
		if i < 0 || i >= len(j.rungs) {
			return fmt.Errorf("the encoder returned rendition %d of %d", i, len(j.rungs))
		}
		s, before, after := j.recordOutput(i, p, time.Now())
		if delay := pacers[i].delay(s.millis, after.caughtUp, time.Now()); delay > 0 {
			if err := retry.Sleep(ctx, delay); err != nil {
				return err
			}
		}
		if err := j.rungs[i].write(producer{j.number, after.caughtUp, j.urgent}, s, p); err != nil {
			return err
		}
		j.service.counters.frames.Add(1)
		if before != after {
			j.wake()
		}
	}
}

// recordOutput returns the stamp of an output frame, and the progress without and with it.
func (j *job) recordOutput(rung int, p frameio.Packet, now time.Time) (s stamp, before, after progress) {
	j.mu.Lock()
	defer j.mu.Unlock()
	s, before = j.timeline.take(rung, p), j.progress
	if before.firstOutput.IsZero() {
		j.progress.firstOutput = now
	}
	// An encoder that is too slow never catches up, and must not be paced for ever.
	j.progress.caughtUp = before.caughtUp || j.timeline.lag(now) == 0 || now.Sub(j.progress.firstOutput) >= j.service.limits.stall
	j.monitor.onOutput()
	return s, before, j.progress
}
