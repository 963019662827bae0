package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// memberRegistry is the part of Node that reads and changes the membership.
type memberRegistry interface {
	Self() Member
	Members() []Member
	Sync(ctx context.Context) error
	rejoin(ctx context.Context)
	reconcile(ctx context.Context)
}

// liveness sends this node's heartbeats and, on the leader, answers those of other nodes.
type liveness struct {
	log      *slog.Logger
	region   string
	load     func() Load // may be nil
	space    func() *spaceReport
	view     *clusterView
	machine  *machine
	client   *peerClient
	registry memberRegistry
	tracker  *heartbeatTracker
	running  sync.WaitGroup // the goroutines that run starts

	reconciling, rejoining atomic.Bool // such a goroutine is running
}

// heartbeatResult is what a node responded to a heartbeat.
type heartbeatResult struct {
	heartbeatResponse        // empty if the node is no longer the leader
	number            uint64 // orders the heartbeats of this node
	incarnation       uint64 // of the heartbeat
}

// run sends heartbeats until ctx is done, with an extra one whenever
// the leader changes. On the leader it also starts reconcile. It must never wait for
// the disk or for a response: a node whose disk hangs keeps its rooms, and the leader marks
// a silent node dead before a request times out.
func (l *liveness) run(ctx context.Context) {
	defer l.running.Wait()
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	var former string
	var lastResponse time.Time // when a leader last responded
	var sent, answered uint64  // the highest numbers of heartbeats
	results := make(chan heartbeatResult)
	leading := false
	last := time.Now()
	_, changed := l.view.lead.get()
	for {
		select {
		case <-ctx.Done():
			return
		case result := <-results:
			if result.number > answered && !leading { // otherwise it is outdated
				answered, lastResponse = result.number, time.Now()
				l.handleResult(ctx, result)
			}
			continue
		case <-tick.C:
		case <-changed:
		}
		_, changed = l.view.lead.get() // before the heartbeat, which a change cancels
		// If the whole process was paused, every node would appear to have timed out.
		if time.Since(last) > deadAfter/2 {
			leading = false
		}
		last = time.Now()
		hb := l.newHeartbeat()
		if !l.view.isLeader() {
			if voter, _ := l.view.lead.get(); voter != "" && voter != l.view.voter {
				former = voter
			}
			leading = false
			sent++
			l.startHeartbeat(ctx, hb, sent, former, results)
			continue
		}
		if !leading {
			leading = true
			l.tracker.reset(l.registry.Members(), former, lastResponse)
			if node := l.view.nodeOf(former); node != "" {
				l.running.Go(func() { l.probeFormerLeader(ctx, node) })
			}
			former = ""
		}
		l.tracker.record(hb)
		l.tracker.publish(l.newHeartbeatResponse())
		if !l.rejoining.Load() { // reconcile would rejoin too
			l.startOnce(&l.reconciling, func() { l.registry.reconcile(ctx) })
		}
	}
}

// startOnce calls task on a new goroutine, unless the last one with that flag is still running.
func (l *liveness) startOnce(isRunning *atomic.Bool, task func()) {
	if isRunning.CompareAndSwap(false, true) {
		l.running.Go(func() {
			defer isRunning.Store(false)
			task()
		})
	}
}

// startHeartbeat sends hb on a new goroutine, which passes a response to results.
// leaderCallTimeout limits the number of these goroutines.
func (l *liveness) startHeartbeat(ctx context.Context, hb heartbeat, number uint64, former string, results chan<- heartbeatResult) {
	l.running.Go(func() {
		res, responded := l.sendHeartbeat(ctx, hb, former)
		if !responded {
			return
		}
		select {
		case results <- heartbeatResult{res, number, hb.Incarnation}:
		case <-ctx.Done():
		}
	})
}

