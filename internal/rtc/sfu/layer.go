package sfu

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

const (
	// layerTimeout is how long a layer must be silent before its viewers move to
	// another. A shorter timeout would mistake a low frame rate for a disabled layer.
	layerTimeout = time.Second
	// layerCheckInterval is how often a claim's layers are checked.
	layerCheckInterval = 250 * time.Millisecond
	// layerSuspendTime is how long all layers must be silent before the checks stop. Their
	// measured rates have reached zero by then.
	layerSuspendTime = 3 * time.Second
	// maxFreshKeyframeAge is the maximum age of a keyframe at which a viewer can switch
	// to its layer immediately.
	maxFreshKeyframeAge = 200 * time.Millisecond
	// rateSettleTime is how long a new layer's bitrate is ignored, because the rate is
	// measured over two seconds.
	rateSettleTime = 2 * time.Second
)

// A claim's layers are its tracks of one kind, each with its own RID. They are ranked
// by their content rather than by their order in the offer, where OBS puts the largest
// first and browsers use the order that the page chose. Derived layers follow the
// publisher's. The methods that read or change the layers require the room's lock.

// addLayer makes t available to viewers, replacing any track with the same RID.
func (c *Claim) addLayer(t *Track) {
	layers := slices.Clone(c.layers[t.kind])
	if i := slices.IndexFunc(layers, func(o *Track) bool { return o.cfg.RID == t.cfg.RID }); i >= 0 {
		layers[i] = t
	} else {
		layers = append(layers, t)
	}
	if t.kind == video {
		c.codecsID, c.hadDerived = t.serial, c.hadDerived || t.cfg.Derived
	}
	c.setLayers(t.kind, layers)
	if t.kind == video && t.cfg.RID != "" && !c.layered.Swap(true) {
		c.wakeFeedback()
	}
}

// setLayers replaces the layers of kind k. The slice must not be modified afterwards.
func (c *Claim) setLayers(k kind, layers []*Track) {
	if k == video && c.hadDerived {
		layers = arrangeDerived(layers)
	}
	c.layers[k] = layers
	c.revision++
	c.updateOptions()
}

// removeLayer removes t from the layers. It returns false if t was already replaced.
func (c *Claim) removeLayer(t *Track) bool {
	i := slices.Index(c.layers[t.kind], t)
	if i < 0 {
		return false
	}
	c.setLayers(t.kind, slices.Delete(slices.Clone(c.layers[t.kind]), i, i+1))
	return true
}

// pollLayers checks which layers are active and switches the viewers whose awaited
// keyframe has arrived. It returns the next deadline, or the zero time if there is
// none. Only feedbackLoop calls it.
func (c *Claim) pollLayers(now time.Time) (next time.Time) {
	if c.layersSuspended.Swap(false) { // give the other layers time to resume too
		c.nextLayerCheck = now.Add(layerCheckInterval)
	}
	keyframeArrived := c.keyframeArrived.Swap(false)
	due := c.layerStarted.Swap(false) || c.layered.Load() && !now.Before(c.nextLayerCheck)
	if !keyframeArrived && !due {
		return c.nextLayerCheck
	}
	r := c.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	changed := false
	if due {
		c.nextLayerCheck = now.Add(layerCheckInterval)
		changed = c.checkLayers(now)
		if c.suspendLayerChecks(now) {
			c.nextLayerCheck = time.Time{}
		}
	}
	switch {
	case c.is(claimEnded):
	case changed, keyframeArrived && c.is(claimWaiting): // the keyframe may allow its takeover
		r.refresh(now)
	case keyframeArrived:
		r.refreshPending(now)
	}
	return c.nextLayerCheck
}

// suspendLayerChecks reports whether only the next video packet can change the layers. That
// packet then wakes feedbackLoop.
func (c *Claim) suspendLayerChecks(now time.Time) bool {
	c.layersSuspended.Store(true) // before lastMedia is read, so that no packet is missed
	recent := func(t *Track) bool { return t.idleTime(now) < layerSuspendTime }
	if c.relayed != nil || c.hadDerived || slices.ContainsFunc(c.layers[video], recent) {
		c.layersSuspended.Store(false)
		return false
	}
	return true
}

// checkLayers marks silent layers and ranks all layers. It reports whether anything
// changed.
func (c *Claim) checkLayers(now time.Time) (changed bool) {
	layers := slices.Clone(c.layers[video])
	own, _ := splitDerived(layers)
	for _, t := range layers {
		t.checkStalled(now)
		silent := !t.active(now) || t.cfg.Derived && allSilent(own) || !t.cfg.Derived && t.isSwitchedOff(own, now)
		size := t.size.Load()
		changed = changed || silent != t.silent || size != t.checkedSize
		t.silent, t.checkedSize = silent, size
		t.rate = t.layerInfo(now).Bitrate
		switch {
		case silent:
			t.notifiedRate = 0
		case 2*t.rate > 3*t.notifiedRate, 3*t.rate < 2*t.notifiedRate: // large enough to notify viewers
			t.notifiedRate, changed = t.rate, true
		}
	}
	// Use insertion sort: outranks needs a clear margin, so it is not a strict weak
	// ordering.
	for i := 1; i < len(own); i++ {
		for j := i; j > 0 && layers[j].outranks(layers[j-1], now); j-- {
			layers[j], layers[j-1] = layers[j-1], layers[j]
			changed = true
		}
	}
	if changed {
		c.setLayers(video, layers)
	}
	return changed
}

// isSwitchedOff detects a disabled layer before layerTimeout: it has missed many frames
// while another layer is still active.
func (t *Track) isSwitchedOff(layers []*Track, now time.Time) bool {
	if t.numbered || t.idleTime(now) < layerTimeout/2 {
		return false
	}
	_, fps := t.recv.rates(now)
	return t.silent || fps >= 10 && slices.ContainsFunc(layers, func(o *Track) bool { return o.idleTime(now) < layerTimeout/8 })
}

