package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// leaderCallTimeout limits one request to the leader. It allows for five round trips of
	// 250 ms: TCP, TLS, the request, and the leader's exchanges with the voters.
	leaderCallTimeout = 1600 * time.Millisecond
	maxResponseSize   = 1 << 20
)

// newRequest returns a Request with a random ID, which makes a write safe to retry.
func newRequest() Request { return Request{ID: rand.Text()} }

// commitResult is the result of a command and its log index.
type commitResult struct {
	Result result
	Index  uint64
}

// errNotLeader means that the node that was called is not the leader.
var errNotLeader = errors.New("cluster: not the leader")

// forward commits a command and waits until this node has applied it.
func (n *Node) forward(ctx context.Context, data []byte) (res result, err error) {
	if !n.view.isLeader() && !n.heartbeatTracker.leaderChecksSpace() { // this node's disk stands in for the voters'
		finish, err := n.admitWrite(chargeOf(ctx), data)
		if err != nil {
			return result{}, err
		}
		defer func() { finish(res) }()
	}
	d, err := n.commit(ctx, data)
	if err != nil {
		return result{}, err
	}
	if d.Result.Owner != nil && n.machine.lastWriteErr() != nil {
		n.learnOwner(*d.Result.Owner, d.Index)
		return d.Result, nil
	}
	return d.Result, n.waitApplied(ctx, d.Index)
}

// commit submits a command to the current leader and retries until it gets a result or
// ctx is done. The command must have a request ID, because a failed attempt may have
// been committed.
func (n *Node) commit(ctx context.Context, data []byte) (commitResult, error) {
	lastErr := errors.New("no leader is known")
	for wait := minRetryDelay; ; wait = min(2*wait, 100*time.Millisecond) {
		voter, changed := n.view.lead.get()
		var d commitResult
		err := errNotLeader
		switch {
		case n.view.isLeader():
			d, err = n.apply(ctx, data)
		case voter != "" && voter != n.voter:
			err = n.client.callLeader(ctx, voter, changed, "write?"+chargeOf(ctx).query(), data, &d)
		}
		if err == nil || errors.Is(err, errTaken) || errors.Is(err, errNoSpace) {
			return d, err
		}
		if !errors.Is(err, errNotLeader) {
			lastErr = err
		}
		select {
		case <-ctx.Done():
			return commitResult{}, fmt.Errorf("%w: %w: %w", ErrNoLeader, ctx.Err(), lastErr)
		case <-n.ctx.Done():
			return commitResult{}, fmt.Errorf("%w: closed", ErrNoLeader)
		case <-changed:
			wait = minRetryDelay
		case <-time.After(wait):
		}
	}
}

// waitApplied waits until this node has applied the entry at index, so that the caller
// can read its own write.
func (n *Node) waitApplied(ctx context.Context, index uint64) error {
	if err := n.machine.waitApplied(ctx, index); err != nil {
		return fmt.Errorf("%w: committed, but this node is behind: %w", ErrNoLeader, err)
	}
	return nil
}

// apply commits a command on the leader. It returns errNotLeader on any other node.
func (n *Node) apply(ctx context.Context, data []byte) (commitResult, error) {
	if res := n.checkVersion(data); res.Code != done {
		return commitResult{Result: res}, nil
	}
	if err := n.beginTerm(ctx, n.raft.CurrentTerm()); err != nil {
		return commitResult{}, err
	}
	n.correctClock(ctx, data)
	res, index, err := n.proposeOnce(ctx, data)
	if errors.Is(err, raft.ErrNotLeader) {
		err = errNotLeader
	}
	if err == nil && res.Code == stopped {
		err = fmt.Errorf("%w: the result is unknown on this node", ErrNoLeader)
	}
	return commitResult{res, index}, err
}

// peerClient calls the registry endpoints of other nodes.
type peerClient struct {
	view      *clusterView
	transport http.RoundTripper
	netFault  func() error // injects network errors in tests
}

// callLeader is call for the results of leaderTracker.get. It gives up when the leader
// changes, so a frozen one delays the caller only until its successor is known.
func (c *peerClient) callLeader(ctx context.Context, voter string, changed <-chan struct{}, endpoint string, body []byte, out any) error {
	ctx, cancel := context.WithTimeout(ctx, leaderCallTimeout)
	defer cancel()
	go func() { // exits when the deferred cancel runs
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return c.call(ctx, c.view.nodeOf(voter), endpoint, body, out)
}

// call posts body to a registry endpoint of another node and decodes the JSON response
// into out. The body is JSON or an encoded command.
func (c *peerClient) call(ctx context.Context, node, endpoint string, body []byte, out any) error {
	if c.netFault != nil {
		if err := c.netFault(); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node+registryPath+endpoint, bytes.NewReader(body))
	if err != nil {
		return err
	}
	res, err := c.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(res.Body, maxResponseSize))
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return err
	}
	switch res.StatusCode {
	case http.StatusOK:
		return json.Unmarshal(text, out)
	case http.StatusMisdirectedRequest:
		return errNotLeader
	case http.StatusConflict:
		return errTaken
	case http.StatusInsufficientStorage:
		return errNoSpace
	default:
		return fmt.Errorf("node %s: %s: %s", node, res.Status, bytes.TrimSpace(text))
	}
}
