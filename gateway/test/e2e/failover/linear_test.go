//go:build e2e && long && linux

package failover_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// placementOp is a request about the owner of a room, and its result.
type placementOp struct {
	Op   string // claim, move, read
	Room string
	If   uint64 // epoch of a move
	To   string

	Owner string // owner and epoch in the response
	Epoch uint64
	Moved bool
}

// placementState is the model's state of a room.
type placementState struct {
	epoch uint64
	owner string
}

// placementModel models one room. Nodes also claim and release rooms on their own, so a
// response may show a newer epoch at any time, but never an older one.
func placementModel() porcupine.Model {
	return porcupine.Model{
		Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
			rooms := map[string][]porcupine.Operation{}
			for _, o := range history {
				rooms[o.Input.(placementOp).Room] = append(rooms[o.Input.(placementOp).Room], o)
			}
			var parts [][]porcupine.Operation
			for _, p := range rooms {
				parts = append(parts, p)
			}
			return parts
		},
		Init: func() any { return placementState{} },
		Step: func(state, _, output any) (bool, any) {
			s, o := state.(placementState), output.(placementOp)
			now := placementState{o.Epoch, o.Owner}
			switch {
			case o.Moved: // from the requested epoch to a new one
				return s.epoch <= o.If && o.Epoch > o.If, now
			case o.Epoch == s.epoch:
				return o.Owner == s.owner, s
			default:
				return o.Epoch > s.epoch, now
			}
		},
	}
}

// placementClients claim, move and read rooms concurrently and record the history.
type placementClients struct {
	t         *testing.T
	c         *gatewaytest.Cluster
	startTime time.Time

	mu   sync.Mutex
	list []porcupine.Operation
	lost map[string]int // requests without a usable response, by kind
}

// move requests a move that is conditional on the epoch. The registry's log decides the
// response whatever the epoch, so the request also serves as a read.
func (p *placementClients) move(ctx context.Context, at *gatewaytest.Member, o placementOp) (_ placementOp, ok bool) {
	body := fmt.Sprintf(`{"to":%q,"epoch":%d}`, o.To, o.If)
	status, reply, err := p.c.Ask(ctx, http.MethodPost, at.URL+"/v1/rooms/"+o.Room+"/move", body)
	var now struct {
		gatewaytest.Placement
		Detail string
	}
	if err != nil || json.Unmarshal(reply, &now) != nil {
		p.recordLost(fmt.Sprintf("%s %d", o.Op, status))
		return o, false
	}
	if status == http.StatusConflict {
		_, err = fmt.Sscanf(strings.Replace(now.Detail, ",", " ", 1), "The room is at node %s in epoch %d.", &now.Owner, &now.Epoch)
	}
	if err != nil || now.Owner == "" {
		p.recordLost(fmt.Sprintf("%s %d", o.Op, status))
		return o, false
	}
	// A move to the current owner succeeds without changing the epoch.
	o.Owner, o.Epoch, o.Moved = now.Owner, now.Epoch, status == http.StatusOK && now.Epoch != o.If
	return o, true
}

func (p *placementClients) recordLost(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lost[what]++
}

const noEpoch = 1 << 50 // an epoch that no room reaches

// randomOp sends one random request. A request without a response can be left out of
// the history, because the model lets rooms move on their own.
func (p *placementClients) randomOp(ctx context.Context, rnd *rand.Rand, known map[string]uint64) (placementOp, bool) {
	at, to := p.c.Nodes[rnd.IntN(len(p.c.Nodes))], p.c.Nodes[rnd.IntN(len(p.c.Nodes))]
	o := placementOp{Op: []string{"claim", "move", "move", "read"}[rnd.IntN(4)], Room: fmt.Sprintf("placed-%d", rnd.IntN(6)), To: to.Name, If: noEpoch}
	switch o.Op {
	case "claim":
		// A node that is cut off keeps serving the rooms that it believes it owns, so
		// read the owner from the registry afterwards.
		if status, _, err := p.c.Claim(ctx, at.URL, o.Room); status != http.StatusCreated || err != nil {
			p.recordLost(fmt.Sprintf("claim %d", status))
			return o, false
		}
	case "move":
		if epoch := known[o.Room]; epoch != 0 {
			o.If = epoch
		}
	}
	return p.move(ctx, at, o)
}