// outranks reports whether t should move ahead of o. It compares resolutions, or else
// requires a clearly higher bitrate.
func (t *Track) outranks(o *Track, now time.Time) bool {
	area, otherArea := t.frameSize().Area(), o.frameSize().Area()
	if area > 0 && otherArea > 0 && area != otherArea {
		return area > otherArea
	}
	settled := func(t *Track) bool { return !t.silent && now.Sub(t.added) >= rateSettleTime }
	return settled(t) && settled(o) && 4*t.rate > 5*o.rate
}

// isAvailable reports whether viewers can currently receive the track.
func (t *Track) isAvailable() bool {
	return !t.silent && !t.withheld() && slices.Contains(t.claim.layers[t.kind], t)
}

// choose returns the track of kind k that the publisher sends, regardless of its codec,
// or nil if there is none. For video it is the result of bestLayer.
func (c *Claim) choose(k kind, want Selection, current *Track) *Track {
	if c == nil || !c.live() || len(c.layers[k]) == 0 {
		return nil
	}
	if k != video {
		return c.layers[k][0]
	}
	return bestLayer(c.ownLayers(), want, current)
}

// bestLayer returns the best of the layers that the selection allows. If those are all
// silent, it falls back to the next active layer below, and then above. It returns nil
// only if there are no layers.
func bestLayer(layers []*Track, want Selection, current *Track) *Track {
	if len(layers) == 0 {
		return nil
	}
	from := len(layers) - 1
	for i, t := range layers {
		switch {
		case !want.allows(t):
		case !t.silent:
			return t
		case want.RID != "":
			from = i
		}
	}
	for _, t := range layers[from:] {
		if !t.silent {
			return t
		}
	}
	for _, t := range slices.Backward(layers[:from]) {
		if !t.silent {
			return t
		}
	}
	if current != nil && slices.Contains(layers, current) {
		return current // all layers are silent: keep the current one
	}
	return layers[0]
}

func (t *Track) frameSize() bitstream.Size {
	n := t.size.Load()
	return bitstream.Size{Width: int(n >> 32), Height: int(n & (1<<32 - 1))}
}

// readFrameSize updates the track's resolution from a parameter set or keyframe header.
// It runs on the read goroutine.
func (t *Track) readFrameSize(nals *bitstream.NALs, payload []byte) {
	var s bitstream.Size
	switch {
	case nals.SPS != nil && t.codec == bitstream.H264:
		s = bitstream.H264Size(nals.SPS)
	case nals.SPS != nil && t.codec == bitstream.H265:
		s = bitstream.H265Size(nals.SPS)
	case nals.SPS != nil && t.codec == bitstream.AV1:
		sequence, _ := bitstream.ParseAV1Sequence(nals.SPS) // the fields after the size may be missing
		s = sequence.Size
	case nals.Intra:
		s = bitstream.KeyframeSize(t.codec, payload)
	}
	if s != (bitstream.Size{}) {
		t.size.Store(uint64(s.Width)<<32 | uint64(s.Height))
	}
}

// gop measures a track's keyframe interval. It is guarded by the track's lock, except for next.
type gop struct {
	start    time.Time
	interval time.Duration // between the last two keyframes; 0 if unknown

	span      time.Duration // like interval, by their timestamps
	timestamp uint32        // of the last keyframe
	next      atomic.Pointer[time.Time]
}

func (g *gop) onKeyframe(now time.Time, timestamp, clockRate uint32) {
	if !g.start.IsZero() {
		g.interval = now.Sub(g.start)
		// Timestamps predict better than arrivals, because an encoder may begin with a burst.
		g.span = rtptime.Duration32(int32(timestamp-g.timestamp), max(1, clockRate))
		g.next.Store(new(now.Add(g.span)))
	}
	g.start, g.timestamp = now, timestamp
}

// NextKeyframe returns when the track's next keyframe arrives if the last interval is repeated, or
// false if there has been none. See [egress.Stream.ProtectNextKeyframe].
func (t *Track) NextKeyframe() (time.Time, bool) {
	if next := t.gop.next.Load(); next != nil {
		return *next, true
	}
	return time.Time{}, false
}

// LayerInfo is a snapshot of one layer.
type LayerInfo struct {
	RID           string  // "" for the only layer that a publisher sends
	Width, Height int     // 0 if unknown
	FPS           float64 // frames per second
	Bitrate       uint64  // bit/s
	Active        bool    // media is arriving
	Derived       bool    // a transcoder makes the layer
	Codec         string  // "H264", "opus", ...
}

// active reports whether media is arriving or, for a relayed track, would arrive if
// this node requested it.
func (t *Track) active(now time.Time) bool {
	if remote := t.remoteInfo.Load(); remote != nil {
		return remote.Active
	}
	if source := t.derived.source; source != nil {
		return !t.derived.stalled.Load() && source.active(now)
	}
	return t.measured().idleTime(now) < layerTimeout
}

// layerInfo returns a snapshot of the layer. The room's lock must be held.
func (t *Track) layerInfo(now time.Time) LayerInfo {
	if remote := t.remoteInfo.Load(); remote != nil {
		return *remote
	}
	s := t.frameSize()
	rate, fps := t.measured().recv.rates(now)
	active := !t.silent && t.active(now)
	return LayerInfo{
		RID: t.cfg.RID, Width: s.Width, Height: s.Height, FPS: fps, Bitrate: rate, Active: active,
		Derived: t.cfg.Derived, Codec: t.codecName(),
	}
}

func (t *Track) rooms() *Rooms { return t.claim.room.rooms }
