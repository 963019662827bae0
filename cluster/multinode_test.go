package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// testNode is a node of a test cluster. Its directory and address survive restarts.
type testNode struct {
	name, dir, address string
	port               *link.Port
	network            link.Network   // nil for that of the test
	identity           *link.Identity // nil for plaintext
	*Node
}

func newTestNode(t testing.TB, i int) *testNode {
	t.Helper()
	l, err := networkOf(t).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return &testNode{name: fmt.Sprint("n", i), dir: t.TempDir(), address: l.Addr().String()}
}

func newTestNodes(t testing.TB, count int) []*testNode {
	t.Helper()
	var list []*testNode
	for i := range count {
		list = append(list, newTestNode(t, i+1))
	}
	return list
}

func addresses(nodes []*testNode) []string {
	var list []string
	for _, s := range nodes {
		list = append(list, s.address)
	}
	return list
}

// start runs the node until stop is called or the test ends.
func (s *testNode) start(t testing.TB, options ...func(*Config)) {
	t.Helper()
	log := slog.New(slog.NewTextHandler(testlog.Output(t), &slog.HandlerOptions{Level: slog.LevelDebug})).With("at", s.name)
	port, err := link.ListenOn(cmp.Or(s.network, networkOf(t)), s.address, cmp.Or(s.identity, link.Plain(s.name)), log)
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{Node: s.name, Dir: s.dir, Log: log, Port: port}
	for _, o := range options {
		o(&cfg)
	}
	n, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	s.Node, s.port = n, port
	t.Cleanup(func() { s.stop(t) })
}

func (s *testNode) stop(t testing.TB) {
	t.Helper()
	closeNode(t, s.Node)
	if err := s.port.Close(); err != nil {
		t.Errorf("close the port: %v", err)
	}
}

func (s *testNode) awaitReady(t testing.TB) {
	t.Helper()
	select {
	case <-s.Ready():
	case <-time.After(30 * time.Second):
		t.Fatalf("%s is not ready: %+v", s.name, s.Status())
	}
}

func joining(nodes []*testNode, expect int) func(*Config) {
	return func(c *Config) { c.Join, c.Expect = addresses(nodes), expect }
}

// startCluster starts a cluster of count nodes and waits for its voters.
func startCluster(t testing.TB, count int, options ...func(*Config)) []*testNode {
	t.Helper()
	nodes := newTestNodes(t, count)
	for _, s := range nodes {
		s.start(t, append(options, joining(nodes, count))...)
	}
	awaitVoters(t, nodes, votersFor(count))
	return nodes
}

func awaitVoters(t testing.TB, nodes []*testNode, count int) {
	t.Helper()
	for _, s := range nodes {
		s.awaitReady(t)
	}
	for _, s := range nodes {
		testwait.Eventually(t, fmt.Sprint(count, " voters at ", s.name), func() bool { return len(s.Status().Voters) == count })
	}
}

func leaderOf(t testing.TB, nodes []*testNode) (leader *testNode, others []*testNode) {
	t.Helper()
	testwait.Eventually(t, "one leader", func() bool {
		leader, others = nil, nil
		for _, s := range nodes {
			if s.view.isLeader() {
				leader = s
			} else {
				others = append(others, s)
			}
		}
		return leader != nil && len(others) == len(nodes)-1
	})
	return leader, others
}

func TestThreeNodes(t *testing.T) { simulate(t, testThreeNodes) }

