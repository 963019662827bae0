package calls

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// scenario is a random series of overlapping requests of four identities on three nodes.
type scenario struct {
	*simCluster
	t        *testing.T
	choices  *rand.Rand
	devices  []device
	requests sync.WaitGroup
	killed   bool

	mu      sync.Mutex // guards the fields below
	placed  []Call
	accepts map[string]int // successful ones, by call and callee
	seen    map[string]int // what the scenarios have covered
}

type device struct {
	*presence.Stream
	identity string
	node     *simNode
}

var people = []string{"ann", "bob", "cy", "dee"}

// TestCallStates checks the rules of calls against random requests, delays and, in every
// second scenario, the death of a node.
func TestCallStates(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	for seed := range uint64(testwait.Size(10, 500)) {
		synctest.Test(t, func(t *testing.T) {
			s := &scenario{simCluster: startCluster(t, seed, seed%3 != 0), t: t, choices: rand.New(rand.NewPCG(seed, 2)), accepts: map[string]int{}, seen: seen}
			s.occupied.Store(true)
			const steps = 40
			death := s.choices.IntN(steps)
			for step := range steps {
				s.step()
				if seed%2 == 1 && step == death {
					time.Sleep(s.duration(30 * time.Millisecond)) // during the step's writes
					s.node().kill()
					s.killed = true
				}
				time.Sleep(s.duration([]time.Duration{10 * time.Millisecond, 200 * time.Millisecond, 5 * time.Second}[s.choices.IntN(3)]))
			}
			s.requests.Wait()
			time.Sleep(defaultTimeout + 2*takeoverDelay)
			s.checkRooms()
			s.occupied.Store(false) // everyone leaves without hanging up
			time.Sleep(absenceTimeout + 3*checkInterval)
			synctest.Wait()
			final := s.checkLog()
			s.checkDevices(final)
			s.checkNothingIsLeft()
			if t.Failed() {
				t.Logf("seed %d", seed)
			}
		})
	}
	t.Logf("covered: %v", seen)
	for want := range strings.FieldsSeq("unavailable accepted declined cancelled missed ended lost-race crossing late-device timeout-of-dead-node") {
		if seen[want] == 0 {
			t.Errorf("no scenario covered %q", want)
		}
	}
}

func (s *scenario) duration(limit time.Duration) time.Duration {
	return time.Duration(s.choices.Int64N(int64(limit)))
}

func (s *scenario) node() *simNode { return s.nodes[s.choices.IntN(len(s.nodes))] }

// step starts a request, or two that compete.
func (s *scenario) step() {
	first, second, order := s.node(), s.node(), s.choices.Perm(len(people))
	var c Call
	s.mu.Lock()
	if len(s.placed) > 0 {
		c = s.placed[max(0, len(s.placed)-1-s.choices.IntN(3))]
	}
	s.mu.Unlock()
	who, other, kind := people[order[0]], people[order[1]], s.choices.IntN(12)
	if kind > 4 && c.ID != "" {
		who = c.To[s.choices.IntN(len(c.To))]
	}
	switch {
	case kind < 2:
		stream, err := first.Connect(who, nil, nil, noRecordings)
		if err != nil {
			s.t.Fatal(err)
		}
		s.devices = append(s.devices, device{stream, who, first})
	case kind == 2 || c.ID == "":
		s.place(first, who, other)
	case kind == 3:
		s.place(first, who, other, people[order[2]], people[order[3]])
	case kind == 4:
		s.place(first, who, other)
		s.place(second, other, who)
	case kind < 7:
		s.accept(first, c, who)
		s.accept(second, c, who)
	case kind == 7:
		s.accept(first, c, who)
		s.requests.Go(func() { _, _ = second.Cancel(second.ctx, c.ID, c.From) })
	case kind == 8:
		s.requests.Go(func() { _, _ = first.Decline(first.ctx, c.ID, who) })
	case kind == 9:
		s.requests.Go(func() { _, _ = first.HangUp(first.ctx, c.ID, who) })
		s.requests.Go(func() { _, _ = second.Join(second.ctx, c.ID, c.From) })
	case kind == 10:
		s.requests.Go(func() { _, _ = first.HangUp(first.ctx, c.ID, c.From) })
	default: // possibly a stranger
		s.accept(first, c, other)
	}
}

func (s *scenario) place(n *simNode, from string, to ...string) {
	s.requests.Go(func() {
		c, err := n.call(from, to...)
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case err != nil:
		case c.From == from:
			s.placed = append(s.placed, c)
		default:
			s.seen["crossing"]++
			s.accepts[c.ID+" "+from]++
		}
	})
}

func (s *scenario) accept(n *simNode, c Call, who string) {
	s.requests.Go(func() {
		_, err := n.Accept(n.ctx, c.ID, who, "")
		s.mu.Lock()
		defer s.mu.Unlock()
		if problemType(err) == "call-answered" {
			s.seen["lost-race"]++
		}
		if err != nil {
			return
		}
		s.accepts[c.ID+" "+who]++
		if s.accepts[c.ID+" "+who] > 1 || !slices.Contains(c.To, who) {
			s.t.Errorf("%s accepted %+v twice, or without being called", who, c)
		}
	})
}