// handleResult takes the leader's loads, and starts to rejoin if this node was marked dead.
func (l *liveness) handleResult(ctx context.Context, result heartbeatResult) {
	if result.Voters != nil || result.Partial {
		l.tracker.update(result.heartbeatResponse)
	}
	if result.Dead {
		l.startOnce(&l.rejoining, func() {
			// The node may have rejoined since it sent the heartbeat.
			if l.mayRejoin(ctx) && l.registry.Self().Incarnation == result.incarnation {
				l.registry.rejoin(ctx)
			}
		})
	}
}

// probeFormerLeader gives the former leader as much time as other members if it still responds,
// as it does after a handover. The connection that carried heartbeats to it is still open.
func (l *liveness) probeFormerLeader(ctx context.Context, node string) {
	ctx, cancel := context.WithTimeout(ctx, deadAfter)
	defer cancel()
	if err := l.client.call(ctx, node, "index", nil, new(uint64)); errors.Is(err, errNotLeader) {
		l.tracker.extendGrace(node)
	}
}

func (l *liveness) newHeartbeat() heartbeat {
	hb := heartbeat{Node: l.view.name, Region: l.region, Incarnation: l.registry.Self().Incarnation, Logged: l.view.raft.LastIndex(), Applied: l.machine.applied.Load()}
	hb.Version, hb.Space = l.tracker.version(), l.space()
	if l.load != nil {
		hb.Load = new(l.load())
	}
	return hb
}

// newHeartbeatResponse returns the response that this node sends as the leader.
func (l *liveness) newHeartbeatResponse() heartbeatResponse {
	return heartbeatResponse{Loads: l.tracker.loads(), Voters: l.view.voters(), Regions: l.tracker.regionsOf(l.registry.Members())}
}

// sendHeartbeat sends hb to the leader and returns the response. It reports whether
// that node responded, even if it is no longer the leader. While no leader is known, hb goes to
// the former one, which may still lead and would mark this node dead.
func (l *liveness) sendHeartbeat(ctx context.Context, hb heartbeat, former string) (res heartbeatResponse, responded bool) {
	voter, changed := l.view.lead.get()
	voter = cmp.Or(voter, former)
	node := l.view.nodeOf(voter)
	if node == "" || node == l.view.name || hb.Incarnation == 0 {
		return res, false
	}
	text, err := json.Marshal(hb)
	if err != nil {
		l.log.Error("failed to encode the heartbeat", "err", err)
		return res, false
	}
	if err := l.client.callLeader(ctx, voter, changed, "beat", text, &res); err != nil {
		l.log.Debug("heartbeat to the leader failed", "leader", node, "err", err)
		return heartbeatResponse{}, errors.Is(err, errNotLeader)
	}
	return res, true
}

// mayRejoin reports whether this node is known not to have been removed; see trackMembers.
// It syncs first, because the leader may learn of the removal before this node does. If
// that fails, the next heartbeat tries again.
func (l *liveness) mayRejoin(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, leaderCallTimeout)
	defer cancel()
	if err := l.registry.Sync(ctx); err != nil {
		l.log.Debug("failed to check whether this node was removed", "err", err)
		return false
	}
	return l.registry.Self().State != Dead
}

// serveHeartbeat handles another node's heartbeat.
func (l *liveness) serveHeartbeat(r *http.Request, body []byte) (any, error) {
	if !l.view.isLeader() {
		return nil, errNotLeader
	}
	var hb heartbeat
	if err := json.Unmarshal(body, &hb); err != nil {
		return nil, err
	}
	if !isFromNode(r, hb.Node) {
		return nil, ErrInvalid
	}
	m, ok := l.machine.member(hb.Node)
	if !ok && l.machine.applied.Load() >= hb.Incarnation || m.Incarnation > hb.Incarnation || m.Incarnation == hb.Incarnation && m.State == Dead {
		return heartbeatResponse{Dead: true}, nil
	}
	res := l.tracker.respond(hb)
	res.ChecksSpace = true
	return res, nil
}
