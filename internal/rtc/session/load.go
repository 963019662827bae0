package session

import "time"

// Load describes the load on a Table's media path. Counters are cumulative.
type Load struct {
	Busy         float64       // recent fraction of time that the busiest shard was working
	Delay        time.Duration // longest recent queueing delay of a packet to viewers
	Packets      uint64        // packets sent to viewers
	SendDrops    uint64        // packets to viewers dropped because a socket was full
	SharedDrops  uint64        // the part of SendDrops that indicates a full link rather than one slow viewer
	Backlog      time.Duration // how long most sockets have continuously had unsent data
	ReceiveDrops uint64        // datagrams dropped because the media socket's receive buffer was full

	Retransmitted uint64 // the part of Packets that was sent again
	Bytes         uint64 // payload of the other Packets
	Redundant     uint64 // bytes of redundancy, which is not part of Packets or Bytes
}

// Load returns the current load on the media path.
func (t *Table) Load() Load {
	st, l := t.plane.Stats(), t.plane.Load()
	receiveDrops, sharedDrops := t.mux.SocketDrops()
	return Load{
		Busy: l.Busy, Delay: l.Delay, Packets: st.Packets + st.Retransmitted, SendDrops: l.Dropped,
		ReceiveDrops: receiveDrops, SharedDrops: l.SharedDrops + sharedDrops, Backlog: l.Backlog,
		Retransmitted: st.Retransmitted, Bytes: st.Bytes, Redundant: st.Redundant,
	}
}

// LimitRedundancy calls [egress.Plane.LimitRedundancy], unless Config.NoRedundancy is set.
func (t *Table) LimitRedundancy(rate int64) {
	if !t.cfg.NoRedundancy {
		t.plane.LimitRedundancy(rate)
	}
}

// Census counts the sessions of a role.
type Census struct {
	Connecting int // answered but not yet connected
	Connected  int
	Joined     uint64 // total that have connected since the Table was created
}

// Census returns the session counts of a role. It is cheap enough to call for every
// offer.
func (t *Table) Census(r Role) Census {
	c := t.admission.counts(r)
	return Census{Connecting: int(c.unconnected.Load()), Connected: int(c.live.Load()), Joined: c.joined.Load()}
}
