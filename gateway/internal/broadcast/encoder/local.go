package encoder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Local runs jobs on this node. It is safe for concurrent use.
type Local struct {
	tool    *ffmpeg.Tool
	cfg     Config
	options []option          // of Config.Args
	trials  map[string]*trial // by codec; the map is read-only
}

// New returns a Local, or an error for an invalid Config. It does no I/O.
func New(tool *ffmpeg.Tool, cfg Config) (*Local, error) {
	options, err := parseOptions(cfg.Args)
	if err = errors.Join(CheckName(cfg.Encoder), err); err != nil {
		return nil, err
	}
	cfg.Encoder, cfg.MaxPixels = cmp.Or(cfg.Encoder, DefaultEncoder), cmp.Or(cfg.MaxPixels, DefaultMaxPixels)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	return &Local{tool: tool, cfg: cfg, options: options, trials: map[string]*trial{frames.H264: newTrial(), frames.VP8: newTrial()}}, nil
}

// MaxPixels returns the size of the largest source, as width times height.
func (l *Local) MaxPixels() int { return l.cfg.MaxPixels }

func (l *Local) encoderFor(codec string) string {
	if codec == frames.VP8 {
		return vp8Encoder
	}
	return l.cfg.Encoder
}

// CheckSize returns an error that wraps ErrTooLarge if t exceeds MaxPixels.
func (l *Local) CheckSize(t frames.Track) error {
	if int64(t.Width)*int64(t.Height) > int64(l.cfg.MaxPixels) {
		return fmt.Errorf("%w: %dx%d exceeds --transcode-max-pixels (%d)", ErrTooLarge, t.Width, t.Height, l.cfg.MaxPixels)
	}
	return nil
}

// InputArgs returns the arguments, up to and including -i and url, that make ffmpeg
// decode video from a frameio.MatroskaWriter without delay.
func (l *Local) InputArgs(ctx context.Context, t frames.Track, url string) ([]string, error) {
	if err := cmp.Or(validateSource(t), l.CheckSize(t)); err != nil {
		return nil, err
	}
	decoder, err := l.Decoder(ctx, t.Codec)
	if err != nil {
		return nil, err
	}
	return inputArgs(decoder, l.cfg.MaxPixels, url), nil
}

// Decoder returns ffmpeg's name of the decoder for a video codec.
func (l *Local) Decoder(ctx context.Context, codec string) (string, error) {
	info, err := l.tool.Probe(ctx)
	if err != nil {
		return "", err
	}
	names := decoders[codec]
	i := slices.IndexFunc(names, info.HasDecoder)
	if i < 0 {
		return "", fmt.Errorf("%w for %s (%s)", ErrNoDecoder, codec, strings.Join(names, " or "))
	}
	return names[i], nil
}

// VideoArgs returns the arguments of one output without its URL: the filters, the
// encoder, and the muxer, which is FLV for H264 and IVF for VP8. The first call for a
// codec runs the trial encode.
func (l *Local) VideoArgs(ctx context.Context, v Video) ([]string, error) {
	if err := v.validate(); err != nil {
		return nil, err
	}
	if _, err := l.Speed(ctx, v.Codec); err != nil {
		return nil, err
	}
	device, output := l.outputArgs(v)
	return append(device, output...), nil
}

// Check returns the speed of a job's encoder, or the reason why the job cannot run here.
func (l *Local) Check(ctx context.Context, s Spec) (Speed, error) {
	if err := cmp.Or(s.Validate(), l.CheckSize(s.Source)); err != nil {
		return Speed{}, err
	}
	if _, err := l.Decoder(ctx, s.Source.Codec); err != nil {
		return Speed{}, err
	}
	return l.Speed(ctx, s.Codec)
}

// Args returns ffmpeg's arguments for a job, with the URLs of package ffmpeg.
func (l *Local) Args(ctx context.Context, s Spec) ([]string, error) {
	if _, err := l.Check(ctx, s); err != nil {
		return nil, err
	}
	input, err := l.InputArgs(ctx, s.Source, ffmpeg.InputURL(0))
	if err != nil {
		return nil, err
	}
	device, _ := l.outputArgs(s.video(s.Rungs[0]))
	// Scaling costs about a quarter of encoding.
	scalers := strconv.Itoa(threads(s.Source.Width, s.Source.Height, s.FPS/4))
	args := slices.Concat([]string{"-nostdin", "-v", "error", "-filter_threads", scalers}, device, input)
	for i, r := range s.Rungs {
		_, output := l.outputArgs(s.video(r))
		args = append(append(args, output...), ffmpeg.OutputURL(i))
	}
	return args, nil
}

// Missing names the codecs, other than the H264 encoder, that an ffmpeg lacks.
func Missing(info ffmpeg.Info) (list []string) {
	if !info.HasEncoder(vp8Encoder) {
		list = append(list, "the VP8 encoder "+vp8Encoder)
	}
	if !info.HasEncoder("aac") {
		list = append(list, "the AAC encoder")
	}
	if !info.HasDecoder("aac") || !info.HasEncoder("libopus") {
		list = append(list, "the AAC decoder or libopus, for audio from RTMP and SRT")
	}
	for _, codec := range slices.Sorted(maps.Keys(decoders)) {
		if !slices.ContainsFunc(decoders[codec], info.HasDecoder) {
			list = append(list, "a decoder for "+codec)
		}
	}
	return list
}
