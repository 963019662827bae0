package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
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

	Leader nodeAddress // zero if unknown
	Term   uint64
	Votes  bool // the sender is a voter with a healthy disk

	// These fields are used between nodes that have no cluster yet; see bootstrap.go.
	Asks    uint64 `json:",omitempty"` // the round for which the sender requests a promise, or 0
	Granted bool   `json:",omitempty"` // in a response: the promise was given
	Round   uint64 `json:",omitempty"` // the round in which the sender is collecting promises, or 0
}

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

// serveGreeting reads a greeting from c and responds to it.
func (d *discovery) serveGreeting(c net.Conn) {
	if c.SetDeadline(time.Now().Add(greetingTimeout)) != nil {
		return
	}
	var remote greeting
	if err := json.NewDecoder(io.LimitReader(c, maxGreetingSize)).Decode(&remote); err != nil {
		d.log.Debug("received an invalid greeting", "err", err)
		return
	}
	local := d.greeting()
	if remote.Asks != 0 {
		local.Granted = d.bootstrapState.grantPromise(remote)
	}
	if remote.Cluster != "" && remote.Cluster == local.Cluster {
		d.view.addressBook.add(remote)
	}
	if err := json.NewEncoder(c).Encode(local); err != nil {
		d.log.Debug("failed to respond to a greeting", "err", err)
	}
}

func (d *discovery) greeting() greeting {
	g := greeting{
		Node: d.view.name, Voter: d.view.voter, Address: d.port.Address(), Cluster: d.store.cluster(), Time: time.Now(), Version: d.version,
		Term: d.view.raft.CurrentTerm(), Round: d.bootstrapState.current(), Votes: d.view.isVoter() && d.view.disk.err() == nil,
	}
	// Report only a leader that raft or a feed confirms. Otherwise nodes without a
	// quorum would keep telling each other about a leader that is gone.
	if voter, _ := d.view.lead.get(); voter != "" && (d.view.raftHasLeader() || d.view.lead.hasRecentFeed()) {
		node := d.view.nodeOf(voter)
		if address, err := d.view.addressOf(node); err == nil || voter == d.view.voter {
			if voter == d.view.voter {
				address = d.port.Address()
			}
			g.Leader = nodeAddress{node, voter, address}
		}
	}
	return g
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

func (b *addressBook) add(g greeting) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.known == nil {
		b.known = map[string]greeting{}
	}
	b.known[g.Voter] = g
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

// maxGreetedMembers limits the members greeted at once, so that many nodes without a
// leader do not overload each other.
const maxGreetedMembers = 8

// candidateAddresses returns the addresses to greet: all addresses that Config.Join
// resolves to, and a random sample of the members. problems describes the host names
// that did not resolve.
func (d *discovery) candidateAddresses(ctx context.Context) (list, problems []string) {
	members := *d.view.machine.members.Load()
	for _, i := range rand.Perm(len(members)) { //nolint:gosec // not security-sensitive
		if m := members[i]; m.Voter != d.view.voter && m.Address != "" && len(list) < maxGreetedMembers {
			list = append(list, m.Address)
		}
	}
	for _, address := range d.join {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			continue // Open has validated the addresses
		}
		found, err := d.resolve(ctx, host)
		if err != nil {
			problems = append(problems, fmt.Sprintf("%s has no address: %v", host, err))
		}
		for _, ip := range found {
			list = append(list, net.JoinHostPort(ip.String(), port))
		}
	}
	slices.Sort(list)
	return slices.Compact(list), problems
}

func (d *discovery) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		d.log.Debug("failed to resolve a join address", "host", host, "err", err)
	}
	for i, ip := range found {
		found[i] = ip.Unmap()
	}
	return found, err
}

// joinCount returns the number of nodes in Config.Join. Each host name counts at least
// once, and a node may have both an IPv4 and an IPv6 address.
func (d *discovery) joinCount(ctx context.Context) int {
	count := 0
	for _, address := range d.join {
		host, _, _ := net.SplitHostPort(address)
		var ipv4, ipv6 int
		found, _ := d.resolve(ctx, host) // an unresolved name still counts as one node
		for _, ip := range found {
			if ip.Is4() {
				ipv4++
			} else {
				ipv6++
			}
		}
		count += max(1, ipv4, ipv6)
	}
	return count
}
