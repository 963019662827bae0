package sfu

import "time"

// This file predicts the bit rate that viewers take on the node's link, for admission. All
// rates are in bit/s and include the headers from Ethernet to SRTP.

const (
	// packetOverhead is the size in bytes of the headers of Ethernet, IPv4, UDP and RTP, of
	// typical extensions and of the SRTP tag.
	packetOverhead = 14 + 20 + 8 + 12 + 12 + 16
	fullPayload    = 1150 // bytes
	audioPackets   = 50   // per second

	// The rates of a room that has sent nothing yet: 64 kbit/s and 2.5 Mbit/s of payload.
	assumedAudioRate = 100_000
	assumedVideoRate = 2_700_000

	// expectedSmoothing is the time constant of a track's expected rate.
	expectedSmoothing = 4 * time.Second
	// maxStall is for how long a track without packets is expected to resume while the other is sent.
	maxStall = 10 * time.Second
	// maxBacklogCharge limits the media that a backlog counts as. By the time that much is
	// sent, the viewer's own rate control has reacted to a queue.
	maxBacklogCharge = 2 * time.Second
	// backlogRetry is how often a refused backlog is tried again.
	backlogRetry = 50 * time.Millisecond
)

// expectation is the expected rate of a track. It is guarded by the room's lock.
type expectation struct {
	announced int64 // see AnnounceRate
	rate      int64
	at        time.Time // of rate
	settled   bool      // rate comes from a full measurement
}

// Playback describes what a new viewer asks for.
type Playback struct {
	Room, Publication string // "" is the program
	NoAudio, NoVideo  bool
	Speakers          bool // see SubscriptionConfig
	Selection         Selection
}

// Flow describes what one viewer takes on the link.
type Flow struct {
	Session string // see SubscriptionConfig; "" for a viewer that does not exist yet
	Rate    int64  // in bit/s, with all headers
	Sending bool   // false while it waits for a publisher, or all its tracks are stalled or muted
}

// ExpectedRate returns the rate in bit/s, with all headers, that a new viewer would receive
// once its publication is live. It returns 0 if the viewer could neither play nor wait.
func (rs *Rooms) ExpectedRate(p Playback) int64 { return rs.ExpectedFlow(p).Rate }

// ExpectedFlow is like ExpectedRate, and also says whether the rate would be sent now.
func (rs *Rooms) ExpectedFlow(p Playback) Flow {
	r, err := rs.lockRoom(p.Room)
	if err != nil {
		return Flow{}
	}
	defer r.mu.Unlock()
	s := Subscription{
		room: r, name: p.Publication, cfg: SubscriptionConfig{Speakers: p.Speakers},
		off: [kinds]bool{audio: p.NoAudio, video: p.NoVideo}, selection: p.Selection,
	}
	if !s.isLive() && !r.settings.Wait && !rs.expectsPublisher(p.Room) {
		return Flow{}
	}
	return s.flow(time.Now())
}

// Flows returns the flow of each started subscription, including those that wait for a publisher.
func (rs *Rooms) Flows() (flows []Flow) {
	for _, r := range rs.occupiedRooms() {
		r.mu.Lock()
		now := time.Now()
		for s := range r.subscriptions.all {
			if s.started {
				flows = append(flows, s.flow(now))
			}
		}
		r.mu.Unlock()
	}
	return flows
}

// flow requires the room's lock.
func (s *Subscription) flow(now time.Time) Flow {
	f := Flow{Session: s.cfg.Session}
	var stalled int64
	for _, k := range []kind{audio, video} {
		rate, t := s.expectedRate(k, now)
		f.Rate += rate
		switch {
		case t == nil:
		case t.active(now):
			f.Sending = f.Sending || !t.muted.Load()
		case t.idleTime(now) >= maxStall:
			stalled += rate
		}
	}
	if f.Sending {
		f.Rate -= stalled
	}
	f.Sending = f.Sending || f.Rate == 0 && s.isLive() // it has paused its media
	return f
}

