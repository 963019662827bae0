package sfu

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// A publication from another node is an ordinary claim with three differences: it
// yields to local publishers, its packets already have extended sequence numbers, and
// it may announce layers that this node does not receive yet.

// Relayed describes a publication that is relayed from another node.
type Relayed struct {
	Path  []string  // the nodes traversed, starting with the publisher's
	Since time.Time // when the publication started on the publisher's node
	Payer string    // from the Offer; an opaque key of the caller that is charged for the memory
}

// startTimeTolerance is how much later a publisher must have started than another to
// count as newer. The elapsed times that nodes exchange are not exact.
const startTimeTolerance = 50 * time.Millisecond

// refusesTakeover reports whether newcomer may not replace c. At least one of them is
// relayed.
func (c *Claim) refusesTakeover(newcomer *Claim, now time.Time) bool {
	switch {
	case newcomer.relayed == nil:
		return false
	case c.cfg.Session == newcomer.cfg.Session: // the same session over two routes
		return now.Sub(c.lastMediaTime()) < takeoverSilence
	case c.relayed == nil && now.Sub(c.lastMediaTime()) < takeoverSilence:
		return true
	}
	return newcomer.relayed.Since.Sub(c.startTime()) < startTimeTolerance
}

// startTime returns when the publisher first went live. The room's lock must be held.
func (c *Claim) startTime() time.Time {
	if c.relayed != nil {
		return c.relayed.Since
	}
	return c.since
}

// firstKeyframeWait is how long a claim without a keyframe waits before it replaces a
// relayed publisher, which may be the same client moving between nodes.
const firstKeyframeWait = 2 * time.Second

// keyframeDeadline returns until when the claim may wait for its first keyframe, or the
// zero time if it has one or announced no video. The room's lock must be held.
func (c *Claim) keyframeDeadline() (until time.Time) {
	if !c.cfg.Video {
		return until
	}
	for _, t := range c.layers[video] {
		if t.hasKeyframe() {
			return until
		}
	}
	return loadTime(&c.connected).Add(firstKeyframeWait)
}

// unlockFor calls unlockAndNotify for a local claim and unlockAndNotifyAsync for a
// relayed one. The relay holds its own locks, and event callbacks may call back into
// it.
func (r *room) unlockFor(relayed *Relayed) {
	if relayed != nil {
		r.unlockAndNotifyAsync()
		return
	}
	r.unlockAndNotify()
}

// Mute applies the upstream node's mute state to a relayed claim, like Rooms.Mute.
func (c *Claim) Mute(m Muted) {
	r, name := c.room, c.publication.name
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	if c.is(claimEnded) || r.muted[name] == m {
		return
	}
	r.mute(c.publication, m)
	r.refresh(time.Now())
}

// DescribeDelivery passes the upstream node's Offer.Delivery on to the viewers of a relayed claim.
func (c *Claim) DescribeDelivery(trouble Trouble) {
	if !trouble.concernsDelivery() { // that of a newer node has no advice here
		trouble = ""
	}
	c.remoteTrouble.Store(&trouble)
}

// OnAir marks a relayed claim as live. Its publisher is sending media, even if this
// node receives none of it.
func (c *Claim) OnAir() { c.goLive(time.Now()) }

// Reroute updates the relay path of a relayed claim.
func (c *Claim) Reroute(path []string) {
	r := c.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	if c.relayed == nil || slices.Equal(c.relayed.Path, path) {
		return
	}
	c.relayed = &Relayed{Path: slices.Clone(path), Since: c.relayed.Since, Payer: c.relayed.Payer}
	r.notifyFollowers()
}

// Numbered is a Source of relayed packets, whose extended sequence numbers and arrival
// times were assigned by another node.
type Numbered interface {
	Source
	// ReadNumbered is like Read but also returns the packet's metadata.
	ReadNumbered(b []byte) (n int, at Number, err error)
}