// follows reports whether a call or party may change from one state to another.
func follows(before, after State) bool {
	return before == after || before == Accepted && after == Ended ||
		before == Ringing && slices.Contains([]State{Accepted, Declined, Cancelled, Missed}, after)
}

// checkLog checks every change of every call, and returns their last versions.
func (s *scenario) checkLog() map[string]*record {
	s.simCluster.mu.Lock()
	defer s.simCluster.mu.Unlock()
	final, reported := map[string]*record{}, map[string]int{}
	for _, e := range s.webhooks {
		var c Call
		_ = json.Unmarshal(e.Data, &c)
		reported[fmt.Sprint(c.ID, c.Version)]++
	}
	for i, change := range s.log {
		if change.Kind != cluster.EntryPut {
			continue
		}
		r, _ := decode(*change.Entry)
		old := final[r.ID]
		final[r.ID] = r
		s.seen[string(r.State)]++
		if n := reported[fmt.Sprint(r.ID, r.Version)]; n > 1 || n == 0 && !s.killed {
			s.t.Errorf("got %d webhook events for %+v, want 1", n, r)
		}
		if old == nil {
			continue
		}
		valid := old.State.isActive() && follows(old.State, r.State) && r.Version == old.Version+1
		for j, p := range r.Parties {
			valid = valid && follows(old.stateFor(p.Identity), r.stateFor(p.Identity)) && (r.State.isActive() || !p.State.isActive())
			if old.Parties[j].State != Ringing || p.State == Ringing {
				continue
			}
			late := s.times[i].Sub(r.Expires)
			if late > takeoverDelay+time.Second || p.State == Missed && late < 0 {
				s.t.Errorf("%s stopped ringing %v after the timeout", p.Identity, late)
			}
			if late >= takeoverDelay {
				s.seen["timeout-of-dead-node"]++
			}
		}
		if !valid {
			s.t.Errorf("got the change\n%+v\n%+v", old, r)
		}
	}
	for key := range s.accepts {
		if id, who, _ := strings.Cut(key, " "); final[id].stateFor(who) != Ended {
			s.t.Errorf("%s accepted, but the call became %+v", who, final[id])
		}
	}
	return final
}

// checkDevices requires that each device on a live node saw its calls change in order,
// up to their final state.
func (s *scenario) checkDevices(final map[string]*record) {
	for _, d := range s.devices {
		queued, _ := d.Take()
		known := map[string]Call{}
		for _, e := range queued {
			if e.Type == events.Snapshot {
				for _, c := range dataOf[snapshot](e).Calls {
					known[c.ID] = c
				}
				continue
			}
			c := dataOf[Call](e)
			old, isKnown := known[c.ID]
			known[c.ID] = c
			switch {
			case isKnown && c.Version == old.Version && e.Type == events.CallRinging:
				s.seen["late-device"]++
			case e.Type != eventType(old.State, c.State), c.Version != old.Version+1, isKnown && !old.State.isActive():
				s.t.Errorf("%s got %s %+v after %+v", d.identity, e.Type, c, old)
			}
		}
		for id, c := range known {
			if want := final[id].stateFor(d.identity); d.node.ctx.Err() == nil && c.State != want {
				s.t.Errorf("a device of %s was left at %s, want %s", d.identity, c.State, want)
			}
		}
	}
}

// checkRooms requires that exactly the accepted calls have a room, for the parties in them.
func (s *scenario) checkRooms() {
	s.simCluster.mu.Lock()
	defer s.simCluster.mu.Unlock()
	for id, e := range s.state.entries {
		r, _ := decode(e)
		if got, want := s.state.rooms[access.CallRoom(id)].Members, slices.Sorted(slices.Values(r.in(Accepted))); !slices.Equal(got, want) {
			s.t.Errorf("got the members %v, want %v, for %+v", got, want, r)
		}
	}
}

func (s *scenario) checkNothingIsLeft() {
	s.simCluster.mu.Lock()
	if len(s.state.rooms) > 0 {
		s.t.Errorf("got the rooms %v, want none", s.state.rooms)
	}
	for _, e := range s.state.entries {
		if e.Expires.IsZero() {
			s.t.Errorf("the entry %s never expires", e.Value)
		}
	}
	s.simCluster.mu.Unlock()
	time.Sleep(retention + purgeWindow)
	synctest.Wait()
	if s.storedBytes() > 0 {
		s.t.Errorf("got %d bytes of calls after their retention, want none", s.storedBytes())
	}
	for _, n := range s.nodes {
		if left := len(n.index.active) + len(n.index.byIdentity) + len(n.timers.calls) + len(n.finished.calls) + len(n.finished.bytes); left > 0 && n.ctx.Err() == nil {
			s.t.Errorf("node %s keeps %d items", n.cfg.Node, left)
		}
	}
}

func dataOf[T any](e presence.Event) T {
	var event struct{ Data T }
	_ = json.Unmarshal(e.JSON, &event) // the checks fail on a zero value
	return event.Data
}
