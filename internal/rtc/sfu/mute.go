package sfu

import (
	"errors"
	"time"
)

// ErrPublicationNotFound is returned if the room has no such publication.
var ErrPublicationNotFound = errors.New("sfu: no such publication")

// maxMuted limits the muted publication names of a room. Above it, names without a
// publication are forgotten.
const maxMuted = 256

// Muted specifies which kinds of a publication's media are withheld from viewers.
type Muted struct{ Audio, Video bool }

func (m Muted) kind(k kind) bool {
	if k == video {
		return m.Video
	}
	return m.Audio
}

func (m Muted) or(o Muted) Muted { return Muted{m.Audio || o.Audio, m.Video || o.Video} }

// Mute sets the mute state of a publication. The state survives publisher changes and
// lasts as long as the room, except that a room with more than 256 muted names forgets
// some that have no publisher. Mute returns ErrRoomNotFound or ErrPublicationNotFound.
func (rs *Rooms) Mute(roomName, publicationName string, m Muted) (PublicationInfo, error) {
	r, err := rs.lockRoom(roomName)
	if err != nil {
		return PublicationInfo{}, err
	}
	defer r.unlockAndNotify()
	p, before := r.publications[publicationName], r.muted[publicationName]
	switch {
	case p == nil && before == Muted{}:
		return PublicationInfo{}, ErrPublicationNotFound
	case p == nil:
		p = &publication{name: publicationName} // muted, but currently without a publisher
	}
	if c := p.current; c != nil && c.savedMute != nil { // only the part that changes now outlives the claim
		c.savedMute = &Muted{m.Audio && (c.savedMute.Audio || !before.Audio), m.Video && (c.savedMute.Video || !before.Video)}
	}
	now := time.Now()
	if m != before {
		r.mute(p, m)
		r.refresh(now)
	}
	return r.publicationInfo(p, now), nil
}

// MuteClaim mutes a session's claim for as long as it holds the publication, in
// addition to what Mute has set for the name. It has no effect on a claim that has
// started.
func (rs *Rooms) MuteClaim(roomName, publicationName, session string, m Muted) {
	r, err := rs.lockRoom(roomName)
	if err != nil {
		return // the claim ended with its room
	}
	defer r.unlockAndNotifyAsync()
	if p := r.publications[publicationName]; p != nil {
		for c := range p.claims {
			if c.cfg.Session == session {
				c.ownMute = m
			}
		}
	}
}

// applyMute adds the claim's own mute state when it takes the publication. The room's
// lock must be held.
func (c *Claim) applyMute() {
	before := c.room.muted[c.publication.name]
	if m := before.or(c.ownMute); m != before {
		c.savedMute = &before
		c.room.setMute(c.publication, m)
	}
}

// setMute is like mute but emits no event.
func (r *room) setMute(p *publication, m Muted) {
	r.muted[p.name] = m
	if m == (Muted{}) {
		delete(r.muted, p.name)
	}
	for c := range p.claims {
		for _, t := range *c.running.Load() {
			t.mute(m.kind(t.kind))
		}
	}
}

// mute sets the mute state of p and emits an event. The caller must hold the room's
// lock and refresh the room afterwards.
func (r *room) mute(p *publication, m Muted) {
	r.setMute(p, m)
	for name := range r.muted {
		if len(r.muted) > maxMuted && name != p.name && r.publications[name] == nil {
			delete(r.muted, name)
		}
	}
	e := Event{Type: PublicationMuted, Publication: p.name, Muted: m}
	if p.current != nil {
		e = p.current.event(PublicationMuted)
	}
	r.emit(e)
}

// muteEnd is the end of a video track's mute. It is zero if there has been none.
type muteEnd struct {
	ended     time.Time
	timestamp uint32 // of the publisher's last frame before then
}

// mute stops or resumes forwarding the track. Viewers stay bound and keep receiving
// sender reports, so the stream does not appear to have ended. Muted packets are not
// cached, because later viewers would receive them. The room's lock must be held.
func (t *Track) mute(muted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.muted.Swap(muted) == muted {
		return
	}
	t.claim.updateOptions()
	t.cache.reset()
	t.lastMutedSeq = t.newest
	switch source := t.derived.source; {
	case muted:
	case source != nil: // it was added earlier, so it is unmuted first
		t.lastMute = source.lastMute
	case t.headers.started:
		t.lastMute = muteEnd{time.Now(), t.headers.timestamp}
	}
	for i := range t.targets {
		v := &t.targets[i]
		v.backlogDeferred = false
		if muted {
			v.out.Hold()
		} else { // rebind, so that the stream resumes without a gap and at a keyframe
			v.out.Bind(t, v.format, nil)
		}
	}
	if !muted {
		t.RequestKeyframe() // also refills the cache for the next viewer
	}
}
