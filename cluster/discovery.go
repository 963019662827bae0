package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// discovery finds other nodes by exchanging greetings, and bootstraps a cluster with them.
type discovery struct {
	log         *slog.Logger
	view        *clusterView
	store       *logStore
	port        *link.Port
	layer       *streamLayer
	raftAddress raft.ServerAddress // of this node
	version     int
	join        []string
	expect      int
	warnAfter   time.Duration
	voters      func() []string // as the leader last named them
	process     string          // see greeting.Process
	hasJoined   func() bool     // whether this process has registered
	history     historyGuard

	bootstrapState *bootstrapState
	inJoinList     atomic.Bool            // Config.Join includes this node
	foreignAddress atomic.Pointer[string] // of the last node of another cluster that greeted this one
	mu             sync.Mutex             // guards the maps of logged problems; see checkCompatible
}

const (
	discoveryInterval = 150 * time.Millisecond // between discovery attempts
	// stragglerWait is how long greetAll waits for more responses once it knows a leader.
	stragglerWait = 100 * time.Millisecond
)

// maxGreetedMembers limits the members greeted at once, and likewise the addresses of
// Config.Join, so that many nodes without a leader do not overload each other.
const maxGreetedMembers = 8

// discoverCluster blocks until this node belongs to a cluster: an existing one, or one
// that it bootstraps with other new nodes.
func (d *discovery) discoverCluster(ctx context.Context) error {
	logged := map[string]bool{} // problems that were already logged
	warnings := d.newWarnTimer()
	for {
		r := d.greetAll(ctx, logged)
		seen := r.seen
		if held, ok := d.bootstrapState.holder(); ok {
			cluster, err := d.queryHolder(ctx, held, &r)
			if err == nil && cluster != "" {
				err = d.store.setCluster(cluster)
			}
			if cluster != "" || err != nil {
				return err
			}
		} else if len(describeClusters(seen)) < 2 { // otherwise only the operator can choose
			if i := slices.IndexFunc(seen, func(g greeting) bool { return g.Cluster != "" }); i >= 0 {
				return d.store.setCluster(seen[i].Cluster)
			}
			if created, err := d.tryBootstrap(ctx, seen); created || err != nil {
				return err
			}
		}
		if warnings.isDue() {
			d.warnWaiting(ctx, d.describeClusterWait(ctx, seen), r)
		}
		if err := retry.Sleep(ctx, discoveryInterval); err != nil {
			return err
		}
	}
}

// greetAll exchanges greetings with every candidate address in parallel. The result
// omits this node and incompatible nodes. Once a voter of this node's cluster has named a
// leader, it does not wait for silent nodes.
func (d *discovery) greetAll(ctx context.Context, logged map[string]bool) discoveryResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	finishSoon := sync.OnceFunc(func() { time.AfterFunc(stragglerWait, cancel) })
	candidateAddresses, problems := d.candidateAddresses(ctx)
	responses := make([]*greeting, len(candidateAddresses))
	reasons := make([]string, len(candidateAddresses))
	var running sync.WaitGroup
	for i, address := range candidateAddresses {
		running.Go(func() {
			sentAt := time.Now()
			g, err := d.layer.exchange(ctx, address, "", d.greeting())
			switch {
			case err != nil && ctx.Err() != nil: // says nothing about the address
			case err != nil:
				reasons[i] = describeDialError(address, err)
			case g.Process == d.process:
				d.inJoinList.Store(true)
			default:
				if reason := d.checkCompatible(g, skew(g.Time, sentAt, time.Now()), logged); reason != "" {
					reasons[i] = fmt.Sprintf("node %s at %s: %s", g.Node, address, reason)
				} else {
					responses[i] = &g
					if g.Votes && g.Leader.Voter != "" && g.Cluster == d.store.cluster() {
						finishSoon()
					}
				}
			}
		})
	}
	running.Wait()
	r := discoveryResult{problems: problems}
	for i, g := range responses {
		if reasons[i] != "" {
			r.problems = append(r.problems, reasons[i])
		}
		if g != nil && !slices.ContainsFunc(r.seen, func(other greeting) bool { return other.Voter == g.Voter }) {
			r.seen = append(r.seen, *g)
		}
	}
	return r
}

// probe returns the greetings of the nodes that respond at the addresses, in no order. It
// tells them nothing about this node.
func (d *discovery) probe(ctx context.Context, addresses []string) (seen []greeting) {
	var mu sync.Mutex // guards seen
	var running sync.WaitGroup
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		running.Go(func() {
			if g, err := d.layer.exchange(ctx, address, "", greeting{}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				seen = append(seen, g)
			}
		})
	}
	running.Wait()
	return seen
}

