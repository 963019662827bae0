package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

// feedReadTimeout limits each read from a feed. An idle feed sends a frame every
// feedKeepalive. The transfer of a whole state has no overall limit.
const feedReadTimeout = time.Second

// feedElectionWait is how long a node stays on a feed whose source has no leader. That is
// the fastest way to learn the result of an election.
const feedElectionWait = 3 * electionTimeout

// feedClient keeps the state and the leader current while raft does not.
type feedClient struct {
	log       *slog.Logger
	view      *clusterView
	machine   *machine
	history   *historyState
	discovery *discovery
	transport http.RoundTripper
	clusterID func() string
	refuses   func(context.Context, nodeAddress, []greeting) bool // see Node.refusesLeader
	required  func() entryDigest                                  // see Node.requiredHistory
}

// run asks other nodes for the leader whenever raft knows none, which is always
// the case on a node outside the raft configuration, and while the log cannot be written.
// It then follows the feed of another node.
func (c *feedClient) run(ctx context.Context) {
	logged := map[string]bool{}
	since := time.Now() // when raft last knew a leader
	warnings := c.discovery.newWarnTimer()
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if c.view.raftReplicates() {
			_, id := c.view.raft.LeaderWithID()
			c.view.lead.set(string(id))
			c.history.settle()
			since = time.Now()
			warnings.reset()
			continue
		}
		if c.clusterID() == "" {
			continue
		}
		r := c.discovery.greetAll(ctx, logged)
		leader, source := c.selectSource(r.seen)
		if leader.Voter != "" && c.refuses(ctx, leader, r.seen) {
			leader = nodeAddress{}
		}
		if c.view.disk.hung.Load() || c.view.raftHasLeader() || leader.Voter != "" && !c.view.isRaftServer() {
			warnings.reset()
		} else if warnings.isDue() {
			c.discovery.warnWaiting(ctx, c.discovery.describeLeaderWait(r.seen), r)
		}
		if c.view.raftReplicates() {
			continue
		}
		if leader.Voter == "" {
			c.view.lead.set("")
			continue
		}
		c.view.lead.set(leader.Voter)
		// A raft server does not switch to a feed during an ordinary election.
		if c.view.isRaftServer() && time.Since(since) < deadAfter {
			continue
		}
		start := time.Now()
		if err := c.followFeed(ctx, source); err != nil && ctx.Err() == nil {
			c.log.Debug("feed ended", "node", source, "err", err)
		}
		if time.Since(start) > 2*feedReadTimeout { // the feed delivered data
			warnings.reset()
		}
	}
}

// selectSource returns the leader that the greetings with the highest term name, and
// the node whose feed to follow: a random voter other than the leader, or else the
// leader.
func (c *feedClient) selectSource(seen []greeting) (leader nodeAddress, source string) {
	var term uint64
	var sources []string
	for _, g := range seen {
		if g.Cluster != c.clusterID() || g.Leader.Voter == "" {
			continue
		}
		if g.Term >= term {
			leader, term = g.Leader, g.Term
		}
		if g.Votes && g.Leader.Voter != g.Voter {
			sources = append(sources, g.Node)
		}
	}
	if len(sources) == 0 {
		return leader, leader.Node
	}
	return leader, sources[rand.IntN(len(sources))] //nolint:gosec // only spreads load
}

// followFeed applies another node's feed until the feed ends or raft replicates again.
func (c *feedClient) followFeed(ctx context.Context, node string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(feedReadTimeout, cancel)
	defer timeout.Stop()
	url := "http://" + node + feedPath + "?after=" + strconv.FormatUint(c.machine.applied.Load(), 10) + "&" + c.required().query()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := c.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("feed of node %s: %s", node, res.Status)
	}
	c.machine.progress.broadcast() // wakes watchHistory, because the same leader may have been restored since the last feed
	f := follower{machine: c.machine, lead: c.view.lead, in: bufio.NewReaderSize(&timeoutReader{res.Body, timeout}, stateChunkSize)}
	for !c.view.raftReplicates() {
		if err := f.step(); err != nil {
			return err
		}
	}
	return nil
}

// timeoutReader runs a timer during each Read, so that only the time spent waiting for
// data counts towards feedReadTimeout.
type timeoutReader struct {
	io.Reader
	timer *time.Timer
}

func (r *timeoutReader) Read(b []byte) (int, error) {
	r.timer.Reset(feedReadTimeout)
	defer r.timer.Stop()
	return r.Reader.Read(b)
}

// follower buffers the entries of a feed and applies them at each frameApplied.
type follower struct {
	machine    *machine
	lead       *leaderTracker
	in         *bufio.Reader
	entries    []*raft.Log
	lastLeader time.Time // when a frame last named a leader
}

// step processes one frame, or a whole state and the frame after it.
func (f *follower) step() error {
	kind, payload, err := readFrame(f.in)
	if err != nil {
		return err
	}
	if kind == frameState {
		state := &stateReader{r: f.in, rest: payload}
		if err := f.machine.adopt(state); err != nil {
			return err
		}
		kind, payload = state.next, state.last
	}
	switch kind {
	case frameEntry:
		l, err := feedEntry(payload)
		if err != nil {
			return err
		}
		f.entries = append(f.entries, l)
		if len(f.entries) > 2*feedBatch {
			return fmt.Errorf("%w: too many entries in one batch", ErrInvalid)
		}
	case frameApplied:
		if len(payload) < 8 {
			return ErrInvalid
		}
		if len(f.entries) > 0 {
			f.machine.catchUp(f.entries)
			f.entries = nil
		}
		if behind := binary.BigEndian.Uint64(payload) < f.machine.applied.Load(); behind {
			return errors.New("the feed source is behind this node")
		}
		leader := string(payload[8:])
		if leader != "" {
			f.lastLeader = time.Now()
			f.lead.setFromFeed(leader)
		} else if time.Since(f.lastLeader) > feedElectionWait {
			return errors.New("the feed source has no leader")
		}
	}
	return nil
}