// Number is the metadata of a relayed packet.
type Number struct {
	Seq     uint64    // as in packet.Packet, the same on all nodes
	Arrived time.Time // arrival time at the publisher's node
	Cut     bool      // packets missing before this one will not arrive
	// Redundant is the number of earlier packets to attach for viewers that use RED.
	Redundant int
}

// runNumbered reads a relayed source until it ends.
func (t *Track) runNumbered(src Numbered) {
	buf := make([]byte, readBuffer)
	for {
		n, at, err := src.ReadNumbered(buf)
		if err != nil || t.claim.is(claimEnded) {
			return
		}
		t.receiveNumbered(buf[:n], at, time.Now())
	}
}

// receiveNumbered processes a packet from another node.
func (t *Track) receiveNumbered(b []byte, at Number, now time.Time) {
	h, ok := parseRTP(b)
	if !ok || at.Seq < 1<<16 {
		t.recv.countMalformed()
		return
	}
	if at.Cut && t.sequence.started && at.Seq > t.sequence.highest+1 {
		t.restart()
	}
	t.sequence.started, t.sequence.highest = true, max(t.sequence.highest, at.Seq)
	h.redundant = at.Redundant
	t.accept(&h, at.Seq, at.Arrived, now)
}

// Describe sets the layer information of a relayed track, as reported by the upstream
// node.
func (t *Track) Describe(l LayerInfo) {
	if l.Width > 0 && l.Height > 0 {
		t.size.Store(uint64(l.Width)<<32 | uint64(l.Height))
	}
	l.Derived, l.Codec = t.cfg.Derived, t.codecName()
	if old := t.remoteInfo.Swap(&l); old == nil || old.Active != l.Active || old.Height != l.Height {
		t.claim.recheckDerived()
	}
}

// recheckDerived checks the layers now if some are derived, because their sizes and
// states decide which of them a viewer may receive.
func (c *Claim) recheckDerived() {
	r := c.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	if now := time.Now(); c.hadDerived && !c.is(claimEnded) && c.checkLayers(now) {
		r.refresh(now)
	}
}

// DescribeBFrames passes on the upstream node's TrackOffer.BFrames, so that this node need
// not receive the track to know that viewers cannot play it.
func (t *Track) DescribeBFrames(reorders bool) {
	if t.remoteReorders.Swap(reorders) != reorders {
		t.diagnostics.reordered.count.Store(0)
		t.setReorders(reorders)
	}
}

// Wanted reports whether any output receives the track or is waiting to switch to it.
// Speaker sessions need all audio, to know who is speaking.
func (t *Track) Wanted() bool {
	r := t.claim.room
	r.mu.Lock()
	defer r.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.targets) > 0 || t.mayGetViewer()
}

// WantedLive is like Wanted, but ignores each StorageOutput.
func (t *Track) WantedLive() bool {
	r := t.claim.room
	r.mu.Lock()
	defer r.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hasLiveOutput() || t.mayGetViewer()
}

// mayGetViewer reports whether a viewer may switch to the track at any moment. The room's lock must be held.
func (t *Track) mayGetViewer() bool {
	r := t.claim.room
	return t.awaited.Load() && r.pending.len() > 0 || t.kind == audio && r.speakers.sessions > 0
}

// Report returns a matching NTP time, on the clock of the publisher's node, and RTP
// timestamp, to pass to SenderReport on another node. ok is false if the mapping is not
// known yet.
func (t *Track) Report(now time.Time) (ntp uint64, timestamp uint32, ok bool) {
	if timestamp, ok = t.Clock(now); !ok {
		if timestamp, ok = t.time.reportedTimestamp(now); !ok {
			return 0, 0, false
		}
	}
	if !t.numbered {
		// Use monotonic time since the epoch, because the wall clock may be adjusted.
		epoch := t.rooms().epoch
		return rtptime.NTP(epoch.Add(now.Sub(epoch))), timestamp, true
	}
	ntp, ok = t.claim.timing.ntp(now)
	return ntp, timestamp, ok
}