func testThreeNodes(t *testing.T) {
	start := time.Now()
	nodes := startCluster(t, 3)
	t.Logf("three voters after %s", time.Since(start))
	leader, others := leaderOf(t, nodes)
	for _, s := range nodes {
		st := s.Status()
		if st.ID != leader.voter || st.Leader != leader.name || !st.Quorum || strings.Join(st.Voters, " ") != "n1 n2 n3" {
			t.Errorf("%s: got %+v", s.name, st)
		}
		self := s.Self()
		if self.Incarnation == 0 || self.Address != s.address || self.Node != s.name {
			t.Errorf("%s: got %+v", s.name, self)
		}
		// A node reads its own writes.
		room, err := s.CreateRoom(t.Context(), Request{}, Room{Name: s.name})
		if err != nil {
			t.Fatal(err)
		}
		if got, ok := s.Room(s.name); !ok || got.Revision != room.Revision {
			t.Errorf("%s: got %+v %t, want %+v", s.name, got, ok, room)
		}
	}
	for _, s := range others {
		if err := s.Sync(t.Context()); err != nil {
			t.Error(err)
		}
		if got := len(s.Rooms("", 0)); got != 3 {
			t.Errorf("%s: got %d rooms, want 3", s.name, got)
		}
	}
}

// shortLog snapshots often and keeps few log entries.
func shortLog(c *raft.Config) {
	c.SnapshotThreshold, c.SnapshotInterval, c.TrailingLogs = 32, 50*time.Millisecond, 16
}

// Requests, loads and media connections are addressed by node name.
func TestNodesReachEachOther(t *testing.T) { simulate(t, testNodesReachEachOther) }

func testNodesReachEachOther(t *testing.T) {
	nodes := startCluster(t, 3, func(c *Config) {
		name := c.Node
		c.Load = func() Load { return Load{CPU: 0.5, Viewers: len(name), Full: name == "n2"} }
		c.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, name, " ", link.From(r), " ", r.URL.Path)
		})
	})
	client := &http.Client{Transport: nodes[0].Transport()}
	res, err := client.Get("http://n2/node/x")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, err := io.ReadAll(res.Body); err != nil || string(text) != "n2 n1 /node/x" {
		t.Errorf("got %q, %v", text, err)
	}
	for _, s := range nodes {
		testwait.Eventually(t, "the loads of all at "+s.name, func() bool {
			one, ok1 := s.Load("n1")
			two, ok2 := s.Load("n2")
			return ok1 && ok2 && one.CPU == 0.5 && !one.Full && two.Full
		})
		if _, ok := s.Load("unknown"); ok {
			t.Errorf("%s has a load for an unknown node", s.name)
		}
	}
	accepted := make(chan string, 1)
	go func() { // ends with the connection below
		c, err := nodes[1].Media().Accept()
		if err != nil {
			accepted <- err.Error()
			return
		}
		accepted <- link.FromConn(c)
		_ = c.Close()
	}()
	c, err := nodes[2].Dial(t.Context(), "n2")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if from := <-accepted; from != "n3" {
		t.Errorf("media from %q, want n3", from)
	}
	if _, err := nodes[0].Dial(t.Context(), "unknown"); !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
}

// Incompatible nodes are detected and kept apart.
func TestCheckCompatible(t *testing.T) {
	nodes := newTestNodes(t, 1)
	nodes[0].start(t)
	n := nodes[0].Node
	nodes[0].awaitReady(t)
	for name, tc := range map[string]struct {
		g    greeting
		skew time.Duration
		want bool
	}{
		"same cluster":    {greeting{Node: "n2", Voter: "v", Cluster: n.Status().ID}, time.Second, true},
		"new node":        {greeting{Node: "n2", Voter: "v"}, 0, true},
		"another cluster": {greeting{Node: "n2", Voter: "v", Cluster: "other"}, 0, false},
		"the same name":   {greeting{Node: "n1", Voter: "v"}, 0, false},
		"clock skew":      {greeting{Node: "n2", Voter: "v"}, 11 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			if got := n.discovery.checkCompatible(tc.g, tc.skew, map[string]bool{}) == ""; got != tc.want {
				t.Errorf("got %t, want %t", got, tc.want)
			}
		})
	}
	now := time.Now()
	for _, tc := range []struct{ remote, want time.Duration }{{-time.Minute, time.Minute}, {0, 0}, {time.Second, 0}, {time.Hour, time.Hour - time.Second}} {
		if got := skew(now.Add(tc.remote), now, now.Add(time.Second)); got != tc.want {
			t.Errorf("clock at %s: got %s, want %s", tc.remote, got, tc.want)
		}
	}
}
