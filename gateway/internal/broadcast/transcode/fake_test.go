package transcode

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// fakeEncoders stands in for ffmpeg on the virtual clock, which a process cannot follow.
type fakeEncoders struct {
	cost    atomic.Int64 // nanoseconds for each frame of each rung
	startup atomic.Int64 // nanoseconds until the first output; 0 means 150 ms
	probe   atomic.Int64 // nanoseconds that the next Start takes

	mu       sync.Mutex
	err      error // of Start
	attempts []time.Time
	jobs     []*fakeJob
}

var errKilled = errors.New("killed")

type fakeJob struct {
	spec     encoder.Spec
	ctx      context.Context
	kill     context.CancelFunc
	in       chan input // the pipe
	draining chan struct{}
	cost     *atomic.Int64
	frozen   atomic.Bool
	written  atomic.Int32
	ready    time.Time

	current  input // used by Read
	next     int
	sinceKey int
}

func (e *fakeEncoders) Start(ctx context.Context, _, _ string, s encoder.Spec) (encoder.Job, error) {
	time.Sleep(time.Duration(e.probe.Swap(0)))
	e.mu.Lock()
	defer e.mu.Unlock()
	e.attempts = append(e.attempts, time.Now())
	if err := errors.Join(e.err, s.Validate()); err != nil {
		return nil, err
	}
	j := &fakeJob{spec: s, in: make(chan input, 8), draining: make(chan struct{}), cost: &e.cost, ready: time.Now().Add(cmp.Or(time.Duration(e.startup.Load()), 150*time.Millisecond))}
	j.ctx, j.kill = context.WithCancel(ctx)
	e.jobs = append(e.jobs, j)
	return j, nil
}

func (e *fakeEncoders) refuse(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.err = err
}

func (e *fakeEncoders) starts() []time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.attempts)
}

func (e *fakeEncoders) running() []*fakeJob {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(e.jobs), func(j *fakeJob) bool { return j.ctx.Err() != nil })
}

func (j *fakeJob) Write(ms int64, key bool, _ []byte) error {
	select {
	case j.in <- input{millis: ms, key: key}:
		j.written.Add(1)
		return nil
	case <-j.ctx.Done():
		return errKilled
	}
}

func (j *fakeJob) Read() (int, frameio.Packet, error) {
	if j.frozen.Load() {
		<-j.ctx.Done()
	}
	if retry.Sleep(j.ctx, time.Until(j.ready)) != nil {
		return 0, frameio.Packet{}, errKilled
	}
	for found := j.next > 0; !found; {
		select {
		case j.current = <-j.in:
		case <-j.ctx.Done():
			return 0, frameio.Packet{}, errKilled
		}
		found = j.current.millis >= j.spec.Start
		if found {
			j.current.key = j.current.key || j.sinceKey == 0 || j.sinceKey == j.spec.KeyInterval
			if j.current.key {
				j.sinceKey = 0
			}
			j.sinceKey++
		}
	}
	if retry.Sleep(j.ctx, time.Duration(j.cost.Load())) != nil {
		return 0, frameio.Packet{}, errKilled
	}
	rung := j.next
	j.next = (rung + 1) % len(j.spec.Rungs)
	return rung, frameio.Packet{Millis: j.current.millis, Key: j.current.key, Data: fakeFrame(j.spec.Codec, j.current.key)}, nil
}

func (*fakeJob) Node() string                { return "worker" }
func (j *fakeJob) Draining() <-chan struct{} { return j.draining }
func (j *fakeJob) Close() error              { j.kill(); return nil }

var fakeClips = map[string]*recordingtest.Clip{
	frames.H264: recordingtest.FakeVideo(frames.H264, recordingtest.Small),
	frames.VP8:  recordingtest.FakeVideo(frames.VP8, recordingtest.Small),
}

// fakeFrame returns a frame in the format of frameio.Packet.
func fakeFrame(codec string, key bool) (data []byte) {
	frame := fakeClips[codec].Frames[1]
	if key {
		frame = fakeClips[codec].Frames[0]
	}
	if codec == frames.VP8 {
		return frame
	}
	for _, nal := range bytes.Split(frame, []byte{0, 0, 0, 1})[1:] {
		data = append(binary.BigEndian.AppendUint32(data, uint32(len(nal))), nal...)
	}
	return data
}

// fakeCamera sends VP8 at 10 fps with a keyframe every gop frames, and whenever the picture
// changes.
type fakeCamera struct {
	recordingtest.Sender
	clip atomic.Pointer[recordingtest.Clip]
}

const fakeFrameTime = 100 * time.Millisecond

func newFakeCamera(width, height, gop int) *fakeCamera {
	c := &fakeCamera{}
	c.set(width, height, 100)
	last, n := c.clip.Load(), 0
	c.Clip = &recordingtest.Clip{Codec: last.Codec, Frames: make([][]byte, time.Second/fakeFrameTime)}
	c.Edit = func(_ time.Duration, f *recordingtest.Frame) {
		clip := c.clip.Load()
		f.Data = clip.Frames[1]
		if n%gop == 0 || clip != last {
			f.Data = clip.Frames[0]
		}
		last, n = clip, n+1
	}
	return c
}

func (c *fakeCamera) set(width, height, kbps int) {
	c.clip.Store(recordingtest.FakeVideo(frames.VP8, recordingtest.Picture{Width: width, Height: height, Kbps: 3 * kbps}))
}
