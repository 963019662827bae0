package sfu

import (
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

// maxRunningTracks limits the tracks of one claim that are being read, including
// replaced ones. Derived tracks have a separate limit of the same size.
const maxRunningTracks = 16

// ClaimConfig describes a publisher's session.
type ClaimConfig struct {
	Session  string // session ID, for lists and logs
	Identity string // "" without authentication
	Name     string // display name of the identity
	Video    bool   // the offer announced video, so missing video is diagnosed
	// AudioCodec and VideoCodec are the MIME types of the tracks that outputs can expect before
	// their first packets, or "".
	AudioCodec, VideoCodec string
	// Ended is called on its own goroutine, with the reason, when the claim ends other
	// than by Close.
	Ended func(EndReason)
	// Relayed is set if the publisher is connected to another node.
	Relayed *Relayed
	// Memory is set by a gateway: the account of the publisher's session. Without it, the room is charged.
	Memory *memory.Account
}

// EndReason is the reason why a claim ended without a call to Close.
type EndReason uint8

// Values of EndReason.
const (
	EndReplaced  EndReason = iota + 1 // another publisher took over
	EndRoomEnded                      // the room was deleted, or Rooms closed
)

// claimState is the lifecycle state of a claim. It only increases.
type claimState int32

const (
	claimWaiting claimState = iota // Start has not been called, or the takeover is delayed
	claimStarted                   // the claim holds the publication but has received no media
	claimLive
	claimEnded
)

// Claim is one publisher's session on a publication.
type Claim struct {
	room        *room
	publication *publication
	cfg         ClaimConfig
	log         *slog.Logger
	ssrc        uint32 // sender SSRC of our RTCP packets
	timing      *claimTiming
	wake        chan struct{} // wakes feedbackLoop; capacity 1
	done        chan struct{} // closed when the claim ends

	state           atomic.Int32             // a claimState; changed under the room's lock
	lastMedia       atomic.Int64             // 1 + nanoseconds since Rooms.epoch; 0 before the first packet
	silenceAllowed  atomic.Int64             // until then, in nanoseconds since Rooms.epoch; see Rooms.SetStandby
	connected       atomic.Int64             // Unix nanoseconds of the first call to Start; 0 before it
	running         atomic.Pointer[[]*Track] // tracks being read; replaced under the room's lock
	original        atomic.Pointer[Track]    // may be nil; replaced under the room's lock
	remoteTrouble   atomic.Pointer[Trouble]  // see DescribeDelivery; nil for a local publisher
	lossMonitor     lossMonitor
	deliveryMonitor deliveryMonitor
	keyframeArrived atomic.Bool // an awaited keyframe has arrived
	spoke           atomic.Bool // see Track.observeVoice
	layered         atomic.Bool // the claim has simulcast or derived layers to monitor
	layerStarted    atomic.Bool // a stalled derived layer has a keyframe
	layersSuspended atomic.Bool // see suspendLayerChecks
	warnedOfReports atomic.Bool // see warnOfMissingReports
	nextLayerCheck  time.Time   // used only by feedbackLoop

	// Guarded by the room's lock.
	layers          [kinds][]*Track       // tracks available to viewers, best first
	revision        uint64                // incremented whenever layers changes
	options         map[codecSet]*options // the video layers by the codecs that viewers accept
	codecsID        uint64                // changes when a video track is added or its profile differs; unique on the node
	hadDerived      bool                  // a derived track has been added
	since           time.Time
	relayed         *Relayed  // nil for a local publisher
	handover        time.Time // if set, the publication counts as live until then even without media
	feedbackStarted bool      // feedbackLoop has been started
	ownMute         Muted     // see Rooms.MuteClaim
	savedMute       *Muted    // the publication's mute state without ownMute; nil if ownMute adds nothing
	yieldUntil      time.Time // until then, any authorized publisher may take over
}

// yieldTimeout is how long a publisher that was asked to reconnect has to open its new
// session. That session carries nothing that identifies it as the same publisher.
const yieldTimeout = 30 * time.Second

// Yield allows the next publisher to take over the publication, as if Settings.Replace
// were set. Call it after asking the current publisher to open a new session.
func (c *Claim) Yield() {
	c.room.mu.Lock()
	defer c.room.mu.Unlock()
	c.yieldUntil = time.Now().Add(yieldTimeout)
}

// Publish claims a publication, creating the room if necessary. An empty name means
// "main". The current publisher is not affected until [Claim.Start].
//
// Publish returns ErrPublicationBusy if the current publisher may not be replaced. It
// may be replaced if it has sent no media in the last 2 s (or ever), if both identities
// are equal and not empty, or if Settings.Replace is set.
func (rs *Rooms) Publish(roomName, name string, cfg ClaimConfig) (*Claim, error) {
	if name == "" {
		name = mainPublication
	}
	if !validName(roomName) || !validName(name) {
		return nil, ErrName
	}
	ssrc, err := randomSSRC()
	if err != nil {
		return nil, err
	}
	lock := rs.lockOrCreateRoom
	if cfg.Relayed != nil { // the publisher's node enforces the limits
		lock = rs.lockOrForceRoom
	}
	r, err := lock(roomName)
	if err != nil {
		return nil, err
	}
	defer r.unlockFor(cfg.Relayed)
	now := time.Now()
	c := &Claim{
		room:   r,
		cfg:    cfg,
		log:    rs.log.With("room", roomName, "publication", name, "session", cfg.Session),
		ssrc:   ssrc,
		timing: newTiming(now),
		wake:   make(chan struct{}, 1),
		done:   make(chan struct{}),

		relayed: cfg.Relayed,
		options: make(map[codecSet]*options),
	}
	c.running.Store(&[]*Track{})
	p := r.publications[name]
	switch {
	case p == nil && c.relayed == nil && atLimit(len(r.publications), limit(r.settings.MaxPublications, rs.cfg.MaxPublications)):
		return nil, ErrTooMany
	case p == nil:
		p = &publication{name: name, claims: make(map[*Claim]struct{})}
		r.publications[name] = p
	case p.busy(c, r.settings.Replace, now):
		return nil, ErrPublicationBusy
	}
	c.publication = p
	p.claims[c] = struct{}{}
	return c, nil
}

// ExpectVideo sets ClaimConfig.Video, for a protocol that does not announce its tracks. Call it
// before Start.
func (c *Claim) ExpectVideo() {
	c.room.mu.Lock()
	defer c.room.mu.Unlock()
	c.cfg.Video = true
}

// Start makes the claim the publication's publisher. Call it once DTLS is connected.
// The previous claim is notified through ClaimConfig.Ended. The takeover is delayed by
// a few seconds if it closely follows another one, and until the first keyframe if the
// previous publisher is on another node and still sends.
//
// Start returns ErrPublicationBusy if another publisher has gone live in the meantime,
// and ErrClosed if the claim has ended.
func (c *Claim) Start() error {
	r, p := c.room, c.publication
	r.mu.Lock()
	defer r.unlockFor(c.cfg.Relayed)
	now := time.Now()
	c.connected.CompareAndSwap(0, now.UnixNano())
	switch {
	case c.is(claimEnded):
		return ErrClosed
	case !c.is(claimWaiting):
		return nil
	case p.busy(c, r.settings.Replace, now):
		return ErrPublicationBusy
	}
	if dropped := p.enqueue(c); dropped != nil {
		r.evict(dropped, EndReplaced)
	}
	r.refresh(now)
	return nil
}

// activate makes the claim the publication's publisher. The caller must hold the room's
// lock and refresh the room afterwards.
func (c *Claim) activate(now time.Time) {
	old := c.publication.setPublisher(c, now)
	c.since = now
	c.state.Store(int32(claimStarted))
	if old != nil {
		c.log.Info("publication taken over", "previous_session", old.cfg.Session)
		c.room.evict(old, EndReplaced)
	}
	for _, other := range slices.Clone(c.publication.waiting) {
		c.room.evict(other, EndReplaced)
	}
	c.applyMute()
	if now.Sub(c.lastMediaTime()) < takeoverSilence { // else viewers would wait for its next frame
		c.setLive(now)
	}
}

// Close releases the publication. Viewers stay subscribed and wait for the next
// publisher. Close does not wait for the tracks, which end when their Source does.
func (c *Claim) Close() {
	r := c.room
	r.mu.Lock()
	defer r.unlockFor(c.cfg.Relayed)
	if c.is(claimEnded) {
		return
	}
	c.end()
	r.refresh(time.Now())
}

// end removes the claim from its room. The caller must hold the room's lock and refresh
// the room afterwards.
func (c *Claim) end() {
	r, p := c.room, c.publication
	if c.is(claimLive) {
		r.emit(c.event(PublicationStopped))
		c.log.Info("publication stopped")
	}
	c.state.Store(int32(claimEnded))
	close(c.done)
	delete(p.claims, c)
	if p.current == c {
		p.current = nil
	}
	p.dequeue(c)
	if c.savedMute != nil {
		r.setMute(p, *c.savedMute)
	}
	if len(p.claims) == 0 {
		delete(r.publications, p.name)
	}
}

// goLive marks a started claim as live. A track calls it when media arrives.
func (c *Claim) goLive(now time.Time) {
	r := c.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	if !c.is(claimStarted) {
		return
	}
	c.setLive(now)
	r.refresh(now)
}

// setLive marks a started claim as live. The caller must hold the room's lock and refresh
// the room afterwards.
func (c *Claim) setLive(now time.Time) {
	c.state.Store(int32(claimLive))
	c.since, c.handover = now, time.Time{}
	c.room.emit(c.event(PublicationStarted))
	c.log.Info("publication started")
}

// AddTrack starts forwarding an RTP stream. It may be called before Start, in which
// case packets are cached but not forwarded. A second track with the same kind and RID
// replaces the first. Tracks with different RIDs are simulcast layers.
func (c *Claim) AddTrack(cfg TrackConfig, src Source) (*Track, error) {
	return c.addTrack(cfg, src, nil)
}

// addTrack implements AddTrack and Track.Derive, which passes the source.
func (c *Claim) addTrack(cfg TrackConfig, src Source, source *Track) (_ *Track, err error) {
	t, err := newTrack(c, cfg, src)
	if err != nil {
		return nil, err
	}
	t.openAccount()
	defer func() {
		if err != nil {
			t.account.Close()
			c.timing.drop(t.time)
		}
	}()
	r := c.room
	r.mu.Lock()
	if cfg.Derived { // the transcoder may hold locks that event callbacks acquire
		defer r.unlockAndNotifyAsync()
	} else {
		defer r.unlockFor(c.cfg.Relayed)
	}
	if c.is(claimEnded) {
		return nil, ErrClosed
	}
	running := *c.running.Load()
	alike := slices.DeleteFunc(slices.Clone(running), func(o *Track) bool { return o.cfg.Derived != cfg.Derived })
	if len(alike) >= maxRunningTracks {
		return nil, ErrTooMany
	}
	if cfg.Derived {
		if err := c.linkDerived(t, source); err != nil {
			return nil, err
		}
	}
	if !c.feedbackStarted {
		if !r.rooms.spawn(c.feedbackLoop) {
			return nil, ErrClosed
		}
		c.feedbackStarted = true
	}
	t.muted.Store(r.muted[c.publication.name].kind(t.kind))
	if !r.rooms.spawn(t.run) {
		return nil, ErrClosed
	}
	r.rooms.register(t)
	running = append(slices.Clip(running), t)
	c.running.Store(&running)
	t.account.OnShrink(t.shrink)
	if cfg.Original {
		c.original.Store(t)
	} else {
		c.addLayer(t)
	}
	r.refresh(time.Now())
	c.log.Info("track added", "kind", cfg.Kind, "codec", t.codecName(), "rid", cfg.RID, "ssrc", cfg.SSRC)
	return t, nil
}

// removeTrack removes a track whose source has ended.
func (c *Claim) removeTrack(t *Track) {
	r := c.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	running := slices.DeleteFunc(slices.Clone(*c.running.Load()), func(o *Track) bool { return o == t })
	c.running.Store(&running)
	if c.removeLayer(t) || c.original.CompareAndSwap(t, nil) {
		r.refresh(time.Now())
	}
	c.timing.drop(t.time)
	r.rooms.unregister(t)
	t.account.Close()
}

// event returns an event of type t that identifies the publication and its publisher.
func (c *Claim) event(t EventType) Event {
	name := c.publication.name
	return Event{
		Type: t, Publication: name, Session: c.cfg.Session,
		Identity: c.cfg.Identity, Name: c.cfg.Name, Muted: c.room.muted[name], Relayed: c.relayed != nil,
	}
}

// lastMediaTime returns when media last arrived, or the zero time if none has.
func (c *Claim) lastMediaTime() time.Time {
	n := c.lastMedia.Load()
	if n == 0 {
		return time.Time{}
	}
	return c.room.rooms.epoch.Add(time.Duration(n - 1))
}

func (c *Claim) is(s claimState) bool { return claimState(c.state.Load()) == s }

func (c *Claim) live() bool { return c.is(claimLive) }

// wakeFeedback wakes feedbackLoop. It never blocks.
func (c *Claim) wakeFeedback() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func randomSSRC() (uint32, error) {
	var b [4]byte
	for {
		if _, err := rand.Read(b[:]); err != nil {
			return 0, err
		}
		if n := binary.BigEndian.Uint32(b[:]); n != 0 {
			return n, nil
		}
	}
}
