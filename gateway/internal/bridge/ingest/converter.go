package ingest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

const (
	// The resampler keeps the count of samples within 10 ms of the timestamps, and fills a gap of 40 ms at once.
	// At a constant bit rate all packets have one size, so the output needs no container, which would delay them.
	opusArgs = "-nostdin -v error -probesize 32 -analyzeduration 0 -threads 1 -filter_threads 1 -copyts -protocol_whitelist pipe -f matroska -i %s -map 0:a " +
		"-af aresample=48000:async=240:min_comp=0.01:min_hard_comp=0.04 -ac 2 -c:a libopus -b:a %d -vbr off -frame_duration 20 -compression_level 5 -flush_packets 1 -f data %s"
	opusDuration = 20 * time.Millisecond
	opusDelay    = 6500 * time.Microsecond // the encoder's lookahead
	// bitrateStep is the bit rate of one byte per packet.
	bitrateStep = 8 * int(time.Second/opusDuration)

	converterQueue = 1024     // frames; more than an RTSP source may lead by
	maxAudioFrame  = 16 << 10 // bytes
	// converterDelay is more audio than ffmpeg holds back until it gets the next frame.
	converterDelay = 200 * time.Millisecond
	// maxBacklog is how much audio skipsBacklog leaves.
	maxBacklog = opusDuration
	// How long ffmpeg may produce nothing, at first and later.
	converterStartup, converterStall = 20 * time.Second, 5 * time.Second
	minBackoff, maxBackoff           = time.Second, 30 * time.Second
)

// converter turns audio that WebRTC does not carry into Opus, and restarts ffmpeg when it fails.
type converter struct {
	tool    *ffmpeg.Tool
	bitrate int
	emit    func(pts time.Duration, packet []byte)
	dropped func() // is called for a frame that the queue has no room for
	log     *slog.Logger
	in      chan bridge.Frame
	account *memory.Account // for the frames in the queue, and the process
	failing atomic.Bool
	// skipsBacklog drops the audio that arrives while the first process starts. A browser would keep that delay.
	skipsBacklog bool

	// The times of the last frame that was queued, and of the last packet. Both are 0 before the first frame.
	queued, emitted atomic.Int64
}

// write queues a frame, or drops it if ffmpeg is not reading.
func (c *converter) write(f bridge.Frame) {
	select {
	case c.in <- f:
		c.account.Add(int64(cap(f.Data) + f.Format.Size()))
		c.emitted.CompareAndSwap(0, int64(f.PTS))
		c.queued.Store(int64(f.PTS))
	default:
		c.dropped()
	}
}

// isBehind reports whether audio is waiting that ffmpeg can convert without further input.
func (c *converter) isBehind() bool {
	return c.waiting() > converterDelay && !c.failing.Load()
}

// waiting returns how much audio has been queued and not converted.
func (c *converter) waiting() time.Duration { return time.Duration(c.queued.Load() - c.emitted.Load()) }

// dequeued refunds a frame that has left the queue.
func (c *converter) dequeued(f bridge.Frame) { c.account.Add(-int64(cap(f.Data) + f.Format.Size())) }

// run converts until ctx is done.
func (c *converter) run(ctx context.Context) {
	var first bridge.Frame
	ffmpeg.Supervisor{
		MinBackoff: minBackoff, MaxBackoff: maxBackoff,
		MinInterval: minBackoff, // a stream must not start processes at will
		Await: func(ctx context.Context) {
			select {
			case first = <-c.in:
				c.dequeued(first)
			case <-ctx.Done():
			}
		},
		Attempt: func(ctx context.Context) error { return c.convert(ctx, first) },
		Failed: func(err error) {
			if !c.failing.Swap(true) {
				c.log.Warn("audio cannot be converted", "codec", first.Format.Codec, "err", err)
			}
		},
		AfterPause: func() {
			for len(c.in) > 0 { // too late to be played
				c.dequeued(<-c.in)
			}
		},
	}.Run(ctx)
}

// convert runs one process and returns why it ended.
func (c *converter) convert(ctx context.Context, first bridge.Frame) error {
	packet := make([]byte, c.bitrate/bitrateStep)
	args := strings.Fields(fmt.Sprintf(opusArgs, ffmpeg.InputURL(0), len(packet)*bitrateStep, ffmpeg.OutputURL(0)))
	cmd := ffmpeg.Command{Name: "audio to Opus", Account: c.account, Args: args, Outputs: 1, Urgent: true}
	timeouts := ffmpeg.Timeouts{Startup: converterStartup, Stall: converterStall, Continuous: true}
	write := func(ctx context.Context, child *ffmpeg.Conversion) error { return c.feed(ctx, child, first) }
	return c.tool.Convert(ctx, cmd, timeouts, write, func(_ context.Context, child *ffmpeg.Conversion) error {
		from := first.PTS - opusDelay
		for pts := from; ; pts += opusDuration {
			if _, err := io.ReadFull(child.Out[0], packet); err != nil {
				return fmt.Errorf("read from ffmpeg: %w", err)
			}
			child.Responded()
			c.failing.Store(false)
			if c.skipsBacklog {
				from, c.skipsBacklog = time.Duration(c.queued.Load())-maxBacklog, false
			}
			if pts >= from {
				c.emit(pts, packet)
			}
			c.emitted.Store(int64(pts))
		}
	})
}

// feed writes frames to ffmpeg, beginning with first. It ends at a long gap, which ffmpeg would
// fill with a burst of silence.
func (c *converter) feed(ctx context.Context, to io.Writer, first bridge.Frame) error {
	format := first.Format
	w, err := frameio.NewMatroskaWriter(to, converterTrack(format))
	if err != nil {
		return err
	}
	paused := time.NewTimer(time.Hour)
	defer paused.Stop()
	for f, last := first, first.PTS; sameAudio(f.Format, format) && f.PTS-last <= maxStep; {
		last = max(last, f.PTS)
		if err := w.Write((origin + last - first.PTS).Milliseconds(), true, converterData(f)); err != nil {
			return fmt.Errorf("write to ffmpeg: %w", err)
		}
		paused.Reset(converterStall - time.Second) // before the watchdog blames ffmpeg
		select {
		case f = <-c.in:
			c.dequeued(f)
		case <-paused.C:
			return ffmpeg.ErrInterrupted
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ffmpeg.ErrInterrupted
}

func sameAudio(a, b *bridge.Format) bool {
	return a.Codec == b.Codec && a.Rate == b.Rate && a.Channels == b.Channels && bytes.Equal(a.Config, b.Config)
}
