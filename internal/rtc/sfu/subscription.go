package sfu

import (
	"slices"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

type output = Output

// Sink is the destination for one kind of a subscription's media. Format maps a codec
// to its format in the viewer's offer, or returns false if the viewer cannot decode it.
// Its functions must not block or call into this package.
type Sink struct {
	Stream *egress.Stream
	Format func(webrtc.RTPCodecCapability) (packet.Format, bool)
	// LacksProfile, if not nil, reports whether the offer lacks the H264 profile of a codec
	// that Format accepts.
	LacksProfile func(webrtc.RTPCodecCapability) bool
}

// SubscriptionConfig describes a viewer's session.
type SubscriptionConfig struct {
	Session string
	// Preview keeps the viewer out of this node's counts and limits of viewers. It still causes demand.
	Preview bool
	// Ended is called on its own goroutine when the room ends, or after Config.Linger
	// without a publisher.
	Ended func()
	// OffAir, if not nil, limits the viewer to what is on air and to the mix while the room has a
	// Settings.Program. It is called in place of Ended when the viewer's publication goes off air.
	OffAir func()
	// OnAir, if not nil, is called when the viewer's publication goes live or offline.
	// The values alternate, starting with true. It is called in order, without locks,
	// and must not block. A call may arrive after Ended or Close.
	OnAir func(live bool)
	// LayersChanged is called when the available layers or the viewer's layer
	// change, at most once per second and under the same rules as OnAir. Call Layers
	// and Reception for details.
	LayersChanged func()
	// Resume continues from the viewer's previous session.
	Resume Resume

	// Budget, if not empty, makes the subscription share one bandwidth estimate with the
	// room's others that have the same value.
	Budget string
	// Speakers makes it a speaker session: it receives the audio of one of the loudest
	// publications, and no two sessions of its Budget, which is required, receive the same.
	Speakers bool
	// Steering is the initial steering, apart from its Publication.
	Steering Steering
}

// Subscription is one viewer's session on a publication, or on the room's program if it
// was created without a name.
type Subscription struct {
	room   *room
	cfg    SubscriptionConfig // its Steering is guarded by the room's lock
	budget *budget            // nil without SubscriptionConfig.Budget

	// Guarded by the room's lock.
	name           string      // publication name; "" follows the program, or is none for a speaker session
	off            [kinds]bool // the viewer has paused the kind
	priority       int8
	started, ended bool
	live           bool
	idleSince      time.Time // when the publication went offline; zero while it is live
	sinks          [kinds]sink
	selection      Selection
	notified       layerState // at the last call of LayersChanged
	notifiedAt     time.Time
	// pending is set while the subscription waits for a keyframe of another track or
	// for a delayed layer notification. It then needs a refresh even if nothing changes
	// for other subscriptions.
	pending   bool
	switching programSwitch

	accepted     acceptedCodecs
	baseDemand   Demand       // its demand while it can play the source
	demand       viewerDemand // as counted in the publication
	waitingSince time.Time    // see trackWait; zero if it is not waiting

	allocation allocation
}

// sink is the state of one kind of a subscription's media.
type sink struct {
	out          output // nil if the viewer does not want this kind
	format       func(webrtc.RTPCodecCapability) (packet.Format, bool)
	lacksProfile func(webrtc.RTPCodecCapability) bool // may be nil
	track        *Track                               // the track last chosen
	bound        bool                                 // out is attached to track; false if the viewer cannot decode it
	held         bool                                 // detached because of congestion; resumes at a keyframe
	slot         *slot                                // position in track.targets while bound
	// next is the layer that out switches to at its next keyframe, or nil.
	next *Track
	// limits holds the SVC limits last applied to track.
	limits layerLimits
	since  time.Time // when next was chosen
}

// Subscribe registers a viewer. It returns ErrNotLive if the publication is not live
// and Settings.Wait is unset, ErrOffAir if the viewer may not play it, ErrRoomNotFound if there
// is no such room, and ErrTooMany or ErrBudgetFull if the room or the budget is full.
func (rs *Rooms) Subscribe(roomName, publication string, cfg SubscriptionConfig) (*Subscription, error) {
	if !validName(roomName) || publication != "" && !validName(publication) {
		return nil, ErrName
	}
	lock, isExpected := rs.lockRoom, rs.expectsPublisher(roomName)
	if isExpected {
		lock = rs.lockOrCreateRoom
	}
	r, err := lock(roomName)
	if err != nil {
		return nil, err
	}
	defer r.unlockAndNotify()
	s := &Subscription{room: r, name: publication, cfg: cfg, selection: cfg.Resume.Selection}
	if !s.mayPlay(publication) {
		return nil, ErrOffAir
	}
	s.allocation.sub = s
	s.setSteering(cfg.Steering)
	live := s.isLive()
	if !live && !r.settings.Wait && !isExpected {
		return nil, ErrNotLive
	}
	if atLimit(r.subscriptions.len()-r.previews.total(), limit(r.settings.MaxViewers, rs.cfg.MaxViewers)) {
		return nil, ErrTooMany
	}
	if err := s.joinBudget(); err != nil {
		return nil, err
	}
	r.subscriptions.add(s)
	s.count(1)
	r.addViewer(s)
	if !live {
		s.idleSince = time.Now()
		if r.localViewers[publication] == 1 { // a follower may start the publication for it
			r.notifyFollowers()
		}
	} else {
		s.setLive(true)
	}
	return s, nil
}

// count adds n to the room's waiting and idle counts if the subscription belongs in
// them. To change a field that count reads, call count(-1) before and count(1) after.
// The room's lock must be held.
func (s *Subscription) count(n int) {
	if s.live || s.ended {
		return
	}
	s.room.waiting += n
	if s.started {
		s.room.idle += n
	}
}

// setLive records whether the viewer's publication is live and queues OnAir if that
// changed. The room's lock must be held.
func (s *Subscription) setLive(live bool) {
	if s.live == live {
		return
	}
	s.count(-1)
	s.live = live
	s.count(1)
	if s.cfg.OnAir != nil {
		s.room.rooms.events.Put(func() { s.cfg.OnAir(live) })
	}
}

// Codecs returns the publication's current codecs, for the SDP answer to prefer. With
// Settings.Transcode they end with those that the video can be converted to. The result is
// empty if the publication is not live.
func (s *Subscription) Codecs() []webrtc.RTPCodecCapability {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	p := s.room.publications[s.target()]
	if p == nil {
		return nil
	}
	var codecs []webrtc.RTPCodecCapability
	add := func(c webrtc.RTPCodecCapability) {
		same := func(o webrtc.RTPCodecCapability) bool {
			return o.MimeType == c.MimeType && o.SDPFmtpLine == c.SDPFmtpLine
		}
		if !slices.ContainsFunc(codecs, same) {
			codecs = append(codecs, c)
		}
	}
	for k := range kinds {
		if t := s.publicationOf(k, p).current.choose(k, Selection{}, nil); t != nil && !s.isWithheld(k) {
			add(t.actualCodec())
		}
	}
	if !p.current.hasLayers() || s.isWithheld(video) {
		return codecs
	}
	for _, t := range p.current.layers[video] {
		add(t.actualCodec())
	}
	if s.room.settings.Transcode {
		add(derivedH264)
		add(derivedVP8)
	}
	return codecs
}

// Start binds the sinks; pass nil for an unwanted kind. Media starts at the last
// keyframe and continues across publisher and program changes.
func (s *Subscription) Start(audio, video *Sink) {
	var sinks [kinds]sink
	for k, from := range [kinds]*Sink{audio, video} {
		if from != nil && from.Stream != nil {
			sinks[k] = sink{out: from.Stream, format: from.Format, lacksProfile: from.LacksProfile}
		}
	}
	s.start(sinks)
}

// StartOutputs is like Start for a viewer of another protocol than WebRTC, which receives the
// best layer whose MIME type it accepts. accepts must not block or call into this package.
func (s *Subscription) StartOutputs(audio, video Output, accepts func(mimeType string) bool) {
	format := func(c webrtc.RTPCodecCapability) (packet.Format, bool) {
		return packet.Format{ClockRate: c.ClockRate}, accepts(c.MimeType)
	}
	s.start([kinds]sink{{out: audio, format: format}, {out: video, format: format}})
}

func (s *Subscription) start(sinks [kinds]sink) {
	r := s.room
	r.mu.Lock()
	defer r.unlockAndNotify()
	if s.started || s.ended {
		return
	}
	s.count(-1)
	s.started, s.sinks, s.baseDemand = true, sinks, sinks[video].baseDemand()
	s.count(1)
	if stream, ok := sinks[video].out.(*egress.Stream); ok {
		s.allocation.startAdaptation(stream)
		stream.OnLostStart(s.lostStart)
	}
	p, now := r.publications[s.target()], time.Now()
	s.allocation.resume(p, now)
	s.bind(p, now)
	s.notifyLayers(p, now)
	if s.sinks[video].next != nil { // it waits for a keyframe
		s.setPending(true)
	}
	if s.cfg.Speakers {
		r.scheduleSpeakers()
	}
}

// Close ends the subscription.
func (s *Subscription) Close() {
	r := s.room
	r.mu.Lock()
	defer r.unlockAndNotify()
	s.remove()
}

// end closes the subscription on behalf of the room and calls Ended.
func (s *Subscription) end() { s.endWith(s.cfg.Ended) }

// endWith closes the subscription and calls notify, which may be nil.
func (s *Subscription) endWith(notify func()) {
	if s.remove() && notify != nil {
		s.room.rooms.spawn(notify)
	}
}

func (s *Subscription) remove() bool {
	if s.ended {
		return false
	}
	s.count(-1)
	s.ended = true
	s.bind(nil, time.Now())
	s.leaveBudget()
	s.room.subscriptions.remove(s)
	s.room.removeViewer(s)
	s.setPending(false)
	return true
}

// refresh rebinds the subscription, sends due notifications and applies its timeouts.
func (s *Subscription) refresh(now time.Time) {
	if !s.mayPlay(s.name) {
		s.endWith(s.cfg.OffAir)
		return
	}
	r := s.room
	p := r.publications[s.target()]
	s.bind(p, now)
	if until := s.selectDeadline(); !until.IsZero() && due(until, now, &r.deadlines.pending) {
		s.selection = Selection{}
		s.bind(p, now)
	}
	live := s.isLive()
	s.setLive(live)
	retryAt := s.notifyLayers(p, now)
	if !retryAt.IsZero() {
		due(retryAt, now, &r.deadlines.pending)
	}
	s.setPending(s.sinks[video].next != nil || s.switching.to != nil || !retryAt.IsZero())
	if live {
		s.idleSince = time.Time{}
		return
	}
	if s.idleSince.IsZero() {
		s.idleSince = now
	}
	if !r.settings.Wait && due(s.idleSince.Add(r.rooms.cfg.Linger), now, &r.deadlines.all) {
		s.end()
	}
}

// setPending adds the subscription to the room's pending set or removes it.
func (s *Subscription) setPending(pending bool) {
	switch {
	case pending == s.pending:
	case pending:
		s.room.pending.add(s)
	default:
		s.room.pending.remove(s)
	}
	s.pending = pending
}

// target returns the name of the publication that the viewer should receive.
func (s *Subscription) target() string {
	if s.name != "" || s.cfg.Speakers {
		return s.name
	}
	return s.room.program
}

// isLive reports whether the viewer's publication is live. A speaker session needs none.
func (s *Subscription) isLive() bool { return s.cfg.Speakers || s.room.isLive(s.target()) }

// bind moves the sinks to the tracks of p, or detaches them if p is nil. Audio is bound
// first so that it does not wait behind the video backlog.
func (s *Subscription) bind(p *publication, now time.Time) {
	var audioTrack *Track
	if p != nil && !s.off[audio] && !s.isWithheld(audio) {
		audioTrack = s.publicationOf(audio, p).current.choose(audio, Selection{}, nil)
	}
	if s.off[video] || s.cfg.Speakers || s.isWithheld(video) {
		p, s.allocation.layer.Paused = nil, false
	}
	g := s.allocation.allocate(s.bestVideo(p, now), now)
	mode, stay := s.planSwitch(p, g.track, now)
	if !stay || s.off[audio] {
		s.moveAudio(audioTrack, now)
	}
	if stay {
		return
	}
	s.allocation.apply(g, mode, now)
}

func (s *sink) move(t *Track, mode switchMode, rs *Rooms, now time.Time) {
	if s.out == nil {
		return
	}
	if s.track == t && !s.held {
		s.next = nil
		return
	}
	if t != nil && !t.muted.Load() && (s.held || s.bound && s.track.claim == t.claim && s.track.isAvailable()) {
		switch {
		case s.ready(t, now):
			mode = switchAtKeyframe
		case mode == switchAfterPause:
		case s.held && t.hasCheapBacklog(now):
			mode = switchFromCache
		default:
			return
		}
	}
	from := s.track
	if s.bound {
		from.detach(s.slot)
	} else if !s.held {
		from = nil // the viewer has seen none of its frames
	}
	s.track, s.bound, s.slot, s.next, s.limits, s.held = t, false, nil, nil, layerLimits{}, false
	if t == nil {
		return
	}
	f, ok := s.format(t.actualCodec())
	switch {
	case !ok:
		rs.unplayable.Add(1)
		return
	case mode == switchAtOnset:
		s.slot = t.joinAtOnset(s.out, f, now)
	case mode == switchAtKeyframe:
		s.slot = t.join(s.out, f)
	case mode == switchAfterPause:
		s.slot = t.resume(s.out, f)
	default:
		s.slot = t.attach(s.out, f, from, mode == switchFromCache)
	}
	s.bound = true
}

// ready reports whether the viewer can switch to t now. If not, it requests a keyframe.
func (s *sink) ready(t *Track, now time.Time) bool {
	if !t.awaited.Swap(true) && t.numbered { // set first, so that a keyframe arriving after the check is signalled
		t.claim.room.notifyFollowers()
	}
	if t.hasFreshKeyframe(now) {
		return true
	}
	if s.next != t {
		s.next, s.since = t, now
	}
	t.RequestKeyframe()
	return false
}

// restrict limits the SVC layers that the viewer receives.
func (s *sink) restrict(l layerLimits) {
	if s.bound && l != s.limits {
		s.limits = l
		s.track.restrict(s.slot, l)
	}
}
