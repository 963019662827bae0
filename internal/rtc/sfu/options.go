package sfu

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// A claim's layers may have different codecs, so each viewer chooses among those that
// its offer accepts. Viewers that accept the same codecs share one list and one ladder.
// Everything in this file requires the room's lock.

// codecSet is a set of the codecs of a claim's video layers. A codec has one bit for the
// publisher's layers and one for derived layers, because their profiles may differ.
type codecSet uint16

const (
	// profileLacking is set if the publisher sends an uncommon H264 profile that the viewer
	// did not offer.
	profileLacking codecSet = 1 << 15
	allCodecs               = ^profileLacking
)

func (t *Track) codecBit() codecSet {
	if t.cfg.Derived {
		return 1 << (8 + t.codec)
	}
	return 1 << t.codec
}

// needsRepair reports whether a viewer that accepts the publisher's layer t will probably
// not display it properly.
func (t *Track) needsRepair(accepted codecSet) bool {
	return t.reorders.Load() || t.codec == bitstream.H264 && accepted&profileLacking != 0
}

// options holds the video layers for the viewers that accept a set of codecs.
type options struct {
	layers  []*Track // best first, including silent ones; copy-on-write
	ladders ladderCache
}

// optionsFor returns the options of the viewers that accept the given codecs.
func (c *Claim) optionsFor(accepted codecSet) *options {
	o := c.options[accepted]
	if o == nil {
		o = new(options)
		o.update(c.layers[video], accepted)
		c.options[accepted] = o
	}
	return o
}

// updateOptions must follow each change of the video layers or of their state.
func (c *Claim) updateOptions() {
	for accepted, o := range c.options {
		o.update(c.layers[video], accepted)
	}
}

// update selects the layers that are of use to a viewer: the publisher's that it can
// play, then one derived layer for each size below those. A layer that needs repair is
// better than none, so it stays until a derived layer is active.
func (o *options) update(all []*Track, accepted codecSet) {
	playable := slices.DeleteFunc(slices.Clone(all), func(t *Track) bool { return accepted&t.codecBit() == 0 || t.withheld() })
	own, derived := splitDerived(playable)
	repaired := len(derived) > 0 && (!allSilent(derived) || allSilent(own))
	o.layers = slices.DeleteFunc(slices.Clone(own), func(t *Track) bool { return repaired && t.needsRepair(accepted) })
	own = o.layers
	for _, t := range derived {
		if !slices.ContainsFunc(own, t.isNoSmallerThan) && !slices.ContainsFunc(derived, t.yieldsTo) {
			o.layers = append(o.layers, t)
		}
	}
	o.ladders.setLayers(slices.DeleteFunc(slices.Clone(o.layers), func(t *Track) bool { return t.silent }))
}

// isNoSmallerThan reports whether the derived layer t may be as large as o. The margin
// allows for a transcoder that rounds the size down.
func (t *Track) isNoSmallerThan(o *Track) bool {
	area, otherArea := t.frameSize().Area(), o.frameSize().Area()
	return area == 0 || otherArea > 0 && 10*area > 9*otherArea
}

// yieldsTo reports whether the derived layer o has the size of t and a preferred codec,
// and can replace it.
func (t *Track) yieldsTo(o *Track) bool {
	return o.codecRank() < t.codecRank() && o.frameSize() == t.frameSize() && (!o.silent || t.silent)
}

// acceptedCodecs caches which of a claim's codecs a viewer accepts, because matching an
// offer is slow.
type acceptedCodecs struct {
	codecsID uint64 // the Claim.codecsID that codecs applies to
	codecs   codecSet
}

// accepts returns the codecs of c that the viewer can decode. Until its formats are known,
// that is all of them.
func (s *Subscription) accepts(c *Claim) codecSet {
	v, a := &s.sinks[video], &s.accepted
	if v.out == nil {
		return allCodecs
	}
	if a.codecsID != c.codecsID {
		*a = acceptedCodecs{codecsID: c.codecsID}
		for _, t := range c.layers[video] {
			if a.codecs&t.codecBit() != 0 {
				continue
			}
			if _, ok := v.format(t.actualCodec()); ok {
				a.codecs |= t.codecBit()
			}
			if codec := t.actualCodec(); !t.cfg.Derived && hasUncommonProfile(codec) && v.lacksProfile != nil && v.lacksProfile(codec) {
				a.codecs |= profileLacking
			}
		}
	}
	return a.codecs
}

// optionsOf returns the viewer's options among the layers of c.
func (s *Subscription) optionsOf(c *Claim) *options { return c.optionsFor(s.accepts(c)) }

// bestVideo returns the layer of p that the viewer would receive on an unconstrained
// link, and updates the viewer's demand. The track is nil if there is no video. It is one
// that the viewer cannot decode if there is no other and no transcoder will make one.
func (s *Subscription) bestVideo(p *publication, now time.Time) ceiling {
	if p == nil || !p.current.hasLayers() {
		s.setDemand(viewerDemand{})
		return ceiling{}
	}
	c := p.current
	top := ceiling{options: s.optionsOf(c), want: s.selection}
	matches := func(t *Track) bool { return !t.silent && top.want.allows(t) }
	if top.want.RID != "" && c.isTranscoded() && !slices.ContainsFunc(top.options.layers, matches) {
		top.want.RID = "" // adapt until the selected layer is back
	}
	top.track = bestLayer(top.options.layers, top.want, s.sinks[video].track)
	s.setDemand(s.demandOn(c))
	s.trackWait(c, top.track, now)
	if top.track == nil && s.waitingSince.IsZero() {
		if t := c.choose(video, top.want, s.sinks[video].track); t != nil && !t.withheld() {
			top.track = t
		}
	}
	return top
}

// isTranscoded reports whether the claim may have derived layers, now or later.
func (c *Claim) isTranscoded() bool { return c.room.settings.Transcode || c.hadDerived }
