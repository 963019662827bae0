package segmenter

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/cmaf"
	"github.com/sluicemedia/sluice/internal/media/playout"
	"github.com/sluicemedia/sluice/recording/frames"
)

const (
	// encoderDelay exceeds the audio that ffmpeg holds back until it gets more.
	encoderDelay = 600 * time.Millisecond
	// finishTimeout is how long ffmpeg may take for the last frames.
	finishTimeout = 3 * time.Second
)

// converter converts audio to AAC. Its input waits for a slow ffmpeg instead of being dropped.
type converter struct {
	tool    *ffmpeg.Tool // may be nil
	account *memory.Account
	log     *slog.Logger
	timeout time.Duration // for finish

	probed, available bool

	encoder *playout.AACEncoder // nil while nothing is converted
	stop    func()
	source  *frames.Track
	format  *cmaf.Format
	waiting []playout.AudioFrame
	bytes   int           // of waiting
	end     time.Duration // of the input
}

// isAvailable reports whether ffmpeg can encode AAC. The first call may take seconds.
func (c *converter) isAvailable(ctx context.Context) bool {
	if !c.probed && c.tool != nil {
		info, err := c.tool.Probe(ctx)
		c.probed, c.available = true, err == nil && info.HasEncoder("aac")
	}
	return c.available
}

// write queues a frame, and starts ffmpeg if necessary.
func (c *converter) write(ctx context.Context, source *frames.Track, format *cmaf.Format, f playout.AudioFrame, out *audioQueue) {
	if c.encoder != nil && !playout.SameAudio(source, c.source) {
		c.finish(out)
	}
	if c.encoder == nil {
		encoder := playout.NewAACEncoder(&format.Track, c.tool, "DVR audio", c.account, c.log)
		encoder.AllowPauses(maxStall + 2*maxWait)
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // it must finish after ctx has ended
		var running sync.WaitGroup
		running.Go(func() { encoder.Run(ctx) })
		c.encoder, c.source, c.format = encoder, source, format
		c.stop = func() {
			cancel()
			running.Wait()
		}
	}
	c.waiting, c.bytes, c.end = append(c.waiting, f), c.bytes+frameOverhead+len(f.Data), f.At+f.Duration
}

// exchange gives ffmpeg as much as it takes, and collects its output. It does not block.
func (c *converter) exchange(out *audioQueue) {
	if c.encoder == nil {
		return
	}
	n := 0
	for ; n < len(c.waiting) && (!c.encoder.IsFull() || c.waiting[n].At < out.written); n++ { // silence has replaced the latter
		c.encoder.Write(c.source, c.waiting[n])
		c.bytes -= frameOverhead + len(c.waiting[n].Data)
	}
	c.waiting = slices.Delete(c.waiting, 0, n)
	for range len(c.encoder.Frames()) {
		c.collect(<-c.encoder.Frames(), out)
	}
}

func (c *converter) collect(f playout.AudioFrame, out *audioQueue) {
	if f.At+f.Duration/2 <= c.end {
		out.push(storedAudio{AudioFrame: f, format: c.format})
	}
}

// finish waits for the rest of the output, and stops ffmpeg if it is running.
func (c *converter) finish(out *audioQueue) {
	if c.encoder == nil {
		return
	}
	defer func() {
		c.stop()
		c.encoder, c.waiting, c.bytes = nil, nil, 0
	}()
	silence := playout.Silence(c.source)
	for silence.At = c.end; silence.At < c.end+encoderDelay; silence.At += silence.Duration {
		c.waiting = append(c.waiting, silence)
	}
	timeout, margin := time.After(c.timeout), playout.Silence(&c.format.Track).Duration/2
	for c.exchange(out); out.end+margin < c.end && !c.account.Ended(); c.exchange(out) {
		select {
		case f := <-c.encoder.Frames():
			c.collect(f, out)
		case <-timeout:
			return
		}
	}
}
