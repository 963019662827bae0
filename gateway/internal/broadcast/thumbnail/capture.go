package thumbnail

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// Limits on what is decoded for one picture, besides the keyframe. The pixels are
	// those of one second of 720p30.
	maxClipPixels = 1280 * 720 * 30
	maxClipBytes  = 2 << 20
	maxClipFrames = 400

	// maxAge is the age of a picture beyond which a new keyframe is requested.
	maxAge = 3 * time.Second
	// How long to wait for a keyframe with and without an older picture to fall back on.
	refreshWait = 700 * time.Millisecond
	firstWait   = 3 * time.Second
)

var errNoKeyframe = errors.New("no keyframe")

// clip is a keyframe and the frames that follow it, as far as the limits allow.
type clip struct {
	track  frames.Track
	frames []frameio.Frame
	bytes  int
	cut    bool // later frames were left out

	account *memory.Account
}

func (c *clip) last() frameio.Frame { return c.frames[len(c.frames)-1] }

func (c *clip) add(f frameio.Frame) {
	if f.Track != nil {
		c.track = *f.Track
	}
	n := len(c.frames)
	switch {
	case f.Key:
		c.frames, c.bytes, c.cut = []frameio.Frame{f}, 0, false
	case c.cut, n >= maxClipFrames, n*c.track.Width*c.track.Height > maxClipPixels, c.bytes+len(f.Data) > maxClipBytes:
		c.cut = true
	default:
		c.frames, c.bytes = append(c.frames, f), c.bytes+len(f.Data)
	}
	if len(c.frames) > 0 {
		c.account.SetRounded(len(c.frames[0].Data) + c.bytes)
	}
}

// read adds frames until a keyframe arrives or wait has passed. With a wait of zero, it
// adds all frames that are ready.
func (c *clip) read(ctx context.Context, r *frameio.Reader, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		f, err := r.Read(ctx)
		if err != nil {
			return
		}
		c.add(f)
		if wait > 0 && (f.Key || ctx.Err() != nil) {
			return
		}
	}
}

// capture returns a clip from the track's keyframe cache. Every viewer pays for an extra
// keyframe, so it asks for one only if the cache is empty or yields an old picture.
func capture(ctx context.Context, t *sfu.Track, account *memory.Account) (*clip, error) {
	r, err := frameio.Tap(t, account)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	c := clip{account: account}
	c.read(ctx, r, firstWait)
	if len(c.frames) == 0 {
		return nil, errNoKeyframe
	}
	c.read(ctx, r, 0)
	if c.cut && time.Since(c.last().Arrived) > maxAge {
		t.RequestKeyframe()
		c.read(ctx, r, refreshWait)
	}
	return &c, nil
}
