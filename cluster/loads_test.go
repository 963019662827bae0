package cluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// transmit returns v as a node that decodes it into a T sees it.
func transmit[T any](t *testing.T, v any) (received T) {
	text, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(text, &received)
	}
	if err != nil {
		t.Fatal(err)
	}
	return received
}

func responseWith(loads map[string]Load) heartbeatResponse {
	return heartbeatResponse{Loads: maps.Clone(loads), Voters: []string{"0"}, Regions: map[uint64]string{1: "eu"}}
}

// After each response, a node's table equals the leader's, even after lost responses and leader changes.
func TestLoadTableConverges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	var leaders [2]loadTable
	var follower loadTable
	loads := map[string]Load{}
	for step := range 2000 {
		for range 6 {
			loads[fmt.Sprint(random.IntN(12))] = Load{CPU: random.Float64() / 10, Full: random.IntN(20) == 0}
		}
		if random.IntN(50) == 0 {
			delete(loads, "3")
		}
		leader := &leaders[step/70%2]
		leader.publish(responseWith(loads))
		if random.IntN(5) > 0 {
			continue
		}
		follower.apply(transmit[heartbeatResponse](t, leader.since(follower.Version)))
		if !reflect.DeepEqual(follower.heartbeatResponse, leader.heartbeatResponse) {
			t.Fatalf("step %d: got %+v, want %+v", step, follower, leader)
		}
		if !maps.EqualFunc(follower.Loads, loads, func(a, b Load) bool { return a.Full == b.Full && math.Abs(a.CPU-b.CPU) < urgentCPUChange }) {
			t.Fatalf("step %d: got %v, want about %v", step, follower.Loads, loads)
		}
	}
}

// The leader may handle overlapping heartbeats in any order.
func TestLoadTableIgnoresOutdatedChanges(t *testing.T) {
	var leader, follower loadTable
	leader.publish(responseWith(map[string]Load{"0": {}}))
	follower.apply(leader.since(0))
	var responses []heartbeatResponse
	for _, cpu := range []float64{0.3, 0.6} {
		leader.publish(responseWith(map[string]Load{"0": {CPU: cpu}}))
		responses = append(responses, leader.since(follower.Version))
	}
	for _, res := range slices.Backward(responses) {
		follower.apply(res)
	}
	if !reflect.DeepEqual(follower.heartbeatResponse, leader.heartbeatResponse) {
		t.Errorf("got %+v, want %+v", follower, leader)
	}
}

func TestMinorLoadChangesTakeTurns(t *testing.T) {
	const nodes = 100
	var table loadTable
	for step := range 100 {
		loads, before := map[string]Load{}, table.Version
		for i := range nodes {
			loads[fmt.Sprint(i)] = Load{Viewers: step}
		}
		table.publish(responseWith(loads))
		if got := len(table.since(before).Loads); step > 0 && got != maxMinorChanges {
			t.Fatalf("got %d loads in a response, want %d", got, maxMinorChanges)
		}
		for node, load := range table.Loads {
			if age := time.Duration(step-load.Viewers) * heartbeatInterval; age > 7*time.Second {
				t.Fatalf("node %s: got a load of %v ago, want at most 7s", node, age)
			}
		}
	}
}

// Released nodes know no versions: they send none, and need and send whole responses.
func TestLoadsOfOlderNodes(t *testing.T) {
	type olderResponse struct {
		Loads  map[string]Load
		Voters []string
	}
	var tracker heartbeatTracker
	for viewers := range 3 {
		want := olderResponse{map[string]Load{"0": {Viewers: viewers}, "1": {}}, []string{"0"}}
		tracker.publish(responseWith(want.Loads))
		if got := transmit[olderResponse](t, tracker.respond(heartbeat{Node: "1"})); !reflect.DeepEqual(got, want) {
			t.Errorf("an older node got %+v, want %+v", got, want)
		}
	}
	tracker.update(transmit[heartbeatResponse](t, olderResponse{map[string]Load{"2": {}}, []string{"2"}}))
	_, hasFormer := tracker.load("0")
	if _, has := tracker.load("2"); !has || hasFormer || tracker.version() != 0 {
		t.Errorf("got %+v from an older leader, want only its loads", tracker.current)
	}
}

// checkLoadsStayKnown requires that the nodes know each other's loads during an election.
func checkLoadsStayKnown(t *testing.T, nodes []*testNode) {
	t.Helper()
	const longestElection = 9 * time.Second
	for start := time.Now(); time.Since(start) < longestElection; time.Sleep(50 * time.Millisecond) {
		for _, at := range nodes {
			for _, s := range nodes {
				if _, known := at.Load(s.name); !known {
					t.Errorf("after %v: %s lacks the load of %s", time.Since(start), at.name, s.name)
					return
				}
			}
		}
	}
}

func TestNewLeaderDropsLoadsOfSilentNodes(t *testing.T) {
	members := []Member{{Node: "former", Voter: "1"}, {Node: "other", Voter: "2"}}
	for name, tc := range map[string]struct {
		formerResponds    bool
		election, leading time.Duration
		want              []string
	}{
		"handover":             {true, 0, 2 * deadAfter, []string{"former", "other"}},
		"long after handover":  {true, 0, newLeaderGrace, nil},
		"failure":              {false, deadAfter, deadAfter / 2, []string{"other"}},
		"long after a failure": {false, deadAfter, deadAfter, nil},
		"distant election":     {false, 6 * time.Second, 0, []string{"former", "other"}},
		"long election":        {false, 10 * time.Second, 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var tracker heartbeatTracker
				tracker.update(responseWith(map[string]Load{"former": {}, "other": {}}))
				lastResponse := time.Now()
				time.Sleep(tc.election)
				tracker.reset(members, "1", lastResponse)
				if tc.formerResponds {
					tracker.extendGrace("former")
				}
				time.Sleep(tc.leading)
				if got := slices.Sorted(maps.Keys(tracker.loads())); !slices.Equal(got, tc.want) {
					t.Errorf("got the loads of %v, want %v", got, tc.want)
				}
			})
		})
	}
}
