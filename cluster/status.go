package cluster

// Status is one node's view of the cluster.
type Status struct {
	ID      string   // cluster ID
	Leader  string   // name of the leader; empty if there is none
	Term    uint64   // current raft term
	Quorum  bool     // writes are accepted
	Voters  []string // sorted names of the voters
	Applied uint64   // index of the last entry applied here
}

// Status returns this node's view of the cluster.
func (n *Node) Status() Status {
	s := Status{ID: n.store.cluster(), Leader: n.view.leader(), Term: n.raft.CurrentTerm(), Applied: n.machine.applied.Load()}
	if n.view.isLeader() {
		s.Leader = n.name
	}
	s.Quorum = s.Leader != "" && n.disk.lastWriteErr() == nil
	if n.port == nil || n.view.raftHasLeader() {
		s.Voters = n.view.voters()
	} else {
		s.Voters = n.heartbeatTracker.voters()
	}
	return s
}

// Ready returns a channel that is closed once this node has applied everything that was
// committed before it joined.
func (n *Node) Ready() <-chan struct{} { return n.ready }
