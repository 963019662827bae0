package ingest

import (
	"cmp"
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// recorderWait is the longest that a slow disk delays a new track.
const recorderWait = 2 * time.Second

// lossInterval is the least time between two reports of lost audio, or of dropped tracks.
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

// reportDroppedTracks tells the room's recordings of the tracks that the stream's reader leaves out. It
// repeats that for the recordings that start later.
func (m *media) reportDroppedTracks(dropped bridge.Tracks) {
	if dropped == (bridge.Tracks{}) || m.claim == nil || time.Since(m.dropReported) < lossInterval {
		return
	}
	if m.dropReported.IsZero() {
		m.cfg.Log.Warn("a further track of the stream is neither played nor stored; send it as its own publication",
			"room", m.labels.Room, "publication", m.labels.Publication, "audio", dropped.Audio, "video", dropped.Video)
	}
	m.dropReported = time.Now()
	for kind, isDropped := range map[string]bool{"audio": dropped.Audio, "video": dropped.Video} {
		if isDropped && m.cfg.MarkDroppedTrack != nil {
			m.cfg.MarkDroppedTrack(m.labels.Room, m.labels.Publication, m.session, kind)
		}
	}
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
