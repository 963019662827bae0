package session

import "time"

// Usage describes how much a session has been used.
type Usage struct {
	Connected time.Time // when DTLS completed; zero if it has not
	Transport string    // see Info.Transport
	// Bytes counts the RTP payload sent to a viewer or received from a publisher, without
	// retransmissions.
	Bytes uint64
}

// TransportChange describes a session's move to another transport.
type TransportChange struct {
	Session       string // see PublicID
	Before, After string // see Info.Transport
	// Restarted reports that an ICE restart preceded the change. Otherwise the client
	// nominated another candidate pair of the same ICE session.
	Restarted bool
}

func (s *Session) usage() Usage {
	u := s.transport.Usage()
	s.mu.Lock()
	defer s.mu.Unlock()
	return Usage{Connected: s.connected, Transport: u.Transport, Bytes: u.Bytes}
}

// emitTransport calls Config.OnTransport if the transport differs from that of the
// previous sweep.
func (s *Session) emitTransport(now time.Time) {
	if s.t.cfg.OnTransport == nil {
		return
	}
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	u, before := s.usage(), s.events.transport
	if s.events.state == "" || u.Connected.IsZero() || u.Transport == "" || u.Transport == before {
		return
	}
	s.events.transport = u.Transport
	if before == "" {
		return
	}
	s.mu.Lock()
	restarted := now.Sub(s.restarted) < s.t.cfg.ConsentTimeout // a restart that takes longer ends the session
	s.mu.Unlock()
	s.t.cfg.OnTransport(TransportChange{Session: s.publicID, Before: before, After: u.Transport, Restarted: restarted})
}
