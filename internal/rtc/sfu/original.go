package sfu

import "time"

// An encoder's audio may have a format that viewers cannot play. It is then the claim's original, a
// track outside its layers that only followers read. The claim's audio track is converted from it,
// and has packets only while it is in demand.

// OriginalInfo is a snapshot of a publication's original audio.
type OriginalInfo struct {
	Codec                string
	SampleRate, Channels int
	Converting           bool // the audio track has packets
}

// InDemand reports whether an audio track has an output, or a viewer on any node may become one. A
// cut must find the track running, so that includes all viewers of the program. since is the
// earliest argument of DemandSince after the last call, or zero.
func (t *Track) InDemand() (wanted bool, since time.Time) {
	wanted = t.Wanted()
	r := t.claim.room
	r.mu.Lock()
	defer r.mu.Unlock()
	since, t.demandedSince = t.demandedSince, time.Time{}
	return wanted || !since.IsZero() || r.subscriberCount(t.claim.publication.name) > 0 || r.subscriberCount("") > 0, since
}

// DemandSince asks that a track that is not being converted begins with the original's packets
// since a time. It has no effect on other tracks.
func (t *Track) DemandSince(since time.Time) {
	r := t.claim.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.demandedSince.IsZero() || since.Before(t.demandedSince) {
		t.demandedSince = since
	}
}

// measured returns the track whose packets show what the publisher sends for t. Another node
// receives the original only on demand.
func (t *Track) measured() *Track {
	if t.kind == audio && !t.numbered {
		if original := t.claim.original.Load(); original != nil {
			return original
		}
	}
	return t
}

// originalInfo describes the original, or returns nil. The room's lock must be held.
func (c *Claim) originalInfo(now time.Time) *OriginalInfo {
	t := c.original.Load()
	if t == nil {
		return nil
	}
	info := &OriginalInfo{Codec: t.codecName(), SampleRate: int(t.cfg.Codec.ClockRate), Channels: int(t.cfg.Codec.Channels)}
	for _, converted := range c.layers[audio] {
		info.Converting = converted.recv.stats(now).Packets > 0 && converted.idleTime(now) < layerTimeout
	}
	return info
}
