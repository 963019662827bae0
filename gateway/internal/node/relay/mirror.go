package relay

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// mirror is the local copy of a publication of the source. Its fields are guarded by
// Pull.mu.
type mirror struct {
	session  string
	claim    *sfu.Claim
	tracks   map[string]*localTrack // by track.key
	offered  []track                // as the source last described them, best first
	path     []string
	muted    sfu.Muted
	draining atomic.Int32 // ended tracks that still have packets to forward, minus 1 after end
}

type localTrack struct {
	feed      *feed
	track     *sfu.Track
	optional  bool // received only on demand
	described bool // its size and rate come from the source, because it may be paused
	until     time.Time
}

// sameViewers reports whether two viewer counts are equal, ignoring zero entries.
func sameViewers(a, b map[string]int) bool {
	for name, n := range a {
		if b[name] != n {
			return false
		}
	}
	for name, n := range b {
		if a[name] != n {
			return false
		}
	}
	return true
}

// localTrack returns the local track that a route feeds, or nil.
func (p *Pull) localTrack(r *route) *localTrack {
	if m := p.mirrors[r.publication.Name]; m != nil && m.session == r.publication.Session {
		return m.tracks[r.track.key()]
	}
	return nil
}

// isRouted reports whether any connection still feeds f.
func (p *Pull) isRouted(f *feed) bool {
	for _, u := range p.upstreams {
		for _, r := range u.routes {
			if r.feed.Load() == f {
				return true
			}
		}
	}
	return false
}

// apply reconciles the mirrors with the publications that the sources offer. The caller
// must hold Pull.mu.
func (p *Pull) apply() {
	chosen := make(map[string]*publication)
	for _, u := range p.upstreams {
		for _, o := range u.offers {
			// For the same session, the newer connection has the more recent state.
			if c := chosen[o.Name]; c == nil || c.Session == o.Session || o.since.After(c.since) {
				chosen[o.Name] = o
			}
		}
	}
	if p.finished {
		clear(chosen)
	}
	for name, o := range chosen {
		m := p.mirrors[name]
		if m == nil || m.session != o.Session {
			m = p.startMirror(o)
			if m == nil {
				continue
			}
			old := p.mirrors[name]
			p.mirrors[name] = m
			if old != nil {
				if now := time.Now(); old.isWanted(now) { // the takeover waits for a keyframe
					p.requestAll(name, now)
				}
				old.end()
			}
		}
		p.update(m, o)
	}
	for name, m := range p.mirrors {
		if chosen[name] == nil {
			m.end()
			delete(p.mirrors, name)
		}
	}
	p.updateProgram()
	p.route()
}

// route connects the routes to the local tracks. It ends the tracks that have no route,
// because they ended while no source was connected. The caller must hold Pull.mu.
func (p *Pull) route() {
	routed := make(map[*feed]bool)
	for _, u := range p.upstreams {
		for _, r := range u.routes {
			var f *feed
			if t := p.localTrack(r); t != nil {
				f = t.feed
			}
			if f != nil && f != r.feed.Load() && r.routed {
				r.restart = true
				r.awaitsCut.Store(true)
			}
			r.feed.Store(f)
			r.routed, routed[f] = true, true
		}
		u.notify()
	}
	for _, m := range p.mirrors {
		for key, t := range m.tracks {
			if !routed[t.feed] {
				m.endTrack(key)
			}
		}
	}
}

// startMirror claims a publication locally. It returns nil if the claim fails, usually
// because a local publisher holds the name.
func (p *Pull) startMirror(o *publication) *mirror {
	m := &mirror{session: o.Session, tracks: make(map[string]*localTrack)}
	c, err := p.relay.cfg.Rooms.Publish(p.room, o.Name, sfu.ClaimConfig{
		Session: o.Session, Identity: o.Identity, Name: o.Title, Video: o.HasVideo, AudioCodec: o.AudioCodec, VideoCodec: o.VideoCodec,
		Relayed: &sfu.Relayed{Path: slices.Clone(o.Path), Since: o.since, Payer: o.Payer},
		Ended:   func(reason sfu.EndReason) { p.claimEnded(o.Name, m, reason) },
	})
	if err == nil {
		m.claim = c
		p.updateTracks(m, o)
		if err = c.Start(); err == nil {
			// The name may still be muted here because of its previous publisher.
			m.muted = sfu.Muted{Audio: o.MutedAudio, Video: o.MutedVideo}
			c.Mute(m.muted)
			return m
		}
		m.close()
	}
	if !errors.Is(err, sfu.ErrPublicationBusy) {
		p.log.Warn("relayed publication refused", "publication", o.Name, "session", o.Session, "error", err)
	}
	return nil
}

