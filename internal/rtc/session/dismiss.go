package session

import (
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// Dismiss ends the session with cause c so that a client that reads no events notices at once, and
// media flows until then. It returns immediately, and the session ends within limit.
//
// A viewer gets 403 for its next consent check (RFC 7675 section 5.2) and a fatal DTLS alert. ffmpeg,
// which notices neither, gets no more responses to its checks and gives up after 30 s. Other
// sessions end as with Close.
func (s *Session) Dismiss(c diagnosis.Cause, limit time.Duration) {
	s.mu.Lock()
	isFirst := s.dismissal == "" && s.state != stateEnded
	if isFirst {
		s.dismissal = c
	}
	s.mu.Unlock()
	if !s.dismissTransport() || limit <= 0 {
		s.end(c)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if isFirst && s.state != stateEnded {
		s.dismissalTimer = time.AfterFunc(limit, func() { s.end(c) })
	}
}

// dismissTransport reports whether the transport waits for its peer to notice the dismissal.
func (s *Session) dismissTransport() bool {
	if p, ok := s.transport.(*transport.Publisher); ok {
		return p.Dismiss()
	}
	v := s.viewerTransport()
	return v != nil && v.Dismiss()
}

// viewerTransport returns the transport of a WebRTC viewer whose negotiation is complete, or nil.
func (s *Session) viewerTransport() *transport.Viewer {
	if p, ok := s.transport.(*proposal); ok {
		return p.answered()
	}
	v, _ := s.transport.(*transport.Viewer)
	return v
}

// isPeerGone reports whether a session with this cause was ended or abandoned by its client.
func isPeerGone(c diagnosis.Cause) bool {
	return c == diagnosis.CauseDeleted || c == diagnosis.CausePeerClosed || c == diagnosis.CauseConsentLost
}

// endDismissal returns the cause to record for a session that ends with c. If the client has left
// because it was dismissed, that is the cause of the dismissal. The caller holds s.mu.
func (s *Session) endDismissal(c diagnosis.Cause) diagnosis.Cause {
	if s.dismissalTimer != nil {
		s.dismissalTimer.Stop()
	}
	if s.dismissal != "" && isPeerGone(c) {
		return s.dismissal
	}
	return c
}
