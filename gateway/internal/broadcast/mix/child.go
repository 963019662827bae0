package mix

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

const (
	// stallTimeout is how long a child may take to respond to input. At its start it may take
	// startFactor times as long.
	stallTimeout = 3 * time.Second
	startFactor  = 5
)

// runChild is ffmpeg.Tool.Convert with the options and timeouts of all children of a mix.
func (s *Service) runChild(ctx context.Context, cmd ffmpeg.Command, write, read func(context.Context, *ffmpeg.Conversion) error) error {
	cmd.Args = append([]string{"-nostdin", "-v", "error", "-filter_threads", "1", "-filter_complex_threads", "1"}, cmd.Args...)
	timeouts := ffmpeg.Timeouts{Startup: startFactor * s.stallTimeout, Stall: s.stallTimeout}
	return s.cfg.FFmpeg.Convert(ctx, cmd, timeouts, write, read)
}
