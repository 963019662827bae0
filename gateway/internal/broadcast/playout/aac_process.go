package playout

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

const (
	aacArgs = "-nostdin -v error -probesize 32 -analyzeduration 0 -threads 1 -copyts -protocol_whitelist pipe -f matroska -i %s " +
		"-af aresample=%d:async=1 -ac %d -c:a aac -aac_coder fast -b:a 128k -flush_packets 1 -f flv -flvflags no_duration_filesize %s"
	// AACBitrate is the encoder's rate in bit/s.
	AACBitrate = 128000

	// aacOrigin leaves room for the encoder's delay: FLV has no negative times.
	aacOrigin = 10 * time.Second
	aacQueue  = 512 // frames in each direction
	// How long ffmpeg may produce nothing, at first and later.
	aacStartup, aacStall         = 20 * time.Second, 5 * time.Second
	aacMinBackoff, aacMaxBackoff = time.Second, 30 * time.Second
)

// aacProcess converts a stream without holes to AAC, and restarts ffmpeg when it fails.
type aacProcess struct {
	tool     *ffmpeg.Tool
	room     string // is charged for the process
	log      *slog.Logger
	from, to *frames.Track
	origin   time.Duration // ffmpeg's time of a process's first input
	// These are of type time.Duration.
	patience atomic.Int64 // is added to aacStall
	emitted  atomic.Int64 // the end of the last output

	in      chan AudioFrame
	emit    func(AudioFrame)
	abandon func() // empties in; the input so far gets no further output
}

// run encodes until ctx ends.
func (e *aacProcess) run(ctx context.Context) {
	ffmpeg.Supervisor{
		MinBackoff: aacMinBackoff, MaxBackoff: aacMaxBackoff,
		Attempt: e.encode,
		Failed: func(err error) {
			e.log.Warn("the audio is silent until its encoder has restarted", "room", e.room, "error", err)
			e.abandon()
		},
		AfterPause: e.abandon, // silence has taken the place of the input
	}.Run(ctx)
}

// encode runs one process and returns why it ended.
func (e *aacProcess) encode(ctx context.Context) error {
	var first AudioFrame
	select {
	case first = <-e.in:
	case <-ctx.Done():
		return ctx.Err()
	}
	args := strings.Fields(fmt.Sprintf(aacArgs, ffmpeg.InputURL(0), e.to.Rate, e.to.Channels, ffmpeg.OutputURL(0)))
	cmd := ffmpeg.Command{Name: "audio to AAC", Room: e.room, Args: args, Outputs: 1, Urgent: true}
	timeouts := ffmpeg.Timeouts{Startup: aacStartup, Stall: aacStall}
	write := func(ctx context.Context, c *ffmpeg.Conversion) error { return e.feed(ctx, c, first) }
	read := func(_ context.Context, c *ffmpeg.Conversion) error { return e.collect(c, first.At) }
	return e.tool.Convert(ctx, cmd, timeouts, write, read)
}

// feed writes frames to ffmpeg, beginning with first.
func (e *aacProcess) feed(ctx context.Context, c *ffmpeg.Conversion, first AudioFrame) error {
	batch := bufio.NewWriter(c) // DVR brings many frames at once, and each write would wake ffmpeg
	w, err := frameio.NewMatroskaWriter(batch, *e.from)
	if err != nil {
		return err
	}
	for f := first; ; {
		err := w.Write((e.origin + f.At - first.At).Milliseconds(), true, f.Data)
		if err == nil && len(e.in) == 0 {
			err = batch.Flush()
		}
		if err != nil {
			return fmt.Errorf("writing to ffmpeg: %w", err)
		}
		if emitted := time.Duration(e.emitted.Load()); emitted > first.At && f.At-emitted < AACDelay {
			c.Responded() // no output is overdue, however long the input pauses now
		}
		select {
		case f = <-e.in:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// collect reads ffmpeg's frames. It counts samples, because FLV's times are rounded and
// wrap. The first frame is the encoder's delay, and ends where the input began.
func (e *aacProcess) collect(c *ffmpeg.Conversion, start time.Duration) error {
	r := frameio.NewFLVReader(c.Out[0])
	for position := int64(-aac.FrameLength); ; position += aac.FrameLength {
		p, err := r.Read()
		if err != nil {
			return fmt.Errorf("reading from ffmpeg: %w", err)
		}
		c.SetStall(aacStall + time.Duration(e.patience.Load()))
		c.Responded()
		f := AudioFrame{At: start + rtptime.Duration(position, int64(e.to.Rate)), Duration: e.to.Duration(p.Data), Data: p.Data}
		e.emitted.Store(int64(f.At + f.Duration))
		e.emit(f)
	}
}
