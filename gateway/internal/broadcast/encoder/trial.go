package encoder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// The trial encodes a short clip with the options of a real job, and decodes the result.
const (
	trialWidth, trialHeight = 640, 360
	trialFPS                = 25
	trialFrames             = 20
	trialKeyframe           = 15 // a forced one
	trialPixels             = trialWidth * trialHeight * trialFrames

	trialTimeout = 30 * time.Second
	// trialRetry is how long a failure is remembered. A device may only have been busy.
	trialRetry = 30 * time.Second
	// The pause before a successful trial is repeated doubles from this to trialRetry.
	firstPause = 2 * time.Second
)

// trial holds the result for one codec.
type trial struct {
	running chan struct{} // a semaphore
	result  atomic.Pointer[trialResult]
}

type trialResult struct {
	speed Speed
	err   error
	at    time.Time
	pause time.Duration // before Remeasure repeats the trial
}

func newTrial() *trial { return &trial{running: make(chan struct{}, 1)} }

// current returns the result, or nil if there is none or it has expired.
func (t *trial) current() *trialResult {
	if r := t.result.Load(); r != nil && (r.err == nil || time.Since(r.at) < trialRetry) {
		return r
	}
	return nil
}

// Known returns what is known about a codec's encoder without running ffmpeg. Before the
// trial that is a zero Speed, and an error only if the program is missing.
func (l *Local) Known(codec string) (Speed, error) {
	if _, err := l.tool.Path(); err != nil {
		return Speed{}, err
	}
	if r := l.trials[codec].current(); r != nil {
		return r.speed, r.err
	}
	return Speed{}, nil
}

// Speed returns the speed of the encoder for frames.H264 or frames.VP8. The first call
// runs the trial. An error wraps ffmpeg.ErrMissing, ErrNoEncoder, ErrEncoderFailed or
// ctx's error.
func (l *Local) Speed(ctx context.Context, codec string) (Speed, error) {
	t := l.trials[codec]
	if t == nil {
		return Speed{}, fmt.Errorf("%w for %.16q", ErrNoEncoder, codec)
	}
	if r := t.current(); r != nil { // without waiting for Remeasure
		return r.speed, r.err
	}
	select {
	case t.running <- struct{}{}:
		defer func() { <-t.running }()
	case <-ctx.Done():
		return Speed{}, ctx.Err()
	}
	if r := t.current(); r != nil {
		return r.speed, r.err
	}
	speed, err := l.runTrial(ctx, codec)
	if ctx.Err() != nil {
		return Speed{}, ctx.Err()
	}
	if errors.Is(err, ffmpeg.ErrMissing) { // which the tool remembers itself
		return Speed{}, err
	}
	// A node that refuses a job has no other place to say so if another node takes it.
	if previous := t.result.Swap(&trialResult{speed, err, time.Now(), firstPause}); err == nil {
		l.cfg.Log.Info("encoder measured", "encoder", l.encoderFor(codec), "pixels_per_second", int64(speed.Encode))
	} else if previous == nil {
		l.cfg.Log.Warn("encoder does not work", "encoder", l.encoderFor(codec), "error", err)
	}
	return speed, err
}

// Remeasure repeats a successful trial, unless one is running or recent, and keeps the
// better figures: a busy machine can make an encoder seem slower, but never faster.
func (l *Local) Remeasure(ctx context.Context, codec string) {
	t := l.trials[codec]
	select {
	case t.running <- struct{}{}:
		defer func() { <-t.running }()
	default:
		return
	}
	r := t.current()
	if r == nil || r.err != nil || time.Since(r.at) < r.pause {
		return
	}
	s, _ := l.runTrial(ctx, codec) // a failure has a speed of zero
	best := Speed{max(s.Encode, r.speed.Encode), max(s.Decode, r.speed.Decode), max(s.Device, r.speed.Device)}
	t.result.Store(&trialResult{speed: best, at: time.Now(), pause: min(2*r.pause, trialRetry)})
}

func (l *Local) runTrial(ctx context.Context, codec string) (Speed, error) {
	info, err := l.tool.Probe(ctx)
	if err != nil {
		return Speed{}, err
	}
	name := l.encoderFor(codec)
	if !info.HasEncoder(name) {
		return Speed{}, fmt.Errorf("%w %s; %s", ErrNoEncoder, name, DescribeEncoders(info))
	}
	if oldVersion.MatchString(info.Version) {
		return Speed{}, fmt.Errorf("%w: %s is version %s, want 5.1 or newer", ErrEncoderFailed, info.Path, info.Version)
	}
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	clip, speed, err := l.trialEncode(ctx, codec)
	if err == nil {
		err = clip.check()
	}
	if err == nil {
		speed.Decode, err = l.trialDecode(ctx, clip)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("it did not finish within %v", trialTimeout)
		}
		// The cause is only text, so that it cannot be taken for another reason.
		return Speed{}, fmt.Errorf("%w with %s: %s", ErrEncoderFailed, name, err.Error())
	}
	return speed, nil
}

// trialClip is the output of the trial encode.
type trialClip struct {
	track   frames.Track
	packets []frameio.Packet
}

