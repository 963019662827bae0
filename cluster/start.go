package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// start restores and validates the data in the directory, then starts raft.
func (n *Node) start(ctx context.Context, cfg Config) error {
	logger := newRaftLog(cfg.Log)
	files, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, snapshotsKept, logger)
	if err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	store := &snapshots{FileSnapshotStore: files, bad: map[string]bool{}}
	newest, err := n.restore(store)
	if err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	n.voter, err = n.store.identify(newest != nil, len(cfg.Join) == 0)
	if err != nil {
		return err
	}
	if err := n.store.check(n.voter, newest, cfg.Port != nil); err != nil {
		return err
	}
	if err := n.store.probe(); err != nil {
		return err
	}
	bootstrap, err := loadBootstrapState(n.voter, n.store)
	if err != nil {
		return err
	}
	n.disk = &diskWatchdog{log: n.log, store: n.store, machine: n.machine}
	n.view = clusterView{name: n.name, voter: n.voter, machine: n.machine, disk: n.disk, lead: newLeaderTracker()}
	// Until startup is complete, ctx cancels raft's waits for the disk.
	stopWaiting := context.AfterFunc(ctx, n.store.stop)
	conf := raftConfig(n.voter, logger)
	if cfg.Port == nil {
		_, n.transport = raft.NewInmemTransport(raft.ServerAddress(n.voter))
	} else {
		useClusterTimeouts(conf)
		n.transport = n.newRaftTransport(logger)
	}
	n.discovery = &discovery{
		log: n.log, view: &n.view, store: n.store, port: n.port, layer: n.layer, raftAddress: n.transport.LocalAddr(), version: n.version,
		join: cfg.Join, expect: cfg.Expect, warnAfter: cmp.Or(cfg.warnAfter, warnAfter), bootstrapState: bootstrap,
		voters: n.heartbeatTracker.voters, process: rand.Text(), hasJoined: func() bool { return n.self.Load() != nil }, history: n,
	}
	if cfg.tune != nil {
		cfg.tune(conf)
	}
	if cfg.Port != nil {
		if err := n.replay(); err != nil {
			return err
		}
		if err := n.prepareHistoryCheck(); err != nil {
			return err
		}
	}
	recent, err := newLogCache(n.store)
	if err != nil {
		return err
	}
	n.raft, err = raft.NewRaft(conf, n.machine, recent, n.store, store, n.transport)
	n.view.raft = n.raft
	if err == nil && cfg.Port == nil {
		err = n.catchUp(ctx)
	} else if err == nil {
		n.store.commit.Store(new(n.raft.CommitIndex))
	}
	if !stopWaiting() && err == nil {
		err = ctx.Err()
	}
	return err
}

func raftConfig(voter string, logger hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(voter)
	c.Logger = logger
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 2*singleNodeTimeout, 2*singleNodeTimeout, singleNodeTimeout
	c.MaxAppendEntries, c.BatchApplyCh = maxBatch, true
	c.SnapshotThreshold, c.SnapshotInterval, c.TrailingLogs = snapshotThreshold, snapshotInterval, trailingLogs
	c.NoSnapshotRestoreOnStart = true // restore has done it
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // the node may become a voter again
	return c
}

// catchUp waits until a single node is the leader and has applied its log, then joins
// as a new incarnation.
func (n *Node) catchUp(ctx context.Context) error {
	if err := n.triggerElection(); err != nil {
		return err
	}
	select {
	case <-n.raft.LeaderCh():
	case <-ctx.Done():
		return errors.Join(ctx.Err(), n.disk.lastWriteErr())
	}
	// Once this entry is applied, so is the rest of the log.
	data, err := newCommand(joinNode, Request{}, n.asMember())
	if err != nil {
		return err
	}
	res, err := n.propose(ctx, data)
	if err == nil {
		err = res.Code.err()
	}
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	n.self.Store(res.Member)
	return nil
}

// triggerElection makes a sole voter start an election immediately. Raft restarts a
// follower's timer at zero when the heartbeat timeout is shortened.
func (n *Node) triggerElection() error {
	reloaded := n.raft.ReloadableConfig()
	reloaded.HeartbeatTimeout -= time.Millisecond
	return n.raft.ReloadConfig(reloaded)
}

// asMember returns the member record with which this node joins.
func (n *Node) asMember() Member {
	m := Member{Node: n.name, Voter: n.voter, URL: n.url, Version: n.version, Region: n.region}
	if n.port != nil {
		m.Address = n.port.Address()
	}
	return m
}

var (
	voterKey = []byte("SluiceVoter")
	newKey   = []byte("SluiceNew") // present until the node belongs to a cluster
)

// identify returns the voter ID, and generates one for a new log. The ID is separate
// from the node name because nodes can be renamed. If alone is set, the same write
// bootstraps a single-voter cluster.
func (s *logStore) identify(hasSnapshot, alone bool) (string, error) {
	voter, err := s.Get(voterKey)
	if err == nil {
		return string(voter), s.resume(string(voter), alone)
	}
	if hasSnapshot {
		return "", fmt.Errorf("%w: snapshots exist, but %s was lost", ErrDamaged, logFile)
	}
	id := strings.ToLower(rand.Text())
	err = s.update(func(tx *bbolt.Tx) error {
		err := tx.Bucket(stableBucket).Put(voterKey, []byte(id))
		if alone {
			return errors.Join(err, bootstrapAlone(tx, id))
		}
		return errors.Join(err, tx.Bucket(stableBucket).Put(newKey, nil))
	})
	if err == nil && alone {
		s.clusterID.Store(&id)
	}
	return id, err
}

// resume loads the cluster ID of an existing log, and completes or undoes an
// interrupted bootstrap.
func (s *logStore) resume(voter string, alone bool) error {
	cluster, err := s.Get(clusterKey)
	if err == nil {
		s.clusterID.Store(new(string(cluster)))
		return nil
	}
	if _, err := s.Get(newKey); errors.Is(err, errNoKey) {
		s.clusterID.Store(&voter) // this voter bootstrapped the cluster
		return nil
	}
	if last, err := s.LastIndex(); err != nil || last != 0 {
		if err == nil { // the bootstrap finished except for storing the cluster ID
			err = s.setCluster(voter)
		}
		return err
	}
	return s.update(func(tx *bbolt.Tx) error {
		// A term without an entry is left from an incomplete bootstrap. Start over.
		err := tx.Bucket(stableBucket).Delete(termKey)
		if alone {
			s.clusterID.Store(&voter)
			err = errors.Join(err, tx.Bucket(stableBucket).Delete(newKey), bootstrapAlone(tx, voter))
		}
		return err
	})
}

func bootstrapAlone(tx *bbolt.Tx, id string) error {
	first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(singleVoterConfig(id))}
	return errors.Join(tx.Bucket(stableBucket).Put(termKey, indexKey(1)), tx.Bucket(logBucket).Put(indexKey(1), encodeEntry(first)))
}