// checkCompatible returns the reason why the sender of g cannot share a cluster with
// this node, and logs each reason once per sender. For a compatible node it returns "",
// and records the address unless only this node has a cluster.
func (d *discovery) checkCompatible(g greeting, skew time.Duration, logged map[string]bool) (reason string) {
	local := d.store.cluster()
	switch {
	case skew > maxSkew:
		reason = "its clock differs by more than 10 s: set the clocks of both"
	case local != "" && g.Cluster != "" && local != g.Cluster:
		reason = "it belongs to another cluster: " + foreignClusterAdvice
	case g.Voter == d.view.voter:
		reason = "it runs on a copy of the same data: " + copyAdvice
	case g.Node == d.view.name:
		reason = "it has the same name: rename one of them with --node"
	case g.isTooOld():
		reason = "it is too old for this cluster: " + upgradeAdvice
		d.view.addressBook.add(g) // so that nothing is exchanged with it
	case local != "" && g.Cluster == "": // it may have the name of a member
		return ""
	default:
		d.view.addressBook.add(g)
		return ""
	}
	d.mu.Lock()
	repeated := logged[g.Voter+reason]
	logged[g.Voter+reason] = true
	d.mu.Unlock()
	if !repeated {
		d.log.Error("found an incompatible node", "node", g.Node, "address", g.Address, "reason", reason)
	}
	return reason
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
	local.Requires = d.history.requiredHistory()
	if remote.Voter == "" { // as for a raft connection; discovery must not depend on the disk
		local.Tail = d.store.tail()
	}
	if remote.Asks != 0 {
		local.Granted = d.bootstrapState.grantPromise(remote)
	}
	if remote.Waiting || remote.Cluster != "" && remote.Cluster == local.Cluster {
		d.view.addressBook.add(remote)
	} else if remote.Cluster != "" && local.Cluster != "" {
		d.foreignAddress.Store(&remote.Address)
	}
	if err := json.NewEncoder(c).Encode(local); err != nil {
		d.log.Debug("failed to respond to a greeting", "err", err)
	}
	if remote.LacksHistory && remote.Cluster == local.Cluster {
		d.history.leaveIfAheadOf(remote.Voter)
	}
}

func (d *discovery) greeting() greeting {
	g := greeting{
		Node: d.view.name, Voter: d.view.voter, Address: d.port.Address(), Cluster: d.store.cluster(), Time: time.Now(), Version: d.version,
		Term: d.view.raft.CurrentTerm(), Round: d.bootstrapState.current(), Votes: d.view.isVoter() && d.view.disk.err() == nil,
		Process: d.process,
	}
	// Before it has joined, only a node with a log needs to be found: for an election.
	isSuspended := d.view.suspended.Load()
	g.Waiting = g.Cluster != "" && (isSuspended || !d.hasJoined() && d.view.raft.LastIndex() == 0)
	if isSuspended {
		g.Votes = false
		return g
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

// candidateAddresses returns the addresses to greet: the voters, and random samples of the
// other members and of what Config.Join resolves to. A node that knows no members greets all
// of the latter, as a bootstrap requires. problems describes the host names that did not resolve.
func (d *discovery) candidateAddresses(ctx context.Context) (list, problems []string) {
	members, voters := *d.view.machine.members.Load(), d.voters()
	var others []string
	for _, m := range members {
		switch {
		case m.Voter == d.view.voter || m.Address == "":
		case slices.Contains(voters, m.Node): // a node that meets none would follow the leader's feed
			list = append(list, m.Address)
		default:
			others = append(others, m.Address)
		}
	}
	joined, problems := d.joinAddresses(ctx)
	if len(members) > 0 {
		joined = sampleAddresses(joined, maxGreetedMembers)
	} else if held, ok := d.bootstrapState.holder(); ok { // it leads first, and may not be in Config.Join
		joined = append(joined, held.Address)
	}
	list = slices.Concat(list, sampleAddresses(others, max(0, maxGreetedMembers-len(list))), joined)
	slices.Sort(list)
	return slices.Compact(list), problems
}

// joinAddresses returns what Config.Join resolves to, and describes the host names that did not resolve.
func (d *discovery) joinAddresses(ctx context.Context) (list, problems []string) {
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
	return list, problems
}

// sampleAddresses shuffles list and returns up to limit of its addresses.
func sampleAddresses(list []string, limit int) []string {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:min(len(list), limit)]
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
