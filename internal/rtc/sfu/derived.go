package sfu

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// A derived track is a layer that a transcoder made from one of the publisher's layers,
// its source. Viewers receive it like any other layer, but it says nothing about the
// publisher: it does not count for liveness, timing, statistics or diagnosis.

// staleOutputTime is how long after a mute a transcoder may still deliver frames from
// before its end.
const staleOutputTime = 5 * time.Second

var (
	errDerivedTrack  = errors.New("sfu: a derived track must be video, with a RID that the publisher does not use")
	errDerivedSource = errors.New("sfu: the source of a derived track must be a video track of the publisher")
)

// derivation is the state of a track that is transcoded on this node. It is zero for
// other tracks, including derived tracks that another node relays.
type derivation struct {
	source  *Track      // immutable
	stalled atomic.Bool // it has no keyframe yet, or has stopped while its source goes on
	ended   atomic.Bool // its source has ended
	idleAt  time.Time   // when it last had nothing to transcode; guarded by the room's lock
}

// Derive adds a transcoded version of t to the layers of its publication. cfg needs a
// RID, and replaces the derived track that has it. The RTP timestamps of src must be
// those of t. Viewers move to the layer once it has a keyframe, and their keyframe
// requests go to t.
//
// The layer is removed when src or t ends. The caller must end src in either case.
// Derive returns ErrClosed if t has ended.
func (t *Track) Derive(cfg TrackConfig, src Source) (*Track, error) {
	if t.kind != video || t.cfg.Derived {
		return nil, errDerivedSource
	}
	cfg.Kind, cfg.Derived = cmp.Or(cfg.Kind, t.cfg.Kind), true
	return t.claim.addTrack(cfg, src, t)
}

// linkDerived connects a new derived track to its source. A nil source stands for the
// best layer. The room's lock must be held.
func (c *Claim) linkDerived(t, source *Track) error {
	own := c.ownLayers()
	switch {
	case t.kind != video, t.cfg.RID == "", t.cfg.RID == SourceRID, hasRID(own, t.cfg.RID):
		return errDerivedTrack
	case source != nil && !slices.Contains(own, source):
		return ErrClosed
	case source == nil && t.numbered: // the upstream node reports its clock and state
		if len(own) == 1 {
			t.time.follow(own[0].time)
		}
		return nil
	case source == nil && len(own) == 0:
		return errDerivedSource
	case source == nil:
		source = own[0]
	}
	t.derived.source, t.derived.idleAt, t.silent = source, t.added, true
	t.derived.stalled.Store(true)
	t.recv.pli, t.recv.fir = source.recv.pli || source.recv.fir, false
	t.time.follow(source.time)
	t.lastMute = source.lastMute
	return nil
}

// ownLayers returns the video layers that the publisher sends, best first. The room's
// lock must be held.
func (c *Claim) ownLayers() []*Track {
	own, _ := splitDerived(c.layers[video])
	return own
}

// splitDerived splits ranked layers into the publisher's and the derived ones.
func splitDerived(layers []*Track) (own, derived []*Track) {
	i := slices.IndexFunc(layers, func(t *Track) bool { return t.cfg.Derived })
	if i < 0 {
		return layers, nil
	}
	return layers[:i], layers[i:]
}

func hasRID(layers []*Track, rid string) bool {
	return slices.ContainsFunc(layers, func(t *Track) bool { return t.cfg.RID == rid })
}

// allSilent reports whether there are layers and none of them is active. The room's lock
// must be held.
func allSilent(layers []*Track) bool {
	return len(layers) > 0 && !slices.ContainsFunc(layers, func(t *Track) bool { return !t.silent })
}

// arrangeDerived removes the derived layers whose source is gone. It moves the others
// behind the publisher's layers, largest first, and H264 before VP8 of the same size.
func arrangeDerived(layers []*Track) []*Track {
	var own, derived []*Track
	for _, t := range layers {
		switch source := t.derived.source; {
		case !t.cfg.Derived:
			own = append(own, t)
		case source == nil || slices.Contains(layers, source):
			derived = append(derived, t)
		default:
			t.derived.ended.Store(true)
		}
	}
	slices.SortStableFunc(derived, func(a, b *Track) int {
		return cmp.Or(cmp.Compare(b.frameSize().Area(), a.frameSize().Area()), cmp.Compare(a.codecRank(), b.codecRank()))
	})
	return append(own, derived...)
}

// codecRank orders derived layers of one size. Lower is better.
func (t *Track) codecRank() int {
	if t.codec == bitstream.H264 {
		return 0
	}
	return 1
}

// checkStalled detects a transcoder that has stopped. Silence is no sign of that while
// the source is static or muted, or has sent no keyframe since a mute. The room's lock
// must be held.
func (t *Track) checkStalled(now time.Time) {
	d, source := &t.derived, t.derived.source
	if source == nil {
		return
	}
	if t.lastMedia.Load() >= source.lastMedia.Load() || !source.active(now) || source.muted.Load() ||
		!source.lastMute.ended.IsZero() && !loadTime(&source.diagnostics.keyframe).After(source.lastMute.ended) {
		d.idleAt = now
	}
	switch {
	case t.idleTime(now) < layerTimeout:
		d.stalled.Store(t.diagnostics.keyframe.Load() == 0)
	case now.Sub(d.idleAt) >= layerTimeout:
		d.stalled.Store(true)
	}
}

// provesPublisher reports whether the track's packets show that the publisher is
// sending. A derived track does only on a node that need not receive the source, and
// only while the upstream node describes the source as active.
func (t *Track) provesPublisher() bool {
	return !t.cfg.Derived || t.numbered && slices.ContainsFunc(*t.claim.running.Load(), func(o *Track) bool {
		remote := o.remoteInfo.Load()
		return o.kind == video && !o.cfg.Derived && remote != nil && remote.Active
	})
}

// predatesUnmute reports whether a transcoder made the frame with that timestamp from
// one that the publisher sent before the last mute ended. The track's lock must be held.
func (t *Track) predatesUnmute(timestamp uint32, arrived time.Time) bool {
	m := &t.lastMute
	return t.derived.source != nil && !m.ended.IsZero() && arrived.Sub(m.ended) < staleOutputTime && int32(timestamp-m.timestamp) <= 0
}

// passToSource passes a derived track's keyframe request on to its source, because the
// transcoder encodes a keyframe for each of the source's.
func (t *Track) passToSource(p rtcp.Packet) {
	if _, ok := p.(*rtcp.PictureLossIndication); ok && t.derived.source != nil {
		t.derived.source.RequestKeyframe()
	}
}

// hasCheapBacklog reports whether a viewer without video should start from the cache of
// t. That holds for a derived layer with a recent keyframe if the next may be far off: a
// transcoder starts with a keyframe, but makes no other before the publisher does.
func (t *Track) hasCheapBacklog(now time.Time) bool {
	if fast, _ := cmp.Or(t.derived.source, t).recv.responsiveness(); fast || !t.cfg.Derived {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.cache.packets) > 0 && t.cache.age(now) <= staleKeyframeAge
}
