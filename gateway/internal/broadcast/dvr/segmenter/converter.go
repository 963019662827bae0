package segmenter

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// finishTimeout is how long ffmpeg may take for the last frames. While the node is not stopping the
// generation, it applies to each frame, within maxWait for all.
const finishTimeout = 3 * time.Second

// converter converts audio to AAC. Its input waits for a slow ffmpeg instead of being dropped.
type converter struct {
	pool     *playout.AACPool // may be nil
	room     string
	account  *memory.Account
	silenced *playout.SilenceLog
	timeout  time.Duration // for finish

	probed, available bool

	encoder *playout.AACEncoder // nil while nothing is converted
	source  *frames.Track       // of the last frame
	format  *cmaf.Format
	waiting []sourceAudio
	bytes   int           // of waiting
	end     time.Duration // of the input
	settled time.Duration // the input before this is converted, or counted as lost
}

// sourceAudio is a frame before its conversion.
type sourceAudio struct {
	playout.AudioFrame
	track *frames.Track
}

// isAvailable reports whether ffmpeg can encode AAC. The first call may take seconds.
func (c *converter) isAvailable(ctx context.Context) bool {
	if !c.probed {
		c.probed, c.available = true, c.pool.CanEncode(ctx)
	}
	return c.available
}

// write queues a frame.
func (c *converter) write(source *frames.Track, format *cmaf.Format, f playout.AudioFrame) {
	if c.encoder == nil {
		c.encoder, c.format, c.settled = c.pool.NewEncoder(c.room, &format.Track, 2*maxWait), format, f.At
	}
	c.waiting, c.bytes = append(c.waiting, sourceAudio{f, source}), c.bytes+frameOverhead+len(f.Data)
	c.source, c.end = source, f.At+f.Duration
}

// exchange gives ffmpeg as much as it takes, and collects its output. It does not block.
func (c *converter) exchange(out *audioQueue) {
	if c.encoder == nil {
		return
	}
	c.loseUntil(out.written)
	n := 0
	for ; n < len(c.waiting) && (!c.encoder.IsFull() || c.waiting[n].At < out.written); n++ { // silence has replaced the latter
		c.encoder.Write(c.waiting[n].track, c.waiting[n].AudioFrame)
		c.bytes -= frameOverhead + len(c.waiting[n].Data)
	}
	c.waiting = slices.Delete(c.waiting, 0, n)
	for range len(c.encoder.Frames()) {
		c.collect(<-c.encoder.Frames(), out)
	}
}

func (c *converter) collect(f playout.AudioFrame, out *audioQueue) {
	if f.At+f.Duration/2 <= c.end {
		c.loseUntil(f.At)
		c.settled = max(c.settled, f.At+f.Duration)
		out.push(storedAudio{AudioFrame: f, format: c.format})
	}
}

// loseUntil counts the input before a time that has not been converted. Less than a frame is only rounding.
func (c *converter) loseUntil(at time.Duration) {
	if lost := min(at, c.end) - c.settled; lost >= playout.SilenceDuration {
		c.silenced.AddEncoder(lost)
		c.settled += lost
	}
}

// finish waits for the rest of the output, and releases ffmpeg.
func (c *converter) finish(ctx context.Context, out *audioQueue) {
	if c.encoder == nil {
		return
	}
	defer func() {
		c.loseUntil(c.end)
		c.encoder.Close()
		c.encoder, c.waiting, c.bytes = nil, nil, 0
	}()
	silence := playout.Silence(c.source)
	for silence.At = c.end; silence.At < c.end+playout.AACDelay; silence.At += silence.Duration {
		c.waiting = append(c.waiting, sourceAudio{silence, c.source})
	}
	timeout, began := time.NewTimer(c.timeout), time.Now()
	defer timeout.Stop()
	margin := playout.Silence(&c.format.Track).Duration / 2
	for c.exchange(out); out.end+margin < c.end && !c.account.Ended(); c.exchange(out) {
		select {
		case f := <-c.encoder.Frames():
			c.collect(f, out)
			if ctx.Err() == nil && time.Since(began) < maxWait {
				timeout.Reset(c.timeout)
			}
		case <-timeout.C:
			return
		}
	}
}
