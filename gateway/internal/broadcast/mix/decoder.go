package mix

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/workers"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// maxBacklog is how far a decoder may fall behind before it skips to the present.
	maxBacklog = 2 * time.Second
	// minDecoderLife keeps a publisher that changes its size all the time from starting
	// a process for each frame.
	minDecoderLife = time.Second
	// maxSkew is how far a capture time may be from the frame's arrival. The SFU keeps a
	// track's clock closer than this, so only frames from before a clock reset exceed it.
	maxSkew = 20 * time.Second
	// maxAudioFrame limits one piece of decoded audio, in bytes. It is a second.
	maxAudioFrame = sampleRate * sampleSize
	// maxPTS is five years of samples, and as milliseconds it still fits a time.Duration.
	maxPTS = 1 << 43
)

// errResize ends a video decoder so that another can continue at the same keyframe.
var errResize = errors.New("the size or the color has changed")

// decoder decodes one track into its source.
type decoder struct {
	*mixer
	source *source
	track  *sfu.Track
}

// tap reads the frames of a track.
type tap struct {
	*frameio.Reader
	opened time.Time
	frame  frameio.Frame // the next one to decode
	format frames.Track  // of frame
	shape  size          // of frame as it is displayed, before its rotation
}

// open starts reading the track, and waits for its first frame.
func (d decoder) open(ctx context.Context) (*tap, error) {
	r, err := frameio.Tap(d.track, d.source.account)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", encoder.ErrNoDecoder, err)
	}
	t := &tap{Reader: r, opened: time.Now()}
	if err := t.next(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return t, nil
}

func (t *tap) next(ctx context.Context) (err error) {
	if arrived := t.frame.Arrived; arrived.After(t.opened) && time.Since(arrived) > maxBacklog {
		t.Skip()
	}
	t.frame, err = t.Read(ctx)
	if t.frame.Track != nil {
		t.format = *t.frame.Track
		pixelWidth, pixelHeight := t.format.PixelAspect()
		t.shape = size{max(t.format.Width*pixelWidth/pixelHeight, 1), t.format.Height}
	}
	return err
}

// feed writes frames to a child, with their capture times, until check refuses one.
func (d decoder) feed(ctx context.Context, t *tap, c *ffmpeg.Conversion, check func(ms int64) error) error {
	w, err := frameio.NewMatroskaWriter(c, t.format)
	for err == nil {
		ms := d.captureTime(t.frame, t.format.Rate).Milliseconds()
		if err = check(ms); err != nil {
			break
		}
		if err = w.Write(ms, t.frame.Key, t.frame.Data); err == nil {
			err = t.next(ctx)
		}
	}
	return err
}

// captureTime maps a frame's timestamp to the clock, as the SFU does for lip sync.
func (d decoder) captureTime(f frameio.Frame, rate uint32) time.Duration {
	now := time.Now()
	stamp, _, known := d.track.Moment(now)
	captured := d.clock.at(now) + rtptime.Duration32(int32(uint32(f.Time)-stamp), max(rate, 1))
	if arrived := d.clock.at(f.Arrived); !known || (captured-arrived).Abs() > maxSkew {
		captured = arrived
	}
	return max(captured, 0)
}

// decodeCommand returns a decoder's command. Raw media has no timestamps, so the filter graph
// yields each frame twice: [list] for a line of text with its time, and [raw] for its data.
func (d decoder) decodeCommand(input []string, graph, list, raw string) ffmpeg.Command {
	return ffmpeg.Command{Name: "mix decoder", Account: d.source.account, Outputs: 2, Args: slices.Concat(
		input, []string{"-filter_complex", graph},
		strings.Fields("-map [list] "+list+" -flush_packets 1 -f framecrc"), []string{ffmpeg.OutputURL(1)},
		strings.Fields("-map [raw] "+raw), []string{ffmpeg.OutputURL(0)},
	)}
}

// readListed returns the timestamp and the size of the next frame in the output of ffmpeg's
// framecrc muxer, whose lines are: stream, DTS, PTS, duration, size, checksum.
func readListed(list *bufio.Scanner) (pts int64, size int, err error) {
	for list.Scan() {
		if strings.HasPrefix(list.Text(), "#") {
			continue
		}
		if fields := strings.Split(list.Text(), ","); len(fields) >= 6 {
			pts, ptsErr := strconv.ParseInt(strings.TrimSpace(fields[2]), 10, 64)
			size, sizeErr := strconv.Atoi(strings.TrimSpace(fields[4]))
			if ptsErr == nil && sizeErr == nil && pts < maxPTS && size >= 0 && size <= maxAudioFrame {
				return max(pts, 0), size, nil
			}
		}
		return 0, 0, fmt.Errorf("unexpected line %.100q", list.Text())
	}
	return 0, 0, errors.Join(io.ErrUnexpectedEOF, list.Err())
}

