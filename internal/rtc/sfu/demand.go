package sfu

import (
	"maps"
	"slices"
	"time"

	"github.com/pion/webrtc/v4"
)

// Need says which derived layers of one codec a publication's viewers can use. Each value
// includes those before it.
type Need uint8

// Values of Need.
const (
	NeedNone    Need = iota
	NeedSmaller      // a viewer plays the source, and smaller layers if its link is weak
	NeedAll          // a viewer cannot play the source, so it also needs a layer of that size
)

// Demand is what a publication's viewers need from a transcoder. A viewer counts for H264
// if it accepts that, and otherwise for VP8.
type Demand struct{ H264, VP8 Need }

func (d Demand) or(o Demand) Demand { return Demand{max(d.H264, o.H264), max(d.VP8, o.VP8)} }

// The codecs of derived layers, as matched against a viewer's offer.
var (
	derivedH264 = webrtc.RTPCodecCapability{
		MimeType: webrtc.MimeTypeH264, ClockRate: 90000, SDPFmtpLine: "packetization-mode=1;profile-level-id=42e01f",
	}
	derivedVP8 = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}
)

// transcoderStartTimeout is how long a viewer may wait for a transcoder to start or
// restart before it is diagnosed.
const transcoderStartTimeout = 5 * time.Second

// viewerDemand is one viewer's demand. It is zero if there is none.
type viewerDemand struct {
	publication *publication
	Demand
}

// demandCounts counts a publication's viewers on this node by their demand. It has at
// most four entries.
type demandCounts map[Demand]int

func (counts demandCounts) total() (all Demand) {
	for d := range counts {
		all = all.or(d)
	}
	return all
}

// baseDemand returns the demand of a viewer with this video sink that can play the source.
func (s *sink) baseDemand() (d Demand) {
	if s.out == nil {
		return d
	}
	if _, ok := s.format(derivedH264); ok {
		d.H264 = NeedSmaller
	} else if _, ok := s.format(derivedVP8); ok {
		d.VP8 = NeedSmaller
	}
	return d
}

// demandOn returns the viewer's demand on c. The room's lock must be held.
func (s *Subscription) demandOn(c *Claim) viewerDemand {
	d, own, accepted := s.baseDemand, c.ownLayers(), s.accepts(c)
	switch {
	case d == Demand{} || len(own) == 0:
		return viewerDemand{}
	case slices.ContainsFunc(own, func(t *Track) bool { return accepted&t.codecBit() != 0 && !t.needsRepair(accepted) }):
	case d.H264 != NeedNone:
		d.H264 = NeedAll
	default:
		d.VP8 = NeedAll
	}
	return viewerDemand{c.publication, d}
}

// setDemand moves the viewer between the counts, and notifies the followers if a total
// changes. The room's lock must be held.
func (s *Subscription) setDemand(d viewerDemand) {
	if d == s.demand {
		return
	}
	s.demand.count(s.room, -1)
	s.demand, s.waitingSince = d, time.Time{}
	s.demand.count(s.room, 1)
}

func (d viewerDemand) count(r *room, n int) {
	p := d.publication
	if p == nil {
		return
	}
	if p.demand == nil {
		p.demand = make(demandCounts)
	}
	before := p.demand.total()
	p.demand[d.Demand] += n
	if p.demand[d.Demand] == 0 {
		delete(p.demand, d.Demand)
	}
	if p.demand.total() != before {
		r.notifyFollowers()
	}
}

// trackWait records since when the viewer has had no video for lack of a derived layer.
// best is its best option, or nil. The room's lock must be held.
func (s *Subscription) trackWait(c *Claim, best *Track, now time.Time) {
	needsAll := max(s.demand.H264, s.demand.VP8) == NeedAll
	served := best != nil && (!best.cfg.Derived || !best.silent || allSilent(c.ownLayers()))
	switch {
	case !needsAll || served || !s.room.settings.Transcode && best == nil:
		s.waitingSince = time.Time{}
	case s.waitingSince.IsZero():
		s.waitingSince = now
	}
}

// diagnoseWait returns the problem of a viewer that waits for a derived layer of c. The
// room's lock must be held.
func (s *Subscription) diagnoseWait(c *Claim, now time.Time) Trouble {
	accepted := s.accepts(c)
	switch {
	case s.room.muted[c.publication.name].Video:
		return MutedMedia
	case now.Sub(s.waitingSince) < transcoderStartTimeout:
		return ""
	case slices.ContainsFunc(c.ownLayers(), func(t *Track) bool { return accepted&t.codecBit() != 0 }):
		return BFrames
	}
	return CodecRefused
}

// Demand records the demand of the follower's node, and of the nodes that it feeds, by
// publication name. It replaces the previous report.
func (f *Follower) Demand(demand map[string]Demand) {
	r := f.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if !maps.Equal(f.demand, demand) {
		f.demand = maps.Clone(demand)
		r.notifyFollowers()
	}
}

// demandOn returns the demand on p of the local viewers and of other nodes. It omits the
// node that f has named in Watching, so that two nodes do not keep each other's demand up.
// The room's lock must be held.
func (f *Follower) demandOn(p *publication) Demand {
	d := p.demand.total()
	for o := range f.room.followers {
		if f.node == "" || o.node != f.node {
			d = d.or(o.demand[p.name])
		}
	}
	return Demand{min(d.H264, NeedAll), min(d.VP8, NeedAll)}
}
