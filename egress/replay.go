package egress

import "time"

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
	// maxReplays limits the replays of one session.
	maxReplays = 2
	// maxKeyWait limits the time that a viewer gets to install its keys.
	maxKeyWait = 100 * time.Millisecond
)

// awaitKeys gives the viewer time to install its keys. Our last DTLS flight reaches it just
// ahead of the media, and a busy player discards what it cannot decrypt yet. The time that it
// took to connect shows how busy it is. Viewer.mu must be held.
func (v *Viewer) awaitKeys(now time.Time) {
	v.keysExpected = now.Add(min(v.start.Sub(v.created), maxKeyWait))
}

// awaitsKeys reports whether the backlog must wait; see awaitKeys. Browsers, which negotiate
// transport-wide feedback, do not wait: they ask for what they missed. Viewer.mu must be held.
func (s *Stream) awaitsKeys(now time.Time) bool {
	return s.kind == "video" && s.ids[ExtensionTransportCC] == 0 && now.Before(s.viewer.keysExpected)
}

// OnLostStart sets the function to call when the viewer requests a keyframe soon
// after its first video. The caller can then Bind the stream to its backlog again,
// which sends it under new sequence numbers. The function is called at most twice,
// from HandleRTCP or Viewer.RequestKeyframe and without locks, and must not block.
func (s *Stream) OnLostStart(f func()) {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	s.lostStart = f
}

// takeReplay reports whether a keyframe request should trigger a replay, and counts it
// if so. lost means that packets are known to be lost. Viewer.mu must be held.
func (s *Stream) takeReplay(now time.Time, lost bool) bool {
	first := s.viewer.stats.FirstVideo
	switch {
	case s.lostStart == nil, s.current == nil, first.IsZero(), now.Sub(first) > startPeriod:
		return false
	case s.replays >= maxReplays, now.Before(s.nextReplay):
		return false
	case !lost && s.catchup != nil && s.catchup.sendsKeyframe(): // on a slow link, starting over would only delay it
		return false
	}
	s.replays++
	// Ignore the requests that the viewer sends before the replay reaches it. No report
	// has given the round trip yet, but this request took at least one.
	s.nextReplay = now.Add(min(now.Sub(first)+replayMargin, maxReplayPause))
	return true
}

// isReplay reports whether a backlog that starts with p repeats packets that the stream
// has already sent from the same source. Viewer.mu must be held.
func (s *Stream) isReplay(p *Packet) bool {
	from, seq, ok := s.past.source(s.next - 1)
	return ok && from.source == s.current.source && p.Seq <= seq
}