// run sends requests from several clients until ctx ends.
func (p *placementClients) run(ctx context.Context, clients int, pause time.Duration) {
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			rnd := rand.New(rand.NewPCG(uint64(client), 6))
			known := map[string]uint64{}
			for ; ctx.Err() == nil; _ = retry.Sleep(ctx, pause) {
				from := time.Since(p.startTime)
				opCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
				o, ok := p.randomOp(opCtx, rnd, known)
				cancel()
				to := time.Since(p.startTime)
				if !ok {
					continue
				}
				known[o.Room] = o.Epoch
				p.mu.Lock()
				p.list = append(p.list, porcupine.Operation{ClientId: client, Input: o, Output: o, Call: int64(from), Return: int64(to)})
				p.mu.Unlock()
			}
		})
	}
	running.Wait()
}

// outcomes counts the responses by the request and by whether it moved a room.
func (p *placementClients) outcomes() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	outcomes := map[string]int{}
	for _, o := range p.list {
		c := o.Output.(placementOp)
		outcomes[fmt.Sprintf("%s %t", c.Op, c.Moved)]++
	}
	return outcomes
}

// awaitOutcomes waits until the history has gained a response of each kind.
func (p *placementClients) awaitOutcomes() {
	before := p.outcomes()
	for _, want := range []string{"claim false", "move true", "move false", "read false"} {
		gatewaytest.Eventually(p.t, "the history has another "+want, func() bool { return p.outcomes()[want] > before[want] })
	}
}

// nodeFaults kill, suspend or isolate a node.
var nodeFaults = []func(*gatewaytest.Member) (repair func()){
	func(n *gatewaytest.Member) func() {
		n.Kill()
		return func() {
			n.Start()
			n.WaitReady(harness.JoinLimit)
		}
	},
	func(n *gatewaytest.Member) func() {
		n.Freeze()
		return n.Thaw
	},
	func(n *gatewaytest.Member) func() {
		n.Cut()
		return n.Heal
	},
}

// TestE2EClusterLinear is acceptance test A6: the responses about room ownership are
// linearizable across all nodes, under faults. Each fault lasts until the others have replaced
// the leader.
func TestE2EClusterLinear(t *testing.T) {
	checkLinearizable(t, 4, 20*time.Millisecond, func(p *placementClients) {
		for i, start := range nodeFaults {
			p.awaitOutcomes()
			leader := p.c.Leader()
			repair := start(leader)
			reclaimRoom(t, p.c, harness.OtherNodes(p.c, leader)[0], fmt.Sprint("elected-", i), leader.Name)
			repair()
		}
	})
}

// checkLinearizable checks the history of clients that pause between their requests, while
// injectFaults runs. That must leave two of the three nodes healthy at all times.
func checkLinearizable(t *testing.T, clients int, pause time.Duration, injectFaults func(*placementClients)) {
	t.Helper()
	p := &placementClients{
		t: t, c: gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true, Proxied: true}),
		startTime: time.Now(), lost: map[string]int{},
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { p.run(ctx, clients, pause) })
	injectFaults(p)
	p.awaitOutcomes()
	cancel()
	running.Wait()

	result := porcupine.CheckOperationsTimeout(placementModel(), p.list, time.Minute)
	corrupted := porcupine.CheckOperationsTimeout(placementModel(), withStaleRead(t, p.list), time.Minute)
	t.Logf("A6: %d responses: %s; with a stale read: %s; %v, without a response %v", len(p.list), result, corrupted, p.outcomes(), p.lost)
	if result != porcupine.Ok || corrupted != porcupine.Illegal {
		t.Errorf("the history is %s, and %s with a stale read", result, corrupted)
	}
}

// withStaleRead appends a read that returns an outdated epoch, which the checker must
// reject.
func withStaleRead(t *testing.T, list []porcupine.Operation) []porcupine.Operation {
	t.Helper()
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b porcupine.Operation) int { return int(a.Return - b.Return) })
	for _, o := range slices.Backward(list) {
		if c := o.Output.(placementOp); c.Moved {
			stale := placementOp{Op: "read", Room: c.Room, Owner: c.Owner, Epoch: c.If}
			end := list[len(list)-1].Return
			return append(list, porcupine.Operation{ClientId: 99, Input: stale, Output: stale, Call: end + 1, Return: end + 2})
		}
	}
	t.Error("no room was moved")
	return list
}