// decodeAudio is an attempt.
func (d decoder) decodeAudio(ctx context.Context, running func()) error {
	t, err := d.open(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	const graph = "[0:a]aresample=48000,aformat=sample_fmts=s16:channel_layouts=stereo,asplit[list][raw]"
	cmd := d.decodeCommand(audioInput(), graph, "-c:a pcm_s16be", "-c:a pcm_s16be -flush_packets 1 -f s16be")
	write := func(ctx context.Context, c *ffmpeg.Conversion) error {
		return d.feed(ctx, t, c, func(int64) error { return nil })
	}
	return d.service.runChild(ctx, cmd, write, func(_ context.Context, c *ffmpeg.Conversion) error {
		var pcm []byte
		for list := bufio.NewScanner(c.Out[1]); ; {
			pts, n, err := readListed(list)
			if err != nil {
				return err
			}
			pcm = slices.Grow(pcm[:0], n)[:n]
			if _, err := io.ReadFull(c.Out[0], pcm); err != nil {
				return err
			}
			d.source.putSamples(pcm, rtptime.Duration(pts, sampleRate), d.clock.now())
			c.Responded()
			running()
		}
	})
}

// audioInput returns the options of an input that a frameio.MatroskaWriter writes audio to.
func audioInput() []string {
	return append(strings.Fields("-probesize 32 -analyzeduration 0 -threads 1 -copyts -protocol_whitelist pipe -f matroska -i"), ffmpeg.InputURL(0))
}

// decodeVideo is an attempt.
func (d decoder) decodeVideo(ctx context.Context, running func()) error {
	t, err := d.open(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	ctx, displace := context.WithCancelCause(ctx)
	defer displace(nil)
	held := &reservation{release: func() {}, displace: displace}
	for err = errResize; errors.Is(err, errResize); {
		err = d.decodeAtSize(ctx, t, held, running)
	}
	held.release()
	if cause := context.Cause(ctx); errors.Is(cause, workers.ErrNoCapacity) {
		err = cause
	}
	if !reasonOf(err).isFault() {
		d.source.clearVideo() // the picture would stay frozen
	}
	return err
}

// reservation is the capacity of a video decoder. It is kept when the layout changes, because
// a busy node might not grant it again.
type reservation struct {
	pixels   int
	release  func()
	displace func(cause error) // ends the attempt when the capacity is given to another
}

func (r *reservation) covers(format frames.Track) bool {
	return format.Width*format.Height <= 2*r.pixels
}

// reserve replaces a reservation that is too small.
func (d decoder) reserve(ctx context.Context, held *reservation, format frames.Track) error {
	if held.covers(format) {
		return nil
	}
	fps := min(max(d.track.Offer().Layer.FPS, frameRate), encoder.MaxFPS) // a new track has no rate yet
	release, err := d.cfg.Reserve(ctx, encoder.Spec{Room: d.room, Source: format, FPS: fps, Codec: frames.H264}, held.displace)
	if err != nil {
		return err
	}
	held.release()
	held.pixels, held.release = format.Width*format.Height, release
	return nil
}

// wantedSize returns the size at which the tap's frame fills its cell once it is upright.
func (d decoder) wantedSize(t *tap) size {
	rotation := t.frame.Rotation
	return t.shape.turned(rotation).fit(d.source.cellSize()).turned(rotation)
}

// decodeAtSize runs one process from the tap's keyframe on. It returns errResize at a keyframe
// that needs another output size, another color or much more capacity.
func (d decoder) decodeAtSize(ctx context.Context, t *tap, held *reservation, running func()) error {
	input, err := d.cfg.Encoder.InputArgs(ctx, t.format, ffmpeg.InputURL(0))
	if err != nil {
		return err
	}
	if err := d.reserve(ctx, held, t.format); err != nil {
		return err
	}
	out, began := d.wantedSize(t), time.Now()
	color := t.format.OuterColor()
	var turns rotations
	check := func(ms int64) error {
		turns.put(ms, t.frame.Rotation)
		if err := d.cfg.Encoder.CheckSize(t.format); err != nil {
			return err
		}
		switch fits := d.wantedSize(t) == out && held.covers(t.format); {
		case fits && t.format.OuterColor() == color, time.Since(began) < minDecoderLife:
		case t.frame.Key:
			return errResize
		default:
			d.track.RequestKeyframe()
		}
		return nil
	}
	const keep = "-fps_mode passthrough -enc_time_base 1:1000 -threads 1"
	graph := fmt.Sprintf("[0:v]%s,scale=%d:%d%s,split[list][raw]", ffmpeg.SetColor(color.Codes()), out.w, out.h, ffmpeg.ToBT601("bilinear"))
	cmd := d.decodeCommand(input, graph, keep+" -c:v wrapped_avframe", keep+" -flush_packets 1 -f rawvideo")
	write := func(ctx context.Context, c *ffmpeg.Conversion) error { return d.feed(ctx, t, c, check) }
	return d.service.runChild(ctx, cmd, write, func(_ context.Context, c *ffmpeg.Conversion) error {
		for list, p := bufio.NewScanner(c.Out[1]), newPicture(out); ; {
			pts, _, err := readListed(list)
			if err != nil {
				return err
			}
			if _, err := io.ReadFull(c.Out[0], p.data); err != nil {
				return err
			}
			p.captured, p.rotation = rtptime.Duration(pts, 1000), turns.at(pts)
			p = d.source.putPicture(p, d.clock.now())
			c.Responded()
			running()
		}
	})
}
