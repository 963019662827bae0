package accidents

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	clusterSize = 3
	// failoverTime is how long a cluster gets to notice that a node has left or returned.
	failoverTime = 6 * time.Second
)

var defaultConfig = sync.OnceValues(gateway.DefaultConfig)

// machine runs one node after another under the same name.
type machine struct {
	name     string
	cfg      gateway.Config
	disk     string // holds the video; the registry is on another, in cfg.Data
	endpoint *simstore.Endpoint

	node      fixture.Node
	isRunning bool    // it is neither stopped nor frozen
	evicted   float64 // the seconds of DVR that its earlier nodes counted
}

// newMachine returns a machine for a standalone node. It must be called outside an uptime.
func (w *world) newMachine(name string, number int) *machine {
	cfg, err := defaultConfig()
	w.must(err)
	cfg.Node, cfg.Data, cfg.RecordMinFree, cfg.DrainDeadline = name, w.newDir(name+"-data"), 0, 10*time.Second
	cfg.HTTP, cfg.Media = fmt.Sprint("127.0.0.1:", 8000+number), fmt.Sprint("127.0.0.1:", 9000+number)
	cfg.RTMP, cfg.Admin, cfg.TURN, cfg.Analytics = cfg.HTTP, "127.0.0.1:0", "off", "off"
	m := &machine{name: name, cfg: cfg, disk: w.newDir(name), endpoint: &simstore.Endpoint{}}
	if w.hasStore {
		m.endpoint, m.cfg.RecordRegion = w.store.NewEndpoint(), "us-east-1"
	}
	return m
}

// addMachines adds the machines of a cluster, or else a number of standalone ones.
func (w *world) addMachines(standalone int) {
	count := standalone
	if w.isClustered {
		count = clusterSize
	}
	for i := range count {
		m := w.newMachine(fmt.Sprint("n", i+1), i+1)
		if w.isClustered {
			m.cfg.Join = []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}
			m.cfg.Cluster, m.cfg.BootstrapExpect = m.cfg.Join[i], clusterSize
		}
		w.machines = append(w.machines, m)
	}
}

func (w *world) running() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return !m.isRunning })
}

func (w *world) anyNode() *machine { return pick(w, w.running()...) }

// boot starts the machines' nodes, and waits until they are ready.
func (w *world) boot(list ...*machine) {
	for _, m := range list {
		w.note("%s starts", m.name)
		log := slog.New(slog.DiscardHandler)
		if *showLogs {
			log = slog.New(slog.NewTextHandler(testlog.Output(w.T), nil)).With("at", m.name)
		}
		m.cfg.DVRDir, m.cfg.RecordDir = filepath.Join(m.disk, "dvr"), filepath.Join(m.disk, "recordings")
		m.endpoint.Down.Store(false)
		m.node, m.isRunning = fixture.AsNode(gatewaytest.Run(w.T, m.cfg, log)), true
	}
	for _, m := range list {
		if m.cfg.Cluster != "" {
			testwait.Eventually(w.T, "all nodes vote", func() bool {
				status := m.node.Registry().Status()
				return status.Leader != "" && len(status.Voters) == clusterSize
			})
		}
		m.node.WaitReady(w.T)
	}
}

// stop is SIGTERM.
func (w *world) stop(list ...*machine) {
	for _, m := range list {
		w.note("%s is stopped", m.name)
		m.evicted = w.evictedSeconds(m)
	}
	awaitExit(list)
}

// kill is SIGKILL. The next node starts from a copy of the disks, so nothing that this one sends or
// writes while it stops has any effect.
func (w *world) kill(list ...*machine) {
	for _, m := range list {
		w.note("%s is killed", m.name)
		m.evicted = w.evictedSeconds(m)
	}
	synctest.Wait()
	for _, m := range list {
		data, disk := w.newDir(m.name+"-data"), w.newDir(m.name)
		w.must(os.CopyFS(data, os.DirFS(m.cfg.Data)))
		w.must(os.CopyFS(disk, os.DirFS(m.disk)))
		m.cfg.Data, m.disk = data, disk
		m.endpoint.Down.Store(true)
	}
	for _, m := range list {
		m.node.Host().Crash()
	}
	awaitExit(list)
}

func awaitExit(list []*machine) {
	var stopping sync.WaitGroup
	for _, m := range list {
		m.isRunning = false
		stopping.Go(func() { _ = m.node.Stop() }) // the node's cleanup reports the error
	}
	stopping.Wait()
}

// freeze stops a machine's traffic with clients and other nodes. Unlike those of a suspended process,
// its timers keep running.
func (w *world) freeze(m *machine) (thaw func()) {
	w.note("%s is frozen", m.name)
	resume := m.node.Host().Freeze()
	m.isRunning = false
	return func() {
		w.note("%s continues", m.name)
		resume()
		m.isRunning = true
		time.Sleep(failoverTime)
	}
}

// evictedSeconds returns how much DVR video all nodes of a machine have counted as evicted.
func (w *world) evictedSeconds(m *machine) float64 {
	if !m.isRunning {
		return m.evicted
	}
	return m.evicted + fixture.HLSMetric(m.node.Metrics(w.T), `sluice_dvr_deleted_seconds_total{reason="evicted"}`)
}

// awaitReplication lets changes reach the followers, which answer a GET from their own copy.
func (w *world) awaitReplication() {
	if w.isClustered {
		time.Sleep(500 * time.Millisecond)
	}
}

// backUpRegistry returns a backup that includes every acknowledged change.
func (w *world) backUpRegistry() []byte {
	w.awaitReplication()
	var file bytes.Buffer
	w.must(w.anyNode().node.Registry().Backup(func(int64) io.Writer { return &file }))
	return file.Bytes()
}

// replaceRegistry deletes the registries of all machines, which must be stopped. Then it restores
// a backup on the first, unless that is nil.
func (w *world) replaceRegistry(backup []byte) {
	for _, m := range w.machines {
		w.must(os.RemoveAll(filepath.Join(m.cfg.Data, "registry")))
	}
	if backup != nil {
		_, err := cluster.RestoreBackup(filepath.Join(w.machines[0].cfg.Data, "registry"), bytes.NewReader(backup))
		w.must(err)
	}
}
