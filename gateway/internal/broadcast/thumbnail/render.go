package thumbnail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// maxJPEG is far above the size of any thumbnail, in bytes.
const maxJPEG = 1 << 20

// filter returns the filter graph that yields the last picture of a clip first.
func filter(c *clip) string {
	// Several frames are kept, in case the decoder drops the last ones.
	const kept = 4
	pixelWidth, pixelHeight := c.track.PixelAspect()
	w, h := max((c.track.Width*pixelWidth+pixelHeight/2)/pixelHeight, 1), c.track.Height
	if side := max(w, h); side > maxSide {
		w, h = max(w*maxSide/side, 1), max(h*maxSide/side, 1)
	}
	return fmt.Sprintf("select='gte(n,%d)',%s,scale=%d:%d%s,setsar=1,reverse,%s",
		len(c.frames)-kept, ffmpeg.SetColor(c.track.OuterColor().Codes()), w, h, ffmpeg.ToJPEG, ffmpeg.Rotate(c.last().Rotation))
}

// render decodes a clip and returns its last picture as a JPEG.
func (s *Service) render(ctx context.Context, c *clip) ([]byte, error) {
	input, err := s.decoder.InputArgs(ctx, c.track, ffmpeg.InputURL(0))
	if err != nil {
		return nil, err
	}
	args := slices.Concat([]string{"-nostdin", "-v", "error", "-filter_threads", "1"}, input, []string{
		"-vf", filter(c), "-fps_mode", "passthrough", "-frames:v", "1", "-threads", "1", "-pix_fmt", "yuvj420p", "-q:v", "5", "-f", "mjpeg", ffmpeg.OutputURL(0),
	})
	p, err := s.ffmpeg.Start(ctx, ffmpeg.Command{Name: "thumbnail", Account: c.account, Args: args, Inputs: 1, Outputs: 1})
	if err != nil {
		return nil, err
	}
	defer p.Kill()
	// Writing first cannot deadlock, because the filter yields nothing before the input ends.
	w, err := frameio.NewMatroskaWriter(p.In[0], c.track)
	for i := 0; err == nil && i < len(c.frames); i++ {
		const interval = 40 // ms; the decoder finds the order of the pictures itself
		err = w.Write(int64(i*interval), i == 0, c.frames[i].Data)
	}
	closeErr := p.In[0].Close()
	jpeg, readErr := io.ReadAll(io.LimitReader(p.Out[0], maxJPEG))
	if err = cmp.Or(p.Wait(), err, closeErr, readErr); err == nil && len(jpeg) == 0 {
		err = errors.New("ffmpeg made no picture: " + p.Stderr())
	}
	return jpeg, err
}
