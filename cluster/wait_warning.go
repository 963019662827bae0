package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/cluster/link"
)

const (
	warnAfter           = 5 * time.Second // before the first warning; nodes that start together need less
	warnRepeatFactor    = 12              // the warning repeats at this multiple of warnAfter, once a minute
	maxReportedProblems = 16              // per warning
)

// warnTimer decides when to warn that this node is still waiting for its cluster.
type warnTimer struct {
	after              time.Duration
	since, lastWarning time.Time
}

func (d *discovery) newWarnTimer() *warnTimer {
	return &warnTimer{after: d.warnAfter, since: time.Now()}
}

func (w *warnTimer) reset() { w.since, w.lastWarning = time.Now(), time.Time{} }

// isDue reports whether a warning should be logged now, and if so restarts the
// interval.
func (w *warnTimer) isDue() bool {
	if time.Since(w.since) < w.after || time.Since(w.lastWarning) < warnRepeatFactor*w.after {
		return false
	}
	w.lastWarning = time.Now()
	return true
}

// discoveryResult is the result of greeting all candidate addresses.
type discoveryResult struct {
	seen     []greeting
	problems []string // why each of the other addresses failed
}

// warnWaiting logs what this node is waiting for and the problems that discovery found.
func (d *discovery) warnWaiting(ctx context.Context, missing string, r discoveryResult) {
	if ctx.Err() != nil {
		return // greetings always fail during shutdown
	}
	problems := r.problems
	if more := len(problems) - maxReportedProblems; more > 0 {
		problems = append(slices.Clone(problems[:maxReportedProblems]), fmt.Sprintf("and %d more", more))
	}
	if len(problems) == 0 {
		problems = []string{"none: all nodes in --join respond"}
	}
	d.log.Warn("this node is waiting for its cluster", "lacks", missing, "problems", strings.Join(problems, "; "))
}

// describeClusterWait describes what a node without a cluster is waiting for.
func (d *discovery) describeClusterWait(ctx context.Context, seen []greeting) string {
	if held, ok := d.bootstrapState.holder(); ok {
		return fmt.Sprintf("the node at %s, which started to bootstrap the cluster", held.Address)
	}
	if clusters := describeClusters(seen); len(clusters) > 1 {
		return fmt.Sprintf("a single cluster in --join, which has %s: %s", strings.Join(clusters, " and "), foreignClusterAdvice)
	}
	if d.expect == 0 && len(seen) == 0 {
		return "a node of the cluster: none was found"
	}
	if d.expect == 0 {
		return fmt.Sprintf("a cluster: the %d nodes found have none. Use --bootstrap-expect to create one from new nodes", len(seen))
	}
	if need := d.bootstrapQuorum(ctx); len(seen)+1 < need {
		return fmt.Sprintf("more nodes: %d of the %d needed to bootstrap are reachable, including this one", len(seen)+1, need)
	}
	return "agreement among the nodes found: all need the same --join and --bootstrap-expect"
}

// describeLeaderWait describes what a member of a leaderless cluster is waiting for.
func (d *discovery) describeLeaderWait(seen []greeting) string {
	voters, reachable := 0, 0
	for _, s := range d.view.servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) == d.view.voter || slices.ContainsFunc(seen, func(g greeting) bool { return g.Voter == string(s.ID) }) {
			reachable++
		}
	}
	if voters == 0 {
		return fmt.Sprintf("a leader: %d nodes of the cluster were found, and none knows one", len(seen))
	}
	return fmt.Sprintf("a leader: %d of %d voters are reachable, %d are needed", reachable, voters, voters/2+1)
}

// describeDialError explains to an operator why the greeting to address failed.
func describeDialError(address string, err error) string {
	var op *net.OpError
	var call *os.SyscallError
	switch {
	case errors.Is(err, link.ErrOtherAuthority):
		return address + " has a different --cluster-ca: all nodes of a cluster need the same one"
	case errors.Is(err, link.ErrOtherPort):
		return address + " is not a cluster port: use that node's --cluster address"
	case errors.As(err, &op) && op.Op == "dial" && errors.As(err, &call):
		return fmt.Sprintf("no node answers at %s: %v", address, call.Err)
	case errors.As(err, &op) && op.Op == "dial":
		return fmt.Sprintf("no node answers at %s: %v", address, op.Err)
	case errors.Is(err, io.EOF):
		return address + " closed the connection: is it that node's --cluster address, and do both nodes have the same --cluster-ca?"
	case errors.As(err, &op) && op.Timeout():
		return address + " accepts connections but does not respond: is it that node's --cluster address?"
	default:
		return err.Error() // includes the address
	}
}
