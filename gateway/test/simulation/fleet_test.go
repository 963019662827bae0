//go:build e2e && !race

package simulation

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// fleet is a cluster of any size above five. Its rooms have no media: an event stream
// keeps each on its owner.
type fleet struct {
	*machines
	roomsPerNode int
	lastRoom     int
	client       *http.Client
}

func startFleet(t *testing.T, nodes, roomsPerNode int) *fleet {
	t.Helper()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.Open, cfg.RecordMinFree, cfg.DrainDeadline, cfg.Region = true, 0, time.Second, "eu"
	cfg.Join, cfg.BootstrapExpect = []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}, 3
	cfg.HTTP, cfg.Media, cfg.TURN, cfg.Admin, cfg.RTMP = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "off"
	f := &fleet{machines: &machines{t: t}, roomsPerNode: roomsPerNode, client: sim.Client(t)}
	for i := range nodes {
		cfg.Node, cfg.Cluster, cfg.Data = fmt.Sprintf("node%03d", i+1), fmt.Sprint("127.0.0.1:", 7001+i), t.TempDir()
		cfg.Env = sim.NodeEnv(t)
		cfg.Env.CPU = idleCPU(uint64(i))
		f.all = append(f.all, &machine{name: cfg.Node, cfg: cfg})
	}
	f.boot(f.all[:5]...)
	testwait.Eventually(t, "five nodes vote", func() bool { return len(f.all[0].Registry().Status().Voters) == 5 })
	f.boot(f.all[5:]...)
	t.Cleanup(func() { // otherwise each node would drain to the next
		for _, m := range f.all {
			m.Host().Crash()
			f.stop(m)
		}
	})
	for some := range slices.Chunk(f.all, 500/roomsPerNode) { // all in one second would trip the watchdog
		f.openRooms(some...)
		time.Sleep(time.Second)
	}
	return f
}

// idleCPU returns a CPU time that grows unevenly, so that a node's load is never the same twice.
func idleCPU(seed uint64) func() time.Duration {
	random := rand.New(rand.NewPCG(seed, 0))
	var total time.Duration
	return func() time.Duration {
		total += time.Duration(random.Int64N(int64(time.Millisecond)))
		return total
	}
}

// ordinary returns the nodes without a vote.
func (f *fleet) ordinary() []*machine { return f.all[5:] }

// openRooms gives each machine its number of new rooms. One in four is created, and so known
// to the SFU of every node.
func (f *fleet) openRooms(list ...*machine) {
	var opening sync.WaitGroup
	for _, m := range list {
		for range f.roomsPerNode {
			f.lastRoom++
			room, created := fmt.Sprintf("room%05d", f.lastRoom), f.lastRoom%4 == 0
			opening.Go(func() {
				if created {
					f.post(m, "/v1/rooms", `{"name":"`+room+`"}`)
				}
				f.listen(m, room)
			})
		}
	}
	opening.Wait()
	for _, m := range list {
		if got := len(m.Registry().Owned()); got != f.roomsPerNode {
			f.t.Fatalf("%s: got %d rooms, want %d", m.name, got, f.roomsPerNode)
		}
	}
}

func (f *fleet) post(m *machine, path, body string) {
	resp, err := f.client.Post(m.node.LocalURL()+path, "application/json", strings.NewReader(body))
	if err != nil {
		f.t.Error(err)
		return
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode/100 != 2 {
		f.t.Errorf("%s: POST %s: got %s %s", m.name, path, resp.Status, text)
	}
}

// listen opens a room's event stream until the test ends. Like a client, it retries after 503.
func (f *fleet) listen(m *machine, room string) {
	for deadline := time.Now().Add(testwait.HangGuard); ; time.Sleep(100 * time.Millisecond) {
		resp, err := f.client.Get(m.node.LocalURL() + "/v1/rooms/" + room + "/events")
		if err != nil {
			f.t.Error(err)
			return
		}
		if resp.StatusCode == http.StatusOK {
			context.AfterFunc(f.t.Context(), func() { resp.Body.Close() })
			return
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusServiceUnavailable || time.Now().After(deadline) {
			f.t.Errorf("%s: the events of %s: got %s", m.name, room, resp.Status)
			return
		}
	}
}

// reportPlayers gives every node analytics to copy, and an HLS viewer of the next node's room
// to count, until stop is called.
func (f *fleet) reportPlayers() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var players sync.WaitGroup
	for i, m := range f.all {
		room := f.all[(i+1)%len(f.all)].Registry().Owned()[0].Room
		players.Go(func() {
			for ; ctx.Err() == nil; _ = retry.Sleep(ctx, costWindow/2) {
				m.TellAnalytics(schema.Event{Time: time.Now(), Type: schema.SessionStarted, Role: schema.Viewer, Node: m.name, Room: room})
				m.CountHLSViewer(room)
			}
		})
	}
	return func() {
		cancel()
		players.Wait()
	}
}

// lose cuts a machine off without closing its connections, as a power failure does, and sends
// its clients to the others. It returns the time until they are served and every node knows the
// new owners. The machine then returns, and gets new rooms.
func (f *fleet) lose(lost *machine) (took time.Duration, writesPerRoom float64) {
	rooms, before := lost.Registry().Owned(), f.count().applied
	members := f.leader().Registry().Members()
	heal, start := sim.Network(f.t).Partition(lost.Host()), time.Now()
	lost.isolated = true
	others := f.connected()
	var clients sync.WaitGroup
	for i, r := range rooms {
		clients.Go(func() { f.listen(others[len(others)-1-i%len(others)], r.Room) })
	}
	clients.Wait()
	applied := f.leader().Registry().Stats().Applied
	for _, m := range others {
		testwait.Eventually(f.t, m.name+" knows the new owners", func() bool { return m.Registry().Stats().Applied >= applied })
	}
	took = time.Since(start)

	heal()
	lost.isolated = false
	time.Sleep(maxRecovery) // outlasts the grace that a new leader gives to silent nodes
	for _, m := range f.leader().Registry().Members() {
		if m.State != cluster.Up || slices.Contains(members, m) == (m.Node == lost.name) {
			f.t.Fatalf("got %+v, want every node up, and only %s with a new incarnation", m, lost.name)
		}
	}
	f.openRooms(lost)
	return took, float64(applied-before) / float64(len(rooms))
}
