package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// A name and a voter ID belong to one process at a time, their holder. Another process with
// either, such as one on a copy of the data directory, waits until the holder has stopped.
// Two checks enforce that (ADR 44). The node greets the holder's last known address before it
// uses raft, which needs no leader. The leader refuses it while the holder sends heartbeats,
// which needs no stored state on the node.

// errTaken means that a node cannot join, because another process holds its name or voter ID.
var errTaken = errors.New("cluster: a running node has the same name or data")

// refusalTimeout is how long the leader may refuse a node because of its previous process.
const refusalTimeout = 3 * deadAfter

const copyAdvice = "stop the copy, move the folder registry out of its --data, and start it with its own --node"

// register adds this node to the registry as a new incarnation. It retries until there
// is a leader and no other holder, or ctx is done.
func (n *Node) register(ctx context.Context) error {
	before := n.Self().Incarnation
	warnings := warnTimer{after: warnAfter} // the first is due at once
	logged := map[string]bool{}
	var refusedAt time.Time // of the first in a series of refusals
	isDuplicate := false
	for n.Self().Incarnation == before {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err := errTaken
		holder, found := n.greetHolder(ctx, before)
		if !found {
			n.view.suspended.Store(isDuplicate)
			holder, err = n.registeredHolder(), n.tryJoin(ctx)
		}
		switch {
		case err == nil:
			continue
		case errors.Is(err, ErrNoLeader): // the election may need this node
			n.log.Debug("waiting for a leader to join the cluster", "err", err)
			isDuplicate, refusedAt = false, time.Time{}
			continue
		case !errors.Is(err, errTaken):
			return fmt.Errorf("join: %w", err)
		case refusedAt.IsZero():
			refusedAt = time.Now()
		}
		delay := dialPause
		isDuplicate = isDuplicate || found || time.Since(refusedAt) > refusalTimeout
		if isDuplicate {
			n.view.suspended.Store(true)
			if warnings.isDue() {
				n.logDuplicate(holder)
			}
			n.discovery.greetAll(ctx, logged) // the others may have learned this node's address
			delay = deadAfter
		}
		if err := retry.Sleep(ctx, delay); err != nil {
			return err
		}
	}
	n.view.suspended.Store(false)
	return nil
}

// tryJoin asks the leader for a new incarnation, and stores it as this node's member record.
func (n *Node) tryJoin(ctx context.Context) error {
	data, err := newCommand(joinNode, newRequest(), n.asMember())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	n.pendingJoins.Add(1)
	defer n.pendingJoins.Add(-1)
	d, err := n.commit(ctx, data)
	if err != nil {
		return err
	}
	if m := d.Result.Member; m != nil { // heartbeats must begin before this node has caught up
		n.setSelf(*m)
	}
	return d.Result.Code.err()
}

// isOwnJoin reports whether m is the result of a join that this node is waiting for.
func (n *Node) isOwnJoin(m Member) bool {
	return n.pendingJoins.Load() > 0 && m.State == Up && m.Node == n.name && m.Address == n.port.Address()
}

// rejoin registers this node again after it was marked dead or replaced. After a failure,
// the next heartbeat interval tries again.
func (n *Node) rejoin(ctx context.Context) {
	n.log.Warn("this node was marked dead, rejoining")
	if err := n.register(ctx); err != nil && ctx.Err() == nil {
		n.log.Warn("failed to rejoin, will retry", "err", err)
	}
}

// sharesIdentity reports whether m has the given name or voter ID.
func (m Member) sharesIdentity(node, voter string) bool { return m.Node == node || m.Voter == voter }

// greetHolder looks for another process that holds this node's name or voter ID, at the
// addresses of the incarnations after the given one.
func (n *Node) greetHolder(ctx context.Context, after uint64) (holder Member, found bool) {
	var addresses []string
	for _, m := range *n.machine.members.Load() {
		if m.sharesIdentity(n.name, n.voter) && m.Incarnation > after && m.Address != "" {
			addresses = append(addresses, m.Address)
		}
	}
	for _, s := range n.view.servers() { // at a start, the members may lack the last writes
		if _, address, ok := strings.Cut(string(s.Address), "@"); ok && after == 0 && string(s.ID) == n.voter {
			addresses = append(addresses, address)
		}
	}
	for _, g := range n.discovery.probe(ctx, addresses) {
		holder = Member{Node: g.Node, Voter: g.Voter, Address: g.Address}
		if g.Process != n.discovery.process && !g.Waiting && g.Cluster == n.store.cluster() && holder.sharesIdentity(n.name, n.voter) {
			return holder, true
		}
	}
	return Member{}, false
}

// registeredHolder returns the live member with this node's name or voter ID, or the zero Member.
func (n *Node) registeredHolder() Member {
	for _, m := range *n.machine.members.Load() {
		if m.State != Dead && m.sharesIdentity(n.name, n.voter) {
			return m
		}
	}
	return Member{}
}

func (n *Node) logDuplicate(holder Member) {
	log := n.log.With("node", holder.Node, "address", holder.Address)
	if holder.Voter == n.voter {
		log.Error("this node cannot join while another runs on a copy of the same data", "do", copyAdvice)
		return
	}
	log.Error("this node cannot join while another runs with the same name", "do", "stop one of them, or rename it with --node")
}

// isJoinTaken reports whether data is another node's command to join with the name or
// voter ID of this leader, or of a member that sends heartbeats.
func (n *Node) isJoinTaken(data []byte) bool {
	c, err := decodeCommand(data)
	var joiner Member
	if err != nil || c.kind != joinNode || json.Unmarshal(c.body, &joiner) != nil {
		return false
	}
	return joiner.sharesIdentity(n.name, n.voter) || slices.ContainsFunc(*n.machine.members.Load(), func(m Member) bool {
		if m.State == Dead || !m.sharesIdentity(joiner.Node, joiner.Voter) {
			return false
		}
		_, isRecent := n.heartbeatTracker.latest(m.Node)
		return isRecent
	})
}
