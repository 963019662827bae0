package turnsrv

import "sync/atomic"

// Refused is the reason why a message was not relayed or answered.
type Refused uint8

// Reasons for a refusal.
const (
	RefusedPeer        Refused = iota // not a media address, or no permission
	RefusedChannel                    // an unbound or invalid channel
	RefusedUnknown                    // the client has no allocation
	RefusedStranger                   // data on a relay socket from an unknown peer
	RefusedRate                       // the allocation's rate limit was exceeded
	RefusedLogin                      // forged or expired credentials, or those of another user
	RefusedQuota                      // an allocation limit was reached, or the node is draining
	RefusedUnsolicited                // too many unauthenticated requests
	RefusedMalformed                  // neither valid STUN nor ChannelData
	RefusedConnection                 // a connection limit was reached
	refusedKinds
)

// String returns the reason as a metric label.
func (r Refused) String() string {
	return [...]string{
		"peer", "channel", "unknown", "stranger", "rate", "login", "quota", "unsolicited", "malformed", "connection",
	}[r]
}

type tally struct{ packets, bytes atomic.Uint64 }

func (t *tally) add(n int) {
	t.packets.Add(1)
	t.bytes.Add(uint64(n))
}

func (t *tally) plus(o *tally) Tally {
	return Tally{t.packets.Load() + o.packets.Load(), t.bytes.Load() + o.bytes.Load()}
}

// traffic counts what is relayed for one kind of peer.
type traffic struct{ toPeers, toClients tally }

// traffic returns the counters for the peer's kind.
func (p *peer) traffic() *traffic {
	if p.path != nil {
		return &p.a.server.count.local
	}
	return &p.a.server.count.remote
}

// RemoteBytes returns the payload bytes relayed between clients and other nodes, in both directions.
func (s *Server) RemoteBytes() uint64 {
	return s.count.remote.toPeers.plus(&s.count.remote.toClients).Bytes
}

type counters struct {
	local, remote                  traffic // with the media of this node and of others
	dropped, allocated, challenged atomic.Uint64
	refused                        [refusedKinds]atomic.Uint64
}

// Tally counts relayed packets and their payload bytes.
type Tally struct{ Packets, Bytes uint64 }

// Stats holds the counters of a Server.
type Stats struct {
	Allocations, Connections int    // currently open
	Allocated                uint64 // allocations created in total
	Challenged               uint64 // requests answered with a challenge for credentials
	ToPeers, ToClients       Tally
	Dropped                  uint64 // packets that could not be sent or queued
	Refused                  map[Refused]uint64
}

// Stats returns the server's current counters.
func (s *Server) Stats() Stats {
	out := Stats{
		Allocated: s.count.allocated.Load(), Challenged: s.count.challenged.Load(), Dropped: s.count.dropped.Load(),
		ToPeers: s.count.local.toPeers.plus(&s.count.remote.toPeers), ToClients: s.count.local.toClients.plus(&s.count.remote.toClients),
		Refused: map[Refused]uint64{},
	}
	for r := range refusedKinds {
		out.Refused[r] = s.count.refused[r].Load()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	out.Allocations = len(s.allocations)
	for _, n := range s.connsPerSubnet {
		out.Connections += n
	}
	return out
}