// expectedRate returns the rate of one kind of the viewer's media, and its track unless it is
// assumed. The room's lock must be held.
func (s *Subscription) expectedRate(k kind, now time.Time) (int64, *Track) {
	r, to := s.room, &s.sinks[k]
	switch {
	case s.off[k], s.started && to.out == nil, k == video && (s.cfg.Speakers || s.allocation.layer.Paused):
		return 0, nil
	case to.next != nil:
		return to.next.expectedRate(now), to.next
	case to.track != nil && to.limits != layerLimits{}:
		return to.track.usage.rateWithin(to.limits, to.track.expectedRate(now)), to.track
	case to.track != nil:
		return to.track.expectedRate(now), to.track
	}
	if p := s.publicationOf(k, r.publications[s.target()]); p != nil && p.live() {
		if t := p.current.choose(k, s.selection, nil); t != nil {
			return t.expectedRate(now), t
		}
		if now.Sub(p.current.startTime()) >= rateSettleTime { // until then the track may follow
			return 0, nil
		}
	}
	return r.assumedRate(k), nil
}

// assumedRate returns the rate of a track that cannot be measured yet: that of the room's
// last program, if there was one.
func (r *room) assumedRate(k kind) int64 {
	if r.programRates[k] > 0 {
		return r.programRates[k]
	}
	return [kinds]int64{audio: assumedAudioRate, video: assumedVideoRate}[k]
}

// expectedRate returns the rate of one viewer of the track. The room's lock must be held.
func (t *Track) expectedRate(now time.Time) int64 {
	e, r := &t.expected, t.claim.room
	elapsed := now.Sub(e.at)
	if elapsed == 0 {
		return e.rate
	}
	measured, age := t.withHeaders(t.rates(now)), now.Sub(t.added)
	e.at = now
	switch {
	case age < 2*rateSettleTime && e.announced > 0: // a relayed track begins with a burst from the cache
		e.rate = e.announced
	case age < rateSettleTime: // the first keyframe is spread over a second
		e.rate = max(r.assumedRate(t.kind), int64(float64(measured)*min(1, age.Seconds())))
	case !e.settled:
		e.rate, e.settled = measured, true
	case t.active(now): // a stalled publisher is expected to resume
		e.rate += int64(float64(measured-e.rate) * min(1, float64(elapsed)/float64(expectedSmoothing)))
	}
	if e.settled && t.claim.publication.name == r.program && t.claim.choose(t.kind, Selection{}, nil) == t {
		r.programRates[t.kind] = e.rate
	}
	return e.rate
}

func (t *Track) withHeaders(payload uint64, fps float64) int64 {
	packets := float64(payload)/8/fullPayload + fps/2 // the last packet of a frame is half empty
	if t.kind == audio {
		packets = max(packets, audioPackets)
	}
	return int64(payload) + int64(packets*packetOverhead*8)
}

// AnnounceRate sets the rates that the upstream node has measured for a relayed track.
// ExpectedRate uses them until this node has its own.
func (t *Track) AnnounceRate(bitrate uint64, fps float64) {
	r := t.claim.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if bitrate > 0 && time.Since(t.claim.startTime()) >= rateSettleTime {
		t.expected.announced = t.withHeaders(bitrate, fps)
	}
}

// LimitBacklogs delays a viewer's start from the cached keyframe until allow accepts that many
// more bits, or the next keyframe arrives. allow must not block or call into this package.
func (rs *Rooms) LimitBacklogs(allow func(bits int64) bool) { rs.allowBacklog.Store(&allow) }

// takeBacklog reports whether the node's link has room to send the cache to one more viewer.
// The track's lock must be held.
func (t *Track) takeBacklog() bool {
	allow, age := t.claim.room.rooms.allowBacklog.Load(), t.cache.age(time.Now())
	if allow == nil || age <= maxFreshKeyframeAge { // little more than the other viewers get now
		return true
	}
	return (*allow)(int64(float64(8*t.cache.bytes) * min(1, float64(maxBacklogCharge)/float64(age))))
}
