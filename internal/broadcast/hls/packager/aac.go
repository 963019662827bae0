package packager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/broadcast/frameio"
	"github.com/sluicemedia/sluice/recording/frames"
)

const (
	aacArgs = "-nostdin -v error -probesize 32 -analyzeduration 0 -threads 1 -copyts -protocol_whitelist pipe -f matroska -i %s " +
		"-af aresample=48000:async=1 -ac 2 -c:a aac -aac_coder fast -b:a 128k -flush_packets 1 -f flv -flvflags no_duration_filesize %s"
	aacBitrate = 128000

	// aacOrigin leaves room for the encoder's delay: FLV has no negative times.
	aacOrigin = 10 * time.Second
	aacQueue  = 512 // frames in each direction
	// aacStall is how long ffmpeg may produce nothing; its input never pauses. It gets longer
	// for the first frame, because starting again would not help a busy node.
	aacStartup                   = 20 * time.Second
	aacStall                     = 5 * time.Second
	aacMinBackoff, aacMaxBackoff = time.Second, 30 * time.Second
)

var (
	errAACStalled  = errors.New("ffmpeg has stopped producing audio")
	errAudioFormat = errors.New("the audio format has changed")
)

// aacInput is a frame for the encoder.
type aacInput struct {
	audioFrame
	track *frames.Track
}

// aacEncoder converts a stream without holes to AAC, and restarts ffmpeg when it fails.
type aacEncoder struct {
	tool *ffmpeg.Tool
	room string // is charged for the memory
	log  *slog.Logger
	in   chan aacInput
	out  chan audioFrame

	origin time.Duration // ffmpeg's time of a process's first input
}

func newAACEncoder(tool *ffmpeg.Tool, room string, log *slog.Logger) *aacEncoder {
	return &aacEncoder{tool: tool, room: room, log: log, in: make(chan aacInput, aacQueue), out: make(chan audioFrame, aacQueue), origin: aacOrigin}
}

// write queues a frame, or drops it if ffmpeg is not reading.
func (e *aacEncoder) write(track *frames.Track, f audioFrame) {
	select {
	case e.in <- aacInput{f, track}:
	default:
	}
}

// run encodes until ctx ends.
func (e *aacEncoder) run(ctx context.Context) {
	for failures := 0; ; {
		began := time.Now()
		err := e.encode(ctx)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errAudioFormat) {
			continue
		}
		if failures++; time.Since(began) > aacMaxBackoff {
			failures = 1
		}
		e.log.Warn("the HLS audio is silent until its encoder has restarted", "error", err)
		if retry.Sleep(ctx, retry.Backoff(aacMinBackoff, aacMaxBackoff, failures)) != nil {
			return
		}
		for len(e.in) > 0 { // silence has taken their place
			<-e.in
		}
	}
}

// encode runs one process and returns why it ended.
func (e *aacEncoder) encode(ctx context.Context) error {
	var first aacInput
	select {
	case first = <-e.in:
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	args := strings.Fields(fmt.Sprintf(aacArgs, ffmpeg.InputURL(0), ffmpeg.OutputURL(0)))
	process, err := e.tool.Start(ctx, ffmpeg.Command{Name: "HLS audio", Room: e.room, Args: args, Inputs: 1, Outputs: 1})
	if err != nil {
		return err
	}
	watchdog := time.AfterFunc(aacStartup, func() { stop(errAACStalled) })
	defer watchdog.Stop()
	var wg sync.WaitGroup
	wg.Go(func() { stop(e.feed(ctx, process, first)) })
	wg.Go(func() { stop(e.collect(ctx, process, first.at, watchdog)) })
	<-ctx.Done()
	process.Kill()
	wg.Wait()
	return errors.Join(context.Cause(ctx), process.Wait())
}

// feed writes frames to ffmpeg, beginning with first.
func (e *aacEncoder) feed(ctx context.Context, process *ffmpeg.Process, first aacInput) error {
	w, err := frameio.NewMatroskaWriter(process.In[0], *first.track)
	if err != nil {
		return err
	}
	for f := first; f.track.Codec == first.track.Codec && f.track.Channels == first.track.Channels; {
		if err := w.Write((e.origin + f.at - first.at).Milliseconds(), true, f.data); err != nil {
			return fmt.Errorf("writing to ffmpeg: %w", err)
		}
		select {
		case f = <-e.in:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errAudioFormat
}

// collect reads ffmpeg's frames. It counts samples, because FLV's times are rounded and
// wrap. The first frame is the encoder's delay, and ends where the input began.
func (e *aacEncoder) collect(ctx context.Context, process *ffmpeg.Process, start time.Duration, watchdog *time.Timer) error {
	r := frameio.NewFLVReader(process.Out[0])
	for position := int64(-aacLength); ; position += aacLength {
		p, err := r.Read()
		if err != nil {
			return fmt.Errorf("reading from ffmpeg: %w", err)
		}
		watchdog.Reset(aacStall)
		select {
		case e.out <- audioFrame{at: start + audioTime(position), duration: audioTime(aacLength), data: p.Data}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
