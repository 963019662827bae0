package cluster_test

import (
	"fmt"
	"log/slog"
	"net/http/httputil"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// balancedCluster is a simulated cluster behind a round-robin load balancer. Its first three
// nodes bootstrap it, and each node keeps its addresses and its data when it restarts.
type balancedCluster struct {
	t       *testing.T
	url     string // of the balancer
	options []func(*gateway.Config)
	nodes   []fixture.Node
	data    []string // the nodes' directories

	mu       sync.Mutex // guards the fields below
	backends []string
	requests int
}

func startBalancedCluster(t *testing.T, count int, options ...func(*gateway.Config)) *balancedCluster {
	t.Helper()
	c := &balancedCluster{t: t, options: options}
	balancer := sim.NewServer(t, &httputil.ReverseProxy{
		Rewrite: c.rewrite, Transport: sim.Client(t).Transport, FlushInterval: -1,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // responses are cut off when a node exits
	})
	t.Cleanup(balancer.Close)
	c.url = balancer.URL
	c.add(count)
	testwait.Eventually(t, "three nodes vote", func() bool { return len(c.nodes[0].Registry().Status().Voters) >= 3 })
	return c
}

func (c *balancedCluster) rewrite(r *httputil.ProxyRequest) {
	if in, err := httpx.Prefetch(r.In); err == nil && r.Out.Body != nil { // see noderpc.Proxy.Forward
		r.Out.Body = in.Body
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	r.Out.URL.Scheme, r.Out.URL.Host = "http", c.backends[c.requests%len(c.backends)]
}

func httpAddress(i int) string { return fmt.Sprint("127.0.0.1:", 8001+i) }

// add starts more nodes, and waits until they are ready.
func (c *balancedCluster) add(count int) {
	first := len(c.nodes)
	for i := range count {
		c.data = append(c.data, c.t.TempDir())
		c.nodes = append(c.nodes, c.start(first+i))
	}
	for i := range count {
		c.balance(first + i)
	}
}

func (c *balancedCluster) start(i int) fixture.Node {
	own := func(cfg *gateway.Config) {
		cfg.Node, cfg.Data, cfg.DrainDeadline = fmt.Sprint("n", i+1), c.data[i], 30*time.Second
		cfg.URL, cfg.NodeURL = c.url, "http://"+httpAddress(i)
		cfg.HTTP, cfg.Media, cfg.Cluster = httpAddress(i), fmt.Sprint("127.0.0.1:", 9001+i), fmt.Sprint("127.0.0.1:", 7001+i)
		cfg.Join, cfg.BootstrapExpect = []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}, 3
	}
	return fixture.AsNode(gatewaytest.Start(c.t, slices.Insert(slices.Clone(c.options), 0, own)...))
}

// balance sends requests to a node once it is ready.
func (c *balancedCluster) balance(i int) {
	c.nodes[i].WaitReady(c.t)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backends = append(c.backends, httpAddress(i))
}

// unbalance sends no more requests to a node.
func (c *balancedCluster) unbalance(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backends = slices.DeleteFunc(c.backends, func(address string) bool { return address == httpAddress(i) })
}

// stop is SIGTERM. It returns how long the node took to exit.
func (c *balancedCluster) stop(i int) time.Duration {
	start := time.Now()
	c.unbalance(i)
	_ = c.nodes[i].Stop() // the node's cleanup reports the error
	return time.Since(start)
}

// kill is SIGKILL, for a node that does not start again.
func (c *balancedCluster) kill(i int) {
	c.unbalance(i)
	c.nodes[i].Host().Crash()
	go c.nodes[i].Stop() //nolint:errcheck // the node's cleanup waits for it, and reports the error
}

func (c *balancedCluster) restart(i int) {
	c.stop(i)
	c.nodes[i] = c.start(i)
	c.balance(i)
}

// claim gives a room to a node.
func (c *balancedCluster) claim(owner int, room string) {
	c.t.Helper()
	registry := c.nodes[owner].Registry()
	if _, err := registry.Claim(c.t.Context(), cluster.Request{}, room, registry.Self().Node, registry.Self().Incarnation); err != nil {
		c.t.Fatal(err)
	}
}

// publish starts a publisher that follows reconnect events, in a new room of a node.
func (c *balancedCluster) publish(owner int, room string, codec gatewaytest.Codec) *gatewaytest.Staying {
	c.t.Helper()
	c.claim(owner, room)
	publisher := gatewaytest.PublishStaying(c.t, room, keyframeInterval, codec, c.url)[0]
	testwait.Eventually(c.t, room+" is live", func() bool { return c.nodes[owner].IsLive(room) })
	return publisher
}
