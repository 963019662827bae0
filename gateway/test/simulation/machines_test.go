package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// publicURL is the load balancer, which only machines.balancer implements.
const publicURL = "http://127.0.0.1:80"

// machine runs one node after another under the same name.
type machine struct {
	name string
	cfg  gateway.Config
	node *gatewaytest.Node
	*inspect.Probe

	down, isolated bool
	balanced       atomic.Bool // the load balancer sends it requests
}

// machines is a cluster of three voters, of which at most one has a fault.
type machines struct {
	t      *testing.T
	all    []*machine
	repair func() // nil without a fault
}

func startMachines(t *testing.T, relay, keyFile string) *machines {
	t.Helper()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.URL, cfg.Relay, cfg.AuthKeyFile, cfg.RecordMinFree, cfg.DrainDeadline = publicURL, relay, keyFile, 0, 30*time.Second
	cfg.Join, cfg.BootstrapExpect = []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}, 3
	cfg.ClusterVoters = []string{"n1", "n2", "n3"}
	cfg.TURN, cfg.Admin = "127.0.0.1:0", "127.0.0.1:0"
	ms := &machines{t: t}
	for range cfg.Join {
		ms.add(cfg)
	}
	ms.boot(ms.all...)
	for _, m := range ms.all { // a node is ready before it has a vote
		testwait.Eventually(t, "all nodes vote", func() bool { return len(m.Registry().Status().Voters) == len(ms.all) })
	}
	return ms
}

// add returns a further machine, which has yet to boot.
func (ms *machines) add(cfg gateway.Config) *machine {
	n := len(ms.all) + 1
	cfg.Node, cfg.Cluster, cfg.Data = fmt.Sprint("n", n), fmt.Sprint("127.0.0.1:", 7000+n), ms.t.TempDir()
	cfg.HTTP, cfg.Media = fmt.Sprint("127.0.0.1:", 8000+n), fmt.Sprint("127.0.0.1:", 9000+n)
	cfg.RTMP = cfg.HTTP
	ms.all = append(ms.all, &machine{name: cfg.Node, cfg: cfg, down: true})
	return ms.all[n-1]
}

// boot starts the machines' nodes, and waits until they are ready.
func (ms *machines) boot(list ...*machine) {
	for _, m := range list {
		log := slog.New(slog.DiscardHandler)
		if *showLogs {
			log = slog.New(slog.NewTextHandler(testlog.Output(ms.t), &slog.HandlerOptions{Level: slog.LevelDebug})).With("at", m.name)
		}
		m.node = gatewaytest.Run(ms.t, m.cfg, log)
		m.Probe, m.down = inspect.Of(m.node.Gateway), false
	}
	for _, m := range list {
		m.node.WaitReady(ms.t)
		m.balanced.Store(true)
	}
}

// stop is SIGTERM. It returns a function that waits for the node's end.
func (ms *machines) stop(m *machine) (wait func()) {
	m.down = true
	m.balanced.Store(false)
	node := m.node
	wait = func() { _ = node.Stop() } // the node's cleanup reports the error
	go wait()
	return wait
}

// kill is SIGKILL. The next node starts from a copy of the disk, so nothing that this one
// sends or writes while it stops has any effect.
func (ms *machines) kill(m *machine) {
	synctest.Wait()
	disk := ms.t.TempDir()
	if err := os.CopyFS(disk, os.DirFS(m.cfg.Data)); err != nil {
		ms.t.Fatal(err)
	}
	m.cfg.Data = disk
	m.Host().Crash()
	ms.stop(m)
}

func (ms *machines) except(excluded func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(ms.all), excluded)
}

func (ms *machines) running() []*machine { return ms.except(func(m *machine) bool { return m.down }) }

// connected returns the running machines that can reach a majority.
func (ms *machines) connected() []*machine {
	return ms.except(func(m *machine) bool { return m.down || m.isolated })
}

func (ms *machines) isPartitioned() bool {
	return slices.ContainsFunc(ms.all, func(m *machine) bool { return m.isolated })
}

// leader returns the connected machine that leads the registry.
func (ms *machines) leader() *machine {
	var leaders []*machine
	testwait.Eventually(ms.t, "one node leads", func() bool {
		leaders = slices.DeleteFunc(ms.connected(), func(m *machine) bool { return !m.Registry().Stats().Leader })
		return len(leaders) == 1
	})
	return leaders[0]
}

// balancer returns a client whose connections go to any ready node, isolated or not.
func (ms *machines) balancer(seed uint64) *http.Client {
	var count atomic.Uint64
	dial := sim.ClientEnv(ms.t).Network.DialContext
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if ready := ms.except(func(m *machine) bool { return !m.balanced.Load() }); len(ready) > 0 {
			address = ready[rand.New(rand.NewPCG(seed, count.Add(1))).IntN(len(ready))].cfg.HTTP
		}
		return dial(ctx, network, address)
	}}}
}
