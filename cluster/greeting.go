package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// greeting is the discovery message that two nodes exchange. It is the only message
// that a node sends without knowing the peer's name.
type greeting struct {
	Node    string
	Voter   string
	Address string
	Cluster string // ID of the sender's cluster; empty if it has none yet
	Time    time.Time
	Version int
	Process string `json:",omitempty"` // random for each start
	Waiting bool   `json:",omitempty"` // another process may hold Node or Voter, so Address must not be used for them

	Leader nodeAddress // zero if unknown
	Term   uint64
	Votes  bool // the sender is a voter with a healthy disk

	// See historygate.go.
	Requires     entryDigest   `json:",omitzero"`  // in a response: the command that the sender's leader must have
	Tail         []entryDigest `json:",omitempty"` // in a response: the entries after it; see logStore.tail
	LacksHistory bool          `json:",omitempty"` // in a request: the sender leads, and has another history

	// These fields are used between nodes that have no cluster yet; see bootstrap.go.
	Asks    uint64 `json:",omitempty"` // the round for which the sender requests a promise, or 0
	Granted bool   `json:",omitempty"` // in a response: the promise was given
	Round   uint64 `json:",omitempty"` // the round in which the sender is collecting promises, or 0
}

// isTooOld reports whether the sender cannot share a cluster with this node. A node that is
// known only from another's greeting has no version.
func (g greeting) isTooOld() bool { return g.Version != 0 && g.Version < oldestPeerVersion }

// nodeAddress identifies a voter and its address.
type nodeAddress struct {
	Node, Voter, Address string
}

const (
	greetingTimeout = time.Second // for the connection, which takes three round trips, and again for the response
	maxGreetingSize = 64 << 10
	maxSkew         = 10 * time.Second // between the clocks of two nodes
)

// exchange sends a greeting to address and returns the response.
func (l *streamLayer) exchange(ctx context.Context, address, node string, local greeting) (remote greeting, err error) {
	dialCtx, cancel := context.WithTimeout(ctx, greetingTimeout)
	defer cancel()
	c, err := l.dial(dialCtx, address, node, greetings)
	if err != nil {
		return greeting{}, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if remote, err = greet(ctx, c, local); err != nil {
		return greeting{}, fmt.Errorf("greet %s: %w", address, err)
	}
	return remote, nil
}

// greet sends a greeting on an open connection and returns the response.
func greet(ctx context.Context, c net.Conn, local greeting) (remote greeting, err error) {
	if err := c.SetDeadline(time.Now().Add(greetingTimeout)); err != nil {
		return greeting{}, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })() // fails only on a closed connection
	if err := json.NewEncoder(c).Encode(local); err != nil {
		return greeting{}, err
	}
	err = json.NewDecoder(io.LimitReader(c, maxGreetingSize)).Decode(&remote)
	return remote, err
}

// skew returns the minimum offset between another node's clock and the local one. A
// remote time within the round trip counts as no offset.
func skew(remote time.Time, sentAt, receivedAt time.Time) time.Duration {
	switch {
	case remote.Before(sentAt):
		return sentAt.Sub(remote)
	case remote.After(receivedAt):
		return remote.Sub(receivedAt)
	default:
		return 0
	}
}

// addressBook holds the addresses learned from greetings. It locates nodes whose
// address has changed since it was stored in the registry.
type addressBook struct {
	mu    sync.Mutex // guards known
	known map[string]greeting
}

// add records the addresses in g. If its sender is waiting, add withdraws that one's address instead.
func (b *addressBook) add(g greeting) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.known == nil {
		b.known = map[string]greeting{}
	}
	if !g.Waiting {
		b.known[g.Voter] = g
	} else if known := b.known[g.Voter]; known.Process == g.Process || known.isTooOld() {
		delete(b.known, g.Voter)
	}
	if l := g.Leader; l.Voter != "" {
		if _, known := b.known[l.Voter]; !known {
			b.known[l.Voter] = greeting{Node: l.Node, Voter: l.Voter, Address: l.Address, Time: g.Time}
		}
	}
}

func (b *addressBook) remove(voter string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.known, voter)
}

func (b *addressBook) voter(id string) (greeting, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g, ok := b.known[id]
	return g, ok
}

func (b *addressBook) node(name string) (greeting, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var latest greeting
	for _, g := range b.known {
		if g.Node == name && g.Time.After(latest.Time) {
			latest = g
		}
	}
	return latest, latest.Node != ""
}
