package egress

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// A receiver can discard its first packets without seeing a gap: Firefox
// rebuilds its video receiver just after the handshake. It then sends keyframe
// requests instead of NACKs, and only a second copy of the backlog helps.
const (
	// startPeriod is how long after the first video packet a keyframe request
	// can mean that the start was lost.
	startPeriod = 5 * time.Second
	// The pause after a replay is one round trip plus replayMargin, at most maxReplayPause.
	replayMargin   = 50 * time.Millisecond
	maxReplayPause = time.Second
	// maxReplays limits the replays of that period.
	maxReplays = 2
	// repeatedWithin is the interval of a viewer that repeats its request until it is answered. Some
	// players ask every few seconds although they need nothing, and a replay would disturb them.
	repeatedWithin = 700 * time.Millisecond
	// maxKeyWait limits the time that a viewer gets to install its keys.
	maxKeyWait = 100 * time.Millisecond
)

// awaitKeys gives the viewer time to install its keys. Our last DTLS flight reaches it just
// ahead of the media, and a busy player discards what it cannot decrypt yet. The time that it
// took to connect shows how busy it is. Viewer.mu must be held.
func (v *Viewer) awaitKeys(now time.Time) {
	v.keysExpected = v.age(now) + time.Duration(v.keyWait)*time.Millisecond
}

// awaitsKeys reports whether the backlog must wait; see awaitKeys. Browsers, which negotiate
// transport-wide feedback, do not wait: they ask for what they missed. Viewer.mu must be held.
func (s *Stream) awaitsKeys(now time.Time) bool {
	v := s.viewer
	return s.kind == "video" && s.ids[packet.ExtensionTransportCC] == 0 && max(0, v.age(now)) < v.keysExpected
}

// replayState decides which keyframe requests are answered from the cache. It is guarded by Viewer.mu,
// and its times are those of Viewer.age.
type replayState struct {
	start     func()        // see OnLostStart
	next      time.Duration // when it may be called again
	requested time.Duration // when the viewer last asked for a keyframe
	keyframe  time.Duration // when the last keyframe that was sent arrived at the gateway
	atStart   uint8         // how often start was called in startPeriod
	paused    bool          // the last binding sent only keyframes
	damaged   bool          // a packet since the last keyframe may never arrive
}

// OnLostStart sets the function to call when the viewer cannot decode its video: when it requests
// a keyframe soon after its first video, or later with a sign of need, such as an outage, and
// when a Bind without a backlog follows BindKeyframes. The caller can then Bind the stream to its
// backlog again, which sends it under new sequence numbers.
//
// The function is called at most twice at the start. Later calls are at least as far apart as the
// last keyframe is old. They come from HandleRTCP, Viewer.RequestKeyframe or Bind, without the
// viewer's lock, and must not block.
func (s *Stream) OnLostStart(f func()) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	s.replays.start = f
}

// isStarting reports whether startPeriod lasts. Viewer.mu must be held.
func (s *Stream) isStarting(now time.Time) bool {
	return now.Sub(s.viewer.stats.FirstVideo) <= startPeriod
}

// noteDamage records that the repair of a packet may fail. Viewer.mu must be held.
func (s *Stream) noteDamage(index uint64) {
	s.replays.damaged = s.replays.damaged || index >= s.keyStart
}

// noteOutage records an outage that feedback has shown, and reports whether to replay at once. A
// browser that has lost very many packets requests a keyframe before that feedback, and then not
// again for three seconds. Viewer.mu must be held.
func (s *Stream) noteOutage(now time.Time) (replay bool) {
	r := &s.replays
	r.damaged = true
	isWaiting := r.requested > r.keyframe && s.viewer.age(now)-r.requested < maxReplayPause
	return isWaiting && s.takeReplay(now, true)
}

// takeReplay reports whether a keyframe request should trigger a replay, and counts it
// if so. lost means that packets are known to be lost. Viewer.mu must be held.
func (s *Stream) takeReplay(now time.Time, lost bool) bool {
	r, first, age := &s.replays, s.viewer.stats.FirstVideo, s.viewer.age(now)
	isRepeated := age-r.requested < repeatedWithin
	r.requested = age
	switch {
	case r.start == nil, !s.wantsKeyframes(), first.IsZero(), age < r.next, s.replayEndangersKeyframe(now):
		return false
	case !lost && s.catchup != nil && !s.catchup.isLive && s.catchup.sendsKeyframe(): // on a slow link, starting over would only delay it
		return false
	case s.isStarting(now) && r.atStart < maxReplays:
		r.atStart++
		// Ignore the requests that the viewer sends before the replay reaches it. No report
		// has given the round trip yet, but this request took at least one.
		r.next = age + min(now.Sub(first)+replayMargin, maxReplayPause)
		return true
	case s.isStarting(now), !lost && !r.damaged && !isRepeated:
		return false
	case !lost && !r.damaged && age-r.keyframe < maxReplayPause: // that keyframe may be under way
		return false
	}
	r.next = age + max(age-r.keyframe, maxReplayPause) // so replays at most double the traffic
	return true
}

// isReplay reports whether a backlog that starts with p repeats packets that the stream
// has already sent from the same source. Viewer.mu must be held.
func (s *Stream) isReplay(p *packet.Packet) bool {
	from, seq, ok := s.past.source(s.next - 1)
	return ok && from.source == s.current.source && p.Seq <= seq
}
