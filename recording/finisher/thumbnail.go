package finisher

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// thumbnailTimeout limits the run time of ffmpeg for one thumbnail.
	thumbnailTimeout = 10 * time.Second
	// maxJPEG is far above the size of any thumbnail, in bytes.
	maxJPEG = 4 << 20
)

// Thumbnail runs ffmpeg to create a JPEG of at most 480 by 480 pixels from an early keyframe of
// the part in dir, and sets p.Thumbnail. It does nothing for a part without video, and fails for
// video with more than maxPixels, as width times height. Zero means 4096 by 2160.
func Thumbnail(ctx context.Context, program string, maxPixels int, dir string, p *Part) error {
	if p.Tracks[0].Kind != spool.Video {
		return nil
	}
	jpeg, err := renderThumbnail(ctx, ffmpeg.New(program, nil).WithMaxPixels(maxPixels), dir, p)
	if err != nil {
		return fmt.Errorf("finisher: thumbnail of %s: %w", p.File, err)
	}
	name := fmt.Sprintf("%d.jpg", p.N)
	if err := spool.WriteFile(filepath.Join(dir, name), func(w io.Writer) error { _, err := w.Write(jpeg); return err }); err != nil {
		return fmt.Errorf("finisher: %w", err)
	}
	p.Thumbnail = name
	return nil
}

func renderThumbnail(ctx context.Context, tool *ffmpeg.Tool, dir string, p *Part) ([]byte, error) {
	if v := &p.Tracks[0]; v.Width*v.Height > tool.MaxPixels() {
		return nil, fmt.Errorf("%dx%d exceeds --transcode-max-pixels (%d)", v.Width, v.Height, tool.MaxPixels())
	}
	ctx, cancel := context.WithTimeout(ctx, thumbnailTimeout)
	defer cancel()
	process, err := tool.Start(ctx, ffmpeg.Command{Name: "recording thumbnail", Args: thumbnailArgs(dir, p), Outputs: 1})
	if err != nil {
		return nil, err
	}
	defer process.Kill()
	defer context.AfterFunc(ctx, process.Kill)() // a daemon of a wrapper script may keep the pipe open
	jpeg, err := io.ReadAll(io.LimitReader(process.Out[0], maxJPEG))
	if err = cmp.Or(process.Wait(), err); err == nil && len(jpeg) == 0 {
		err = fmt.Errorf("%w: %.200s", io.ErrUnexpectedEOF, process.Stderr())
	}
	return jpeg, err
}

func thumbnailArgs(dir string, p *Part) []string {
	video := &p.Tracks[0]
	at := min(p.Duration/3, 10_000) // the first frames of a camera are often dark
	// The file states one rotation, pixel aspect and color, but the manifest has those of each frame.
	rotation, aspect, changed := video.Rotation, 0.0, int64(0)
	for i, t := range video.Turns {
		if i == 0 {
			rotation = t.Rotation
		} else if t.At <= at {
			rotation, changed = t.Rotation, t.At
		}
	}
	var color bitstream.Color
	for i, e := range video.Epochs {
		if i == 0 {
			aspect, color = e.PixelAspect, e.Color
		} else if e.At <= at && (e.PixelAspect != aspect || e.Color != color) {
			aspect, color, changed = e.PixelAspect, e.Color, max(changed, e.At)
		}
	}
	seek := "-noaccurate_seek"
	if changed > 0 { // the keyframe may be from before that
		seek, at = "-accurate_seek", changed
	}
	width := fmt.Sprintf("iw*%f", cmp.Or(aspect, 1))
	if !slices.ContainsFunc(video.Epochs, func(e Epoch) bool { return e.PixelAspect != 0 }) {
		width = "iw*sar" // older spool files do not tell
	}
	scale := fmt.Sprintf("scale='max(1,round(%[1]s*%[2]s))':'max(1,round(ih*%[2]s))'", width, "min(1,480/max(ih,"+width+"))")
	return []string{
		"-nostdin", "-v", "error", "-threads", "1", "-noautorotate",
		seek, "-ss", fmt.Sprintf("%dms", at), "-i", "file:" + filepath.Join(dir, p.File), "-frames:v", "1",
		"-vf", "setpts=PTS-STARTPTS,sidedata=delete," + ffmpeg.SetColor(color.Codes()) + "," + scale + ffmpeg.ToJPEG + ",setsar=1," + ffmpeg.Rotate(rotation),
		"-pix_fmt", "yuvj420p", "-q:v", "4", "-f", "mjpeg", ffmpeg.OutputURL(0),
	}
}
