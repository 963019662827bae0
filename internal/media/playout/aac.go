package playout

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frameio"
	"github.com/sluicemedia/sluice/recording/frames"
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

// aacInput is a frame for the encoder.
type aacInput struct {
	AudioFrame
	track *frames.Track
}

// AACEncoder converts a stream without holes to AAC, and restarts ffmpeg when it fails.
type AACEncoder struct {
	format  *frames.Track
	tool    *ffmpeg.Tool
	name    string          // of the child process
	account *memory.Account // is charged for the process
	log     *slog.Logger
	in      chan aacInput
	out     chan AudioFrame

	origin   time.Duration // ffmpeg's time of a process's first input
	pause    time.Duration // see AllowPauses
	encoding bool          // the last frame was queued; only Write uses it
}

// NewAACEncoder returns an encoder of an AACTrack. name says in logs what it is for.
func NewAACEncoder(format *frames.Track, tool *ffmpeg.Tool, name string, account *memory.Account, log *slog.Logger) *AACEncoder {
	return &AACEncoder{format: format, tool: tool, name: name, account: account, log: log, in: make(chan aacInput, aacQueue), out: make(chan AudioFrame, aacQueue), origin: aacOrigin}
}

// Write queues a frame, or drops it if ffmpeg is not reading. It returns false for a frame that
// already has the encoder's format. The caller uses that unchanged, and ffmpeg ends.
func (e *AACEncoder) Write(track *frames.Track, f AudioFrame) (taken bool) {
	taken = !SameAudio(track, e.format)
	if taken || e.encoding {
		select {
		case e.in <- aacInput{f, track}:
			e.encoding = taken
		default:
		}
	}
	return taken
}

// AllowPauses keeps ffmpeg running while its input pauses for up to d. Call it before Run.
func (e *AACEncoder) AllowPauses(d time.Duration) { e.pause = d }

// IsFull reports whether Write would drop a frame.
func (e *AACEncoder) IsFull() bool { return len(e.in) == cap(e.in) }

// Frames returns the output. It has holes where ffmpeg has failed.
func (e *AACEncoder) Frames() <-chan AudioFrame { return e.out }

// Run encodes until ctx ends.
func (e *AACEncoder) Run(ctx context.Context) {
	ffmpeg.Supervisor{
		MinBackoff: aacMinBackoff, MaxBackoff: aacMaxBackoff,
		Attempt: e.encode,
		Failed: func(err error) {
			e.log.Warn("the audio is silent until its encoder has restarted", "encoder", e.name, "error", err)
		},
		AfterPause: func() {
			for len(e.in) > 0 { // silence has taken their place
				<-e.in
			}
		},
	}.Run(ctx)
}

// encode runs one process and returns why it ended.
func (e *AACEncoder) encode(ctx context.Context) error {
	var first aacInput
	select {
	case first = <-e.in:
	case <-ctx.Done():
		return ctx.Err()
	}
	if SameAudio(first.track, e.format) {
		return ffmpeg.ErrInterrupted
	}
	args := strings.Fields(fmt.Sprintf(aacArgs, ffmpeg.InputURL(0), e.format.Rate, e.format.Channels, ffmpeg.OutputURL(0)))
	cmd := ffmpeg.Command{Name: e.name, Account: e.account, Args: args, Outputs: 1, Urgent: true}
	timeouts := ffmpeg.Timeouts{Startup: aacStartup, Stall: aacStall + e.pause, Continuous: true}
	write := func(ctx context.Context, c *ffmpeg.Conversion) error { return e.feed(ctx, c, first) }
	read := func(ctx context.Context, c *ffmpeg.Conversion) error { return e.collect(ctx, c, first.At) }
	return e.tool.Convert(ctx, cmd, timeouts, write, read)
}

// feed writes frames to ffmpeg, beginning with first.
func (e *AACEncoder) feed(ctx context.Context, to io.Writer, first aacInput) error {
	w, err := frameio.NewMatroskaWriter(to, *first.track)
	if err != nil {
		return err
	}
	for f := first; SameAudio(f.track, first.track); {
		if err := w.Write((e.origin + f.At - first.At).Milliseconds(), true, f.Data); err != nil {
			return fmt.Errorf("writing to ffmpeg: %w", err)
		}
		select {
		case f = <-e.in:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ffmpeg.ErrInterrupted
}

// collect reads ffmpeg's frames. It counts samples, because FLV's times are rounded and
// wrap. The first frame is the encoder's delay, and ends where the input began.
func (e *AACEncoder) collect(ctx context.Context, c *ffmpeg.Conversion, start time.Duration) error {
	r := frameio.NewFLVReader(c.Out[0])
	for position := int64(-aac.FrameLength); ; position += aac.FrameLength {
		p, err := r.Read()
		if err != nil {
			return fmt.Errorf("reading from ffmpeg: %w", err)
		}
		c.Responded()
		select {
		case e.out <- AudioFrame{At: start + rtptime.Duration(position, int64(e.format.Rate)), Duration: e.format.Duration(p.Data), Data: p.Data}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
