package relay

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// A node requests a track while a viewer or a downstream node receives it. That holds
// for all layers of video that has several and, on a node with a region, for every track.

const (
	// layerLinger is how long a track is still received after this node stops needing it.
	layerLinger = 2 * time.Second
	// resumeTimeout limits the wait for a track that was just requested.
	resumeTimeout = time.Second
	// maxLiveAge is the age up to which a packet shows that a resumed track has caught up.
	maxLiveAge = 250 * time.Millisecond
)

// isOptional reports whether a track of o is received only on demand. The caller must
// hold mu.
func (p *Pull) isOptional(o *publication, t *track) bool {
	video := t.Kind == "video"
	switch {
	case video && t.RID != "":
		return true
	case p.continuous:
		return false
	case t.Original:
		return true
	}
	return p.relay.cfg.Region != "" || video && slices.ContainsFunc(o.Tracks, func(t track) bool { return t.Derived })
}

// isWanted reports whether the source should send the track.
func (t *localTrack) isWanted(now time.Time) bool {
	if !t.optional {
		return true
	}
	if t.track.Wanted() {
		t.until = now.Add(layerLinger)
	}
	return now.Before(t.until)
}

// Continuous sets whether audio and video without layers are received even if nothing
// reads them. It is for a room's owner, which must know whether its publishers are silent.
func (p *Pull) Continuous(yes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.continuous = yes
	p.notify()
}

// Prepare requests the tracks that a new viewer of a publication starts with; "" means
// the program. It waits up to a second for video that was not being received, whose
// cached keyframe is outdated.
func (p *Pull) Prepare(ctx context.Context, publication string) {
	video, audio := publication, publication
	if publication == "" {
		video, audio = p.follower.Program()
	}
	p.mu.Lock()
	now := time.Now()
	p.request(audio, "audio", now)
	t := p.request(video, "video", now)
	p.mu.Unlock()
	if t == nil || !t.feed.resuming.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	p.await(ctx, func() bool { return !t.feed.resuming.Load() })
	t.feed.resuming.Store(false)
}

// request makes the best track of a kind wanted for layerLinger, and returns it or nil.
// The caller must hold mu.
func (p *Pull) request(publication, kind string, now time.Time) *localTrack {
	m := p.mirrors[publication]
	if m == nil {
		return nil
	}
	i := slices.IndexFunc(m.offered, func(t track) bool { return t.Kind == kind && !t.BFrames && !t.Original })
	if i < 0 {
		return nil
	}
	t := m.tracks[m.offered[i].key()]
	if t == nil {
		return nil
	}
	if !p.eager && !t.isWanted(now) {
		t.feed.resuming.Store(m.offered[i].Active && !m.muted.Video)
		p.notify()
	}
	t.until = now.Add(layerLinger)
	return t
}

// requestAll requests the audio and the best video of a publication.
func (p *Pull) requestAll(publication string, now time.Time) {
	p.request(publication, "audio", now)
	p.request(publication, "video", now)
}

// backup returns the room's backup publication if the program has viewers here or
// downstream. It is received although nobody watches it, so that a failover does not
// wait for another region.
func (p *Pull) backup() string {
	if p.relay.cfg.Region == "" || p.follower.Others()[""] == 0 {
		return ""
	}
	info, err := p.relay.cfg.Rooms.Info(p.room)
	if err != nil || info.OnBackup {
		return ""
	}
	return info.Settings.Backup
}

// demand returns what is needed from a transcoder for the publications that u offers.
// Demand thus travels against the media, and never in a circle. The caller must hold
// Pull.mu.
func (u *upstream) demand() map[string]demand {
	all := map[string]demand{}
	if len(u.offers) == 0 {
		return all
	}
	for _, o := range u.pull.follower.Offers() {
		if o.Demand != (sfu.Demand{}) && u.offersSession(o.Session) {
			all[o.Publication] = demand(o.Demand)
		}
	}
	return all
}

// release ends the linger of a track that a downstream node has stopped. That node has
// waited already, and the delays would add up along the tree.
func (r *Relay) release(room string, track *sfu.Track) {
	for _, p := range r.pullsOf(room) {
		p.mu.Lock()
		for _, m := range p.mirrors {
			for _, t := range m.tracks {
				if t.track == track {
					t.until = time.Time{}
					p.notify()
				}
			}
		}
		p.mu.Unlock()
	}
}

// updateProgram passes the program of the publishers' node to the local room. While a
// room moves, that need not be the newest source. The caller must hold mu.
func (p *Pull) updateProgram() {
	program := ""
	for _, u := range p.upstreams {
		for _, o := range u.offers {
			if o.Name == u.program {
				program = u.program
			}
		}
	}
	if u := p.primary(); u != nil {
		program = cmp.Or(program, u.program)
	}
	if program != p.program {
		p.program = program
		p.follower.SetProgram(program)
	}
}
