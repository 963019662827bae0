package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// writeTimeout limits a write. It is longer than a leader failover and shorter than
// encoders wait for a response.
const writeTimeout = 3 * time.Second

// CreateRoom creates a room. If the name is taken, it returns ErrExists and the
// existing room.
func (n *Node) CreateRoom(ctx context.Context, req Request, room Room) (Room, error) {
	return n.writeRoom(ctx, createRoomV5, req, roomBody{Room: room})
}

// UpdateRoom replaces the settings of a room. If ifRevision is not zero and is not the
// room's revision, it returns ErrConflict and the current room.
func (n *Node) UpdateRoom(ctx context.Context, req Request, room Room, ifRevision uint64) (Room, error) {
	return n.writeRoom(ctx, updateRoomV5, req, roomBody{Room: room, IfRevision: ifRevision})
}

// DeleteRoom deletes a room. If ifRevision is not zero and is not the room's revision,
// it returns ErrConflict.
func (n *Node) DeleteRoom(ctx context.Context, req Request, name string, ifRevision uint64) error {
	_, err := n.writeRoom(ctx, deleteRoom, req, nameBody{Name: name, IfRevision: ifRevision})
	return err
}

// Revoke adds a revocation and returns it with its ID.
func (n *Node) Revoke(ctx context.Context, req Request, r Revocation) (Revocation, error) {
	res, err := n.write(ctx, revoke, req, r)
	if err != nil || res.Revocation == nil {
		return Revocation{}, err
	}
	return *res.Revocation, nil
}

// Unrevoke removes a revocation. Its ID is never reused.
func (n *Node) Unrevoke(ctx context.Context, req Request, id string) error {
	_, err := n.write(ctx, unrevoke, req, nameBody{Name: id})
	return err
}

// AddKey adds a key. It returns ErrExists if the ID is taken.
func (n *Node) AddKey(ctx context.Context, key Key) error {
	_, err := n.write(ctx, addKey, Request{}, key)
	return err
}

// RemoveKey removes a key.
func (n *Node) RemoveKey(ctx context.Context, id string) error {
	_, err := n.write(ctx, removeKey, Request{}, nameBody{Name: id})
	return err
}

func (n *Node) writeRoom(ctx context.Context, k kind, req Request, body any) (Room, error) {
	res, err := n.write(ctx, k, req, body)
	if res.Room == nil {
		return Room{}, err
	}
	return *res.Room, err
}

// write commits a command and waits for its result.
func (n *Node) write(ctx context.Context, k kind, req Request, body any) (result, error) {
	data, err := newCommand(k, req, body)
	if err != nil {
		return result{}, err
	}
	ctx = withCharge(ctx, n.chargeFor(diskspace.WriterOf(ctx), k, body))
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	res, err := n.submit(ctx, data, k, req, body)
	n.writes.observe(time.Since(start), err)
	if err != nil {
		return result{}, err
	}
	if c, _ := decodeCommand(data); res.Code == unknownCommand && c.isGated() { // the leader itself is older
		res = result{Code: upgrade, Outdated: outdated(n.Members(), c.needs())}
	}
	return res, res.err()
}

// submit commits a command locally or forwards it to the leader.
func (n *Node) submit(ctx context.Context, data []byte, k kind, req Request, body any) (result, error) {
	if n.port == nil {
		if res := n.checkVersion(data); res.Code == upgrade {
			return res, nil
		}
		n.correctClock(ctx, data)
		return n.propose(ctx, data)
	}
	if req.ID == "" {
		if n.view.isLeader() {
			d, err := n.apply(ctx, data)
			if !errors.Is(err, errNotLeader) {
				return d.Result, err
			}
		}
		// A forwarded command needs a request ID, because it may be retried.
		req = newRequest()
		var err error
		if data, err = newCommand(k, req, body); err != nil {
			return result{}, err
		}
	}
	return n.forward(ctx, data)
}

// propose submits a command to the local raft, and retries until this node is the
// leader.
func (n *Node) propose(ctx context.Context, data []byte) (result, error) {
	for wait := minRetryDelay; ; wait = min(2*wait, 100*time.Millisecond) {
		if err := n.disk.lastWriteErr(); err != nil {
			return result{}, fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		res, _, err := n.proposeOnce(ctx, data)
		if !errors.Is(err, raft.ErrNotLeader) { // ErrNotLeader guarantees that nothing was appended
			return res, err
		}
		if err := retry.Sleep(ctx, wait); err != nil {
			return result{}, fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
	}
}

// proposal is a command submitted to raft, with the channel for its result.
type proposal struct {
	future raft.ApplyFuture
	reply  chan<- proposalResult
	finish func(result) // see admitWrite
}

type proposalResult struct {
	result result
	index  uint64
	err    error
}

// collect delivers the results of proposals, which raft completes in order and in
// batches. It also waits for proposals whose caller has left, because Close must know
// that none is pending.
func (n *Node) collect() {
	for t := range n.proposals {
		a := proposalResult{err: t.future.Error()}
		if a.err == nil {
			a.result, _ = t.future.Response().(result)
			a.index = t.future.Index()
		}
		t.finish(a.result)
		t.reply <- a
		n.pending.Done()
	}
}

// proposeOnce submits a command to raft and returns its result and log index.
func (n *Node) proposeOnce(ctx context.Context, data []byte) (result, uint64, error) {
	if !n.addPending() {
		return result{}, 0, fmt.Errorf("%w: closed", ErrNoLeader)
	}
	finish, err := n.admitWrite(chargeOf(ctx), data)
	if err != nil {
		n.pending.Done()
		return result{}, 0, err
	}
	logFault, stateFault := n.store.faults.wait(), n.machine.faults.wait()
	timeout := writeTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(end), time.Millisecond))
	}
	replies := make(chan proposalResult, 1)
	t := proposal{n.raft.Apply(data, timeout), replies, finish}
	select {
	case n.proposals <- t:
	default: // the queue is full because raft waits for the disk; do not block the caller
		go func() { n.proposals <- t }() // Close waits for n.pending
	}
	for {
		select {
		case a := <-replies:
			if a.err != nil && !errors.Is(a.err, raft.ErrNotLeader) {
				return result{}, 0, fmt.Errorf("%w: %w", ErrNoLeader, a.err)
			}
			return a.result, a.index, a.err
		case <-logFault: // raft keeps waiting for the disk, but the caller can fail now
			logFault = n.store.faults.wait()
		case <-stateFault:
			stateFault = n.machine.faults.wait()
		case <-ctx.Done():
			return result{}, 0, fmt.Errorf("%w: %w", ErrNoLeader, ctx.Err())
		}
		if err := n.disk.lastWriteErr(); err != nil {
			return result{}, 0, fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
	}
}
