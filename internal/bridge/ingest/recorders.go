package ingest

import (
	"cmp"
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
)

// recorderWait is the longest that a slow disk delays a new track.
const recorderWait = 2 * time.Second

// awaitRecorders holds the stream after the first frame of a track, until the room's recordings
// receive that track. A stream may begin with a burst that is larger than the track's buffer.
func (p *publisher) awaitRecorders(ctx context.Context, f bridge.Frame) {
	t := cmp.Or(p.media.original, p.media.audio)
	if f.Format.Video {
		t = p.media.video
	}
	switch {
	case t == nil, t.awaited, len(f.Data) == 0:
		return
	case f.Format.Codec != t.codec: // the converter writes to the track later
		return
	case p.cue.handover: // waiting would also hold the node that is still on air
		return
	}
	started := !p.awaited
	t.awaited, p.awaited = true, true
	ctx, cancel := context.WithTimeout(ctx, recorderWait)
	defer cancel()
	t.packets.Drain(ctx) // the publication is live only after its first packet
	p.media.cfg.AwaitRecorders(ctx, p.media.labels.Room, started)
}