// update applies the changes in a publication's description to its mirror.
func (p *Pull) update(m *mirror, o *publication) {
	m.path = o.Path
	m.claim.Reroute(o.Path)
	p.updateTracks(m, o)
	if o.Live {
		m.claim.OnAir()
	}
	if muted := (sfu.Muted{Audio: o.MutedAudio, Video: o.MutedVideo}); muted != m.muted {
		m.muted = muted
		m.claim.Mute(muted)
	}
}

// updateTracks adds the new tracks of o to its mirror, and updates the others.
func (p *Pull) updateTracks(m *mirror, o *publication) {
	m.offered = o.Tracks
	m.claim.DescribeDelivery(sfu.Trouble(o.Delivery))
	for i := range o.Tracks {
		t := &o.Tracks[i]
		local := m.tracks[t.key()]
		if local == nil {
			local = p.addTrack(m, o, t)
			if local == nil {
				continue
			}
		}
		local.optional = p.isOptional(o, t)
		local.track.DescribeBFrames(t.BFrames)
		local.track.AnnounceRate(t.Bitrate, t.FPS)
		local.described = local.described || local.optional && (t.Kind == "video" || t.Original)
		if local.described {
			local.track.Describe(t.layer())
		}
	}
}

// addTrack adds a track to a mirror. It returns nil if the room refuses it.
func (p *Pull) addTrack(m *mirror, o *publication, t *track) *localTrack {
	f := newFeed(p.notify)
	added, err := m.claim.AddTrack(sfu.TrackConfig{
		Kind: t.Kind, Codec: t.codec(), SSRC: t.SSRC, RID: t.RID, Derived: t.Derived, Original: t.Original, Extensions: extensions,
	}, f)
	if err != nil {
		p.log.Warn("relayed track refused", "publication", o.Name, "error", err)
		return nil
	}
	local := &localTrack{feed: f, track: added}
	if t.On { // sent unrequested: keep it until a viewer has had time to select it
		local.until = time.Now().Add(layerLinger)
	}
	m.tracks[t.key()] = local
	return local
}

// isWanted reports whether any of the mirror's tracks is received on demand.
func (m *mirror) isWanted(now time.Time) bool {
	for _, t := range m.tracks {
		if t.optional && t.isWanted(now) {
			return true
		}
	}
	return false
}

// extensions maps the header extension IDs used between nodes, which equal their kinds.
var extensions = map[uint8]packet.ExtensionKind{
	uint8(packet.ExtensionAudioLevel):     packet.ExtensionAudioLevel,
	uint8(packet.ExtensionOrientation):    packet.ExtensionOrientation,
	uint8(packet.ExtensionAbsCaptureTime): packet.ExtensionAbsCaptureTime,
	uint8(packet.ExtensionPlayoutDelay):   packet.ExtensionPlayoutDelay,
	uint8(packet.ExtensionColorSpace):     packet.ExtensionColorSpace,
}

// endTrack ends a track once its last packets have been forwarded.
func (m *mirror) endTrack(key string) {
	m.draining.Add(1)
	m.tracks[key].feed.end(m.release)
	delete(m.tracks, key)
}

// end closes the publication once its last packets have been forwarded.
func (m *mirror) end() {
	for key := range m.tracks {
		m.endTrack(key)
	}
	m.release()
}

// release is called by end, and by each track that has forwarded its last packet.
func (m *mirror) release() {
	if m.draining.Add(-1) < 0 {
		m.claim.Close()
	}
}

// close closes the publication at once.
func (m *mirror) close() {
	for _, t := range m.tracks {
		t.feed.close()
	}
	m.claim.Close()
}

// claimEnded is called when a mirror's claim is taken over or its room ends.
func (p *Pull) claimEnded(name string, m *mirror, reason sfu.EndReason) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range m.tracks {
		t.feed.close()
	}
	if p.mirrors[name] == m {
		delete(p.mirrors, name)
	}
	if reason == sfu.EndRoomEnded {
		p.finish(ErrGone)
	}
	p.notify()
}

// isLive reports whether the local room has any of the sessions, from any source.
func (p *Pull) isLive(sessions []string) bool {
	return slices.ContainsFunc(p.follower.Offers(), func(o sfu.Offer) bool { return slices.Contains(sessions, o.Session) })
}
