package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

func (c *Config) encoder(node string, log *slog.Logger) encoder.Config {
	return encoder.Config{Node: node, Encoder: c.TranscodeEncoder, Args: c.TranscodeEncoderArgs, MaxPixels: c.TranscodeMaxPixels, Log: log}
}

func checkWorkers(c *Config) error {
	var slotsErr, pixelsErr error
	if c.TranscodeSlots < -1 {
		slotsErr = fmt.Errorf("%d is not a number of jobs, 0 (measured) or -1 (none)", c.TranscodeSlots)
	}
	if c.TranscodeMaxPixels < 0 {
		pixelsErr = fmt.Errorf("%d is negative", c.TranscodeMaxPixels)
	}
	return errors.Join(
		settingError("transcode-encoder", encoder.CheckName(c.TranscodeEncoder)),
		settingError("transcode-encoder-args", encoder.CheckArgs(c.TranscodeEncoderArgs)),
		settingError("transcode-slots", slotsErr), settingError("transcode-max-pixels", pixelsErr))
}

// expectsFFmpeg reports whether a setting shows that the operator relies on ffmpeg.
func (c *Config) expectsFFmpeg() bool {
	return isSet(c.FFmpeg) || cmp.Or(c.TranscodeEncoder, encoder.DefaultEncoder) != encoder.DefaultEncoder ||
		c.TranscodeEncoderArgs != "" || c.TranscodeSlots > 0
}

// missesFFmpeg reports whether the lack of ffmpeg deserves a warning. It does unless the
// operator has turned off both ffmpeg and the ports of the encoders that need it.
func (c *Config) missesFFmpeg() bool {
	return c.FFmpeg != ffmpeg.Off || c.expectsFFmpeg() || isSet(c.rtmpAddress()) || isSet(c.SRT)
}

// examineFFmpeg probes ffmpeg and runs the trial encode. ffmpeg is optional, so a problem
// is a fault only if the settings expect it to work.
func (c *Config) examineFFmpeg(ctx context.Context) []doctor.Result {
	tool, failure := ffmpeg.New(c.FFmpeg, nil), doctor.Warning
	if c.expectsFFmpeg() {
		failure = doctor.Fault
	} else if _, err := tool.Path(); err != nil && c.missesFFmpeg() {
		return []doctor.Result{{Verdict: doctor.Warning, Seen: ffmpeg.Consequences, Remedy: ffmpeg.RemedyFor(err)}}
	} else if err != nil {
		return []doctor.Result{{Verdict: doctor.OK, Seen: "not in use, so this node has no transcoding, AAC encoder, mixes or thumbnails, and cannot convert audio from RTMP and SRT"}}
	}
	info, err := tool.Probe(ctx)
	if err != nil {
		return []doctor.Result{{Verdict: failure, Seen: err.Error(), Remedy: ffmpeg.RemedyFor(err)}}
	}
	results := []doctor.Result{{Verdict: doctor.OK, Target: info.Path, Seen: "version " + info.Version + "; " + encoder.DescribeEncoders(info)}}
	local, err := encoder.New(tool, c.encoder("", nil))
	if err != nil {
		return results // the check of the settings reports it
	}
	trial := doctor.Result{Verdict: doctor.OK, Target: cmp.Or(c.TranscodeEncoder, encoder.DefaultEncoder)}
	if speed, err := local.Speed(ctx, frames.H264); err != nil {
		trial.Verdict, trial.Seen = failure, err.Error()
		trial.Remedy = "check --transcode-encoder, --transcode-encoder-args and the access to the device: docs/transcoding.md#capacity"
	} else {
		trial.Seen = speed.String()
	}
	results = append(results, trial)
	for _, missing := range encoder.Missing(info) {
		results = append(results, doctor.Result{Verdict: doctor.Warning, Seen: "ffmpeg lacks " + missing, Remedy: "install a fuller build, such as Debian's"})
	}
	return results
}

// ffmpegWarnings returns the faults of examineFFmpeg. With the default settings there are
// none, and ffmpeg is not run.
func (c *Config) ffmpegWarnings(ctx context.Context) (warnings []error) {
	if !c.expectsFFmpeg() {
		return nil
	}
	for _, r := range c.examineFFmpeg(ctx) {
		if r.Verdict != doctor.OK {
			warnings = append(warnings, fmt.Errorf("ffmpeg: %s", r.Seen))
		}
	}
	return warnings
}
