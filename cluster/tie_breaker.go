package cluster

import (
	"bytes"
	"cmp"
	"sync"

	"github.com/hashicorp/raft"
)

// tieBreaker prevents split votes. Candidates that start at about the same time grant each
// other's pre-votes and then vote for themselves, which costs another election timeout. Each of
// them receives the others' requests while its own are in flight, so all but the one with the
// highest rank can discard their pre-votes. To raft that is a refusal, which is always safe.
//
// A request that arrived earlier does not count. This node may have refused it, and a rival that
// cannot reach a majority must not prevent every election.
type tieBreaker struct {
	mu       sync.Mutex // guards inFlight and its keys
	inFlight map[*preVote]struct{}
}

// preVote is this node's request to one voter.
type preVote struct {
	request   *raft.RequestPreVoteRequest
	outranked bool
}

// observer returns the observer that reports other nodes' requests. It works in the filter,
// which raft calls before it responds.
func (b *tieBreaker) observer() *raft.Observer {
	return raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if rival, ok := o.Data.(raft.RequestPreVoteRequest); ok {
			b.record(&rival)
		}
		return false
	})
}

// start registers a request of this node. Call finish when it has ended, to learn whether its
// result must be discarded.
func (b *tieBreaker) start(request *raft.RequestPreVoteRequest) (finish func() (outranked bool)) {
	v := &preVote{request: request}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.inFlight == nil {
		b.inFlight = map[*preVote]struct{}{}
	}
	b.inFlight[v] = struct{}{}
	return func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.inFlight, v)
		return v.outranked
	}
}

// record takes another node's request.
func (b *tieBreaker) record(rival *raft.RequestPreVoteRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for v := range b.inFlight {
		if rival.Term == v.request.Term && compareCandidates(rival, v.request) > 0 {
			v.outranked = true
		}
	}
}

// compareCandidates ranks candidates by their logs, as voters do, and then by their IDs.
func compareCandidates(a, b *raft.RequestPreVoteRequest) int {
	return cmp.Or(cmp.Compare(a.LastLogTerm, b.LastLogTerm), cmp.Compare(a.LastLogIndex, b.LastLogIndex), bytes.Compare(a.ID, b.ID))
}
