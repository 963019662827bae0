package turnsrv

// admitConn counts a new connection, and evicts another if the server is full. It returns false
// if the connection has to be refused.
func (s *Server) admitConn(sc *streamConn) bool {
	victim, ok := s.reserveConn(sc)
	if victim != nil {
		_ = victim.closeRaw() // the reader gets an error, which ends the allocation too
	}
	return ok
}

// reserveConn counts a new connection if the limits allow it. The caller closes the victim, if any.
func (s *Server) reserveConn(sc *streamConn) (victim *streamConn, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.connsPerSubnet[sc.subnet]
	if held >= s.cfg.Limits.ConnectionsOfAddress && !sc.subnet.IsLoopback() {
		return nil, false
	}
	if len(s.packetConns) >= s.cfg.Limits.Connections {
		pc := s.connVictimLocked(held + 1)
		if pc == nil {
			return nil, false
		}
		s.unregisterLocked(pc)
		victim = pc.stream
	}
	s.connsPerSubnet[sc.subnet]++
	return victim, true
}

// connVictimLocked returns the connection that a full server evicts for a subnet that would then
// hold own connections, or nil. It belongs to the subnet that holds the most, if that is more than
// own. Connections without an allocation go first, oldest first, and also lose a tie. As in victimFor,
// live sessions are evicted only from a subnet with more than a tenth. s.mu must be held.
func (s *Server) connVictimLocked(own int) (victim *packetConn) {
	most, isVictimIdle := own, false
	for pc := range s.packetConns {
		sc := pc.stream
		if sc == nil {
			continue
		}
		held := s.connsPerSubnet[sc.subnet]
		if held < most {
			continue
		}
		a := pc.allocationOf(sc.from)
		switch isIdle := a == nil; {
		case !isIdle && a.account.live && held <= s.cfg.Limits.Connections/10:
		case held > most, isIdle && (!isVictimIdle || sc.opened.Before(victim.stream.opened)):
			victim, most, isVictimIdle = pc, held, isIdle
		}
	}
	return victim
}

// unregisterLocked stops counting a packetConn, unless it was evicted before. s.mu must be held.
func (s *Server) unregisterLocked(pc *packetConn) {
	if _, ok := s.packetConns[pc]; ok && pc.stream != nil {
		decrement(s.connsPerSubnet, pc.stream.subnet)
	}
	delete(s.packetConns, pc)
}
