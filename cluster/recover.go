package cluster

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// lostEntries exceeds the number of entries that other nodes can have committed without
// this node's knowledge. Recovery advances epochs and revisions by this much.
const lostEntries = 1000

var errNeverVoted = fmt.Errorf("%w: this node was never a voter and has no stored state", ErrNotFound)

// Recover turns the registry in dir into a new single-node cluster after a majority of
// the voters was permanently lost. Committed writes that this node never received are
// lost. No node may be running in dir. The cluster gets a new ID, so former members are
// refused and must rejoin without their registry.
func Recover(dir string) error {
	err := rebuildCluster(dir, func(n *Node, store *snapshots) (recoveryBase, error) {
		base, err := n.loadStored(store)
		kept, _ := inspectState(filepath.Join(dir, keptStateFile))
		if err == nil || errors.Is(err, errNeverVoted) && kept > 0 {
			err = n.machine.adoptKeptState(dir)
		}
		base.last = max(base.last, n.machine.applied.Load())
		return base, err
	})
	if err != nil {
		return err
	}
	return removeIfExists(filepath.Join(dir, keptStateFile))
}

// loadStored builds the state from the newest snapshot and the whole log.
func (n *Node) loadStored(store *snapshots) (base recoveryBase, err error) {
	newest, err := n.restore(store)
	if err != nil {
		return base, err
	}
	voter, err := n.store.Get(voterKey)
	if err != nil {
		return base, fmt.Errorf("%w: the directory holds no registry", ErrNotFound)
	}
	if err := n.store.check(string(voter), newest, true); err != nil {
		return base, err
	}
	base.voter = string(voter)
	base.last, base.term, err = n.replayAll(newest)
	return base, err
}

// recoveryBase is the point from which a recovered single-node cluster continues.
type recoveryBase struct {
	voter      string
	last, term uint64 // index and term of the last entry of the old log
}

// rebuildCluster opens the registry in dir, calls source to load its state, and makes
// that state a new single-node cluster.
func rebuildCluster(dir string, source func(*Node, *snapshots) (recoveryBase, error)) (err error) {
	n := &Node{log: slog.New(slog.DiscardHandler)}
	n.store, err = openLogStore(filepath.Join(dir, logFile), nil)
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	defer func() {
		if err = errors.Join(err, n.store.Close()); err != nil {
			err = fmt.Errorf("recover: %w", err)
		}
	}()
	if err := keepNewerState(dir, n.store); err != nil {
		return err
	}
	n.machine, err = openMachine(Config{Dir: dir, Log: n.log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.machine.Close()) }()
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, newRaftLog(n.log))
	if err != nil {
		return err
	}
	base, err := source(n, &snapshots{FileSnapshotStore: files, bad: map[string]bool{}})
	if err != nil {
		return err
	}
	config := &raft.Log{Index: base.last + lostEntries + 1, Term: base.term + 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(singleVoterConfig(base.voter))}
	if err := n.machine.advance(base.voter, config.Index-1); err != nil {
		return err
	}
	// Store the term first, because a snapshot with a later term counts as damage.
	if err := n.store.SetUint64(termKey, config.Term); err != nil {
		return err
	}
	if err := n.machine.save(files, config, base.voter); err != nil {
		return err
	}
	return n.store.restart(config, strings.ToLower(rand.Text()))
}

func singleVoterConfig(voter string) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(voter), Address: raft.ServerAddress(voter)}}}
}

// replayAll applies the whole log and returns its last index and term. It includes
// entries that are not known to be committed, because they may have been acknowledged.
func (n *Node) replayAll(newest *raft.SnapshotMeta) (last, term uint64, err error) {
	if newest != nil {
		last, term = newest.Index, newest.Term
	}
	end, err := n.store.LastIndex()
	if err != nil {
		return 0, 0, err
	}
	for last < end {
		var l raft.Log
		if err := n.store.GetLog(last+1, &l); err != nil {
			return 0, 0, err
		}
		last, term = l.Index, l.Term
		if l.Type == raft.LogCommand {
			n.machine.catchUp([]*raft.Log{&l})
		}
	}
	if last == 0 {
		return 0, 0, errNeverVoted
	}
	return last, term, nil
}

// advance sets the applied index, removes all members except voter, and raises every
// owner's epoch by lostEntries.
func (m *machine) advance(voter string, index uint64) error {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	err := m.updateWithRetry(func(tx *bbolt.Tx) error {
		nodes, owners := tx.Bucket(nodeBucket), tx.Bucket(ownerBucket)
		for _, member := range all[Member](nodes) {
			if member.Voter != voter {
				if err := nodes.Delete([]byte(member.Node)); err != nil {
					return err
				}
			}
		}
		for _, o := range all[Owner](owners) {
			o.Epoch += lostEntries
			if err := put(owners, o.Room, &o); err != nil {
				return err
			}
		}
		return putUint(tx, appliedKey, index)
	})
	if err == nil {
		m.applied.Store(index)
		m.raftIndex = index
	}
	return err
}

// save writes a snapshot of the state that ends just before the entry next.
func (m *machine) save(files raft.SnapshotStore, next *raft.Log, voter string) error {
	_, transport := raft.NewInmemTransport("") // only used to encode addresses
	sink, err := files.Create(1, next.Index-1, next.Term, singleVoterConfig(voter), next.Index-1, transport)
	if err != nil {
		return err
	}
	s, err := m.Snapshot()
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	defer s.Release()
	return s.Persist(sink)
}

// restart replaces the log with the single entry first and stores a new cluster ID.
func (s *logStore) restart(first *raft.Log, cluster string) error {
	return s.update(func(tx *bbolt.Tx) error {
		log := tx.Bucket(logBucket)
		oldest, _ := log.Cursor().First()
		newest, _ := log.Cursor().Last()
		if len(oldest) == 8 {
			if err := deleteRange(log, binary.BigEndian.Uint64(oldest), binary.BigEndian.Uint64(newest)); err != nil {
				return err
			}
		}
		stable := tx.Bucket(stableBucket)
		return errors.Join(log.Put(indexKey(first.Index), encodeEntry(first)), stable.Put(clusterKey, []byte(cluster)),
			resetStanding(stable))
	})
}
