package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft credits a vote or an acknowledgement to the voter that it meant to reach,
// regardless of the actual sender. A node that lost its disk has the same name and
// address but a new voter ID, and must not answer for a log that it no longer has. So
// every raft connection is dialed for one voter ID, which is verified before use.

var (
	errWrongPeer = errors.New("cluster: unexpected raft peer")
	errSuspended = errors.New("cluster: this node or its raft peer is waiting to join")
	errMoving    = errors.New("cluster: the raft peer's address is changing")
)

// voterTransport addresses every RPC to NODE@HOST:PORT#VOTER, which is also the
// key of raft's connection pool.
type voterTransport struct {
	*raft.NetworkTransport
	addresses raft.ServerAddressProvider
	ties      *tieBreaker
	changing  *atomic.Pointer[raft.Server] // see Node.changing
}

func (t voterTransport) target(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	if current, err := t.addresses.ServerAddr(id); err == nil {
		address = current
	}
	return address + "#" + raft.ServerAddress(id)
}

func (t voterTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, res *raft.AppendEntriesResponse) error {
	err := t.NetworkTransport.AppendEntries(id, t.target(id, at), req, res)
	// After a success, raft 1.8.0 reads its record of the peer without a lock, while a change of
	// address writes it. After a failure it takes the lock, and repeats the request.
	if s := t.changing.Load(); err == nil && s != nil && s.ID == id && s.Address != at && len(req.Entries) > 0 {
		return errMoving
	}
	return err
}

func (t voterTransport) RequestVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, res *raft.RequestVoteResponse) error {
	return retryVote(func() error { return t.NetworkTransport.RequestVote(id, t.target(id, at), req, res) })
}

func (t voterTransport) RequestPreVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, res *raft.RequestPreVoteResponse) error {
	finish := t.ties.start(req)
	err := retryVote(func() error { return t.NetworkTransport.RequestPreVote(id, t.target(id, at), req, res) })
	if outranked := finish(); outranked {
		res.Granted = false
	}
	return err
}

func (t voterTransport) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, res *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, t.target(id, at), req, res, data)
}

func (t voterTransport) TimeoutNow(id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, res *raft.TimeoutNowResponse) error {
	return t.NetworkTransport.TimeoutNow(id, t.target(id, at), req, res)
}

// retryVote sends a request for a vote, and repeats it if it fails early. Idle connections to a
// peer that has restarted fail at their next use, and raft would spend an election timeout on each.
func retryVote(send func() error) error {
	start := time.Now()
	for retries := 0; ; retries++ {
		err := send()
		if err == nil || retries == maxIdleRaftConns || time.Since(start) > electionTimeout {
			return err
		}
	}
}

// dialVoter opens a raft connection and verifies the peer with a greeting, which
// nodes of every version answer. The two connections open concurrently, but the
// greeting is sent last: a process that answers it cannot have been replaced before
// the raft connection opened.
func (l *streamLayer) dialVoter(ctx context.Context, address, node, voter string) (net.Conn, error) {
	if l.isSuspended() {
		return nil, errSuspended
	}
	var second *layerConn
	var secondErr error
	var dialing sync.WaitGroup
	dialing.Go(func() { second, secondErr = l.dial(ctx, address, node, greetings) })
	c, err := l.dial(ctx, address, node, raftTraffic)
	dialing.Wait()
	if secondErr == nil {
		defer func() { _ = second.Close() }() // the greeting is over
	}
	if err != nil {
		return nil, err
	}
	if secondErr != nil {
		return nil, errors.Join(secondErr, c.Close())
	}
	peer, err := greet(ctx, second, greeting{})
	checkHistory := l.history.newHistoryGate(peer.Requires, peer.Tail)
	c.checkPeer = func() error {
		switch {
		case peer.Voter != voter:
			return fmt.Errorf("%w: node %s no longer has the data of voter %s", errWrongPeer, node, voter)
		case peer.Waiting || l.isSuspended():
			return errSuspended
		case peer.Version < l.minVersion():
			return fmt.Errorf("%w: node %s must be upgraded", errWrongPeer, node)
		}
		return checkHistory()
	}
	if err == nil {
		err = c.checkPeer()
	}
	if errors.Is(err, errPeerAhead) {
		l.history.reportPeerAhead(ctx, address, node)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// acceptsRaftFrom reports whether a node may open a raft connection.
func (n *Node) acceptsRaftFrom(node string) bool {
	peer, _ := n.view.addressBook.node(node)
	return !peer.isTooOld()
}