func (l *Local) trialEncode(ctx context.Context, codec string) (clip trialClip, speed Speed, err error) {
	device, output := l.outputArgs(Video{
		Codec: codec, Rung: Rung{trialWidth, trialHeight, 700_000}, FPS: trialFPS,
		ForceKeys: fmt.Sprintf("expr:eq(n,%d)", trialKeyframe),
	})
	input := strings.Fields(fmt.Sprintf("-f rawvideo -pixel_format yuv420p -video_size %dx%d -framerate %d -i", trialWidth, trialHeight, trialFPS))
	args := slices.Concat(device, ffmpeg.PixelLimit(trialWidth*trialHeight), input, []string{ffmpeg.InputURL(0)}, output, []string{ffmpeg.OutputURL(0)})
	var first, last time.Time
	cpu, err := l.benchmark(ctx, args, writeTrialPictures, func(out io.Reader) error {
		r := newPacketReader(codec, out)
		for range trialFrames + 1 {
			p, err := r.Read()
			if errors.Is(err, io.EOF) {
				clip.track = frames.Track{Kind: "video", Codec: codec, Width: trialWidth, Height: trialHeight, Config: r.Config()}
				return nil
			} else if err != nil {
				return err
			}
			last = time.Now()
			if first.IsZero() {
				first = last
			}
			clip.packets = append(clip.packets, p)
		}
		return errors.New("it adds frames")
	})
	if err != nil {
		return clip, speed, err
	}
	speed.Encode = trialPixels / cpu
	if !isSoftware(l.encoderFor(codec)) {
		speed.Device = trialPixels / max(last.Sub(first), time.Millisecond).Seconds()
	}
	return clip, speed, nil
}

// check returns an error unless WebRTC viewers could play the clip and switch to it.
func (c trialClip) check() error {
	switch {
	case len(c.packets) != trialFrames:
		return fmt.Errorf("it made %d frames of %d", len(c.packets), trialFrames)
	case !slices.IsSortedFunc(c.packets, func(a, b frameio.Packet) int { return int(a.Millis - b.Millis) }):
		return errors.New("it makes B-frames, which WebRTC viewers cannot play")
	case !c.packets[0].Key || !c.packets[trialKeyframe].Key:
		return errors.New("it does not make a keyframe on request")
	}
	return nil
}

func (l *Local) trialDecode(ctx context.Context, clip trialClip) (pixelsPerSecond float64, err error) {
	// Decoding is so fast that one pass would mostly measure the setup.
	const passes = 4
	decoder, err := l.Decoder(ctx, clip.track.Codec)
	if err != nil {
		return 0, err
	}
	args := append(inputArgs(decoder, trialWidth*trialHeight, ffmpeg.InputURL(0)), "-fps_mode", "passthrough", "-f", "null", ffmpeg.OutputURL(0))
	write := func(in io.Writer) error {
		w, err := frameio.NewMatroskaWriter(in, clip.track)
		for i := 0; err == nil && i < passes*trialFrames; i++ {
			p := clip.packets[i%trialFrames]
			err = w.Write(int64(i*1000/trialFPS), p.Key, p.Data)
		}
		return err
	}
	cpu, err := l.benchmark(ctx, args, write, func(io.Reader) error { return nil })
	return passes * trialPixels / cpu, err
}

var (
	oldVersion = regexp.MustCompile(`^n?(?:[0-4]\.|5\.0)`)
	benchLine  = regexp.MustCompile(`bench: utime=([0-9.]+)s stime=([0-9.]+)s`)
	errorLine  = regexp.MustCompile(`\[(?:error|fatal)\] (.+)`)
)

// benchmark runs ffmpeg to its end, and returns the CPU seconds that it reports. Unlike
// those of the process, they exclude loading the program.
func (l *Local) benchmark(ctx context.Context, args []string, write func(io.Writer) error, read func(io.Reader) error) (float64, error) {
	args = append([]string{"-nostdin", "-hide_banner", "-nostats", "-v", "level+info", "-benchmark", "-filter_threads", "1"}, args...)
	p, err := l.tool.Start(ctx, ffmpeg.Command{Name: "trial", Args: args, Inputs: 1, Outputs: 1, Check: true})
	if err != nil {
		return 0, err
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	defer p.Kill()
	defer context.AfterFunc(ctx, p.Kill)() // a daemon of a wrapper script may keep the pipe open
	writer.Go(func() {
		_ = write(p.In[0]) // fails only if ffmpeg has, which says why
		_ = p.In[0].Close()
	})
	if err := read(p.Out[0]); err != nil {
		return 0, err
	}
	if exit, failed := errors.AsType[*ffmpeg.ExitError](p.Wait()); failed {
		causes := []string{exit.Err.Error()}
		for _, m := range errorLine.FindAllStringSubmatch(exit.Stderr, 3) {
			causes = append(causes, strings.TrimSpace(m[1]))
		}
		return 0, errors.New(strings.Join(causes, "; "))
	}
	m := benchLine.FindStringSubmatch(p.Stderr())
	if m == nil {
		return 0, errors.New("ffmpeg did not report its CPU time; a wrapper script must pass on its standard error")
	}
	user, _ := strconv.ParseFloat(m[1], 64)
	system, _ := strconv.ParseFloat(m[2], 64)
	return max(user+system, 0.001), nil
}

// writeTrialPictures writes a textured picture whose halves pan in opposite directions,
// so that the encoder has detail and motion to work on.
func writeTrialPictures(w io.Writer) error {
	const lumaSize, step = trialWidth * trialHeight, 3
	const stride = trialWidth + step*trialFrames
	random := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // every trial must encode the same clip
	texture := make([]byte, stride*trialHeight)
	for i := range texture {
		x, y := i%stride, i/stride
		texture[i] = byte(48 + (x/24*37+y/20*59)%128 + (x+y)%32 + random.IntN(12))
	}
	picture := slices.Repeat([]byte{128}, lumaSize*3/2)
	for n := range trialFrames {
		for y := range trialHeight {
			shift := step * n
			if y >= trialHeight/2 {
				shift = step*trialFrames - shift
			}
			copy(picture[y*trialWidth:(y+1)*trialWidth], texture[y*stride+shift:])
		}
		if _, err := w.Write(picture); err != nil {
			return err
		}
	}
	return nil
}
