package ingest

import (
	"cmp"
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/sfu"
)

// recorderWait is the longest that a slow disk delays a new track.
const recorderWait = 2 * time.Second

// lossInterval is the least time between two reports of lost audio.
const lossInterval = 250 * time.Millisecond

// reportAudioLoss tells the room's recordings that a frame of audio has reached no track but intact,
// which may be nil. Packets cannot tell them, because there may be no track, or no later packet.
func (m *media) reportAudioLoss(intact *track) {
	if m.claim == nil || m.cfg.MarkAudioLoss == nil || time.Since(m.lossReported) < lossInterval {
		return
	}
	m.lossReported = time.Now()
	var t *sfu.Track
	if intact != nil {
		t = intact.track
	}
	m.cfg.MarkAudioLoss(m.labels.Room, m.labels.Publication, m.session, t)
}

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
	ctx, stop := p.untilEnded(ctx)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, recorderWait)
	defer cancel()
	t.packets.Drain(ctx) // the publication is live only after its first packet
	p.media.cfg.AwaitRecorders(ctx, p.media.labels.Room, started)
}
