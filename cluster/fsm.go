package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/chanlock"
)

// machine is the raft state machine. Its bbolt file is never synced, because every
// start rebuilds it from the newest snapshot and the log. A snapshot is a copy of that
// file.
//
// Raft calls Apply, ApplyBatch and Snapshot from one goroutine, and Restore from that
// goroutine or before it starts. A feed may deliver the same entries concurrently;
// entries that are already applied are skipped.
type machine struct {
	dir      string
	log      *slog.Logger
	onChange func(Change)
	notifyMu sync.Mutex   // held while onChange runs; see Node.learnOwner
	fault    func() error // injects write errors in tests; otherwise nil

	mu      sync.Mutex // guards current and the references of every stateFile
	current *stateFile

	files atomic.Int64 // number of state files created

	applyMu   chanlock.Mutex // held while changing the state; guards the next two fields
	raftIndex uint64         // last index that raft delivered, in an entry or a snapshot
	stopped   bool           // an entry was skipped, so no later one may be applied

	needs     atomic.Int64 // minVersion of the state
	notifying atomic.Bool  // onChange is called only once this is set
	applied   atomic.Uint64
	progress  notifier
	keys      atomic.Pointer[[]Key]
	members   atomic.Pointer[[]Member] // sorted by name

	lastCommand atomic.Pointer[entryDigest] // nil until one is applied from the log or a feed

	failure  atomic.Pointer[error] // error of the last write, or nil
	faults   notifier              // signalled when failure is set
	stopping chan struct{}         // closed to stop waiting for the disk
	stopOnce sync.Once
}

var (
	metaBucket       = []byte("meta")
	nodeBucket       = []byte("node")
	ownerBucket      = []byte("owner")
	roomBucket       = []byte("room")
	keyBucket        = []byte("key")
	revocationBucket = []byte("revocation")
	requestBucket    = []byte("request")
	expiryBucket     = []byte("expiry") // keyed by time, record type and name; see expiry.go
	entryBucket      = []byte("entry")
	roomEntryBucket  = []byte("room-entry") // index of entries by room

	appliedKey = []byte("applied")
	clockKey   = []byte("clock")
	schemaKey  = []byte("schema")
)

// baseBuckets returns the buckets that every schema has.
func baseBuckets() [][]byte {
	return [][]byte{metaBucket, nodeBucket, ownerBucket, roomBucket, keyBucket, revocationBucket, requestBucket, expiryBucket}
}

func stateBuckets() [][]byte { return append(baseBuckets(), entryBucket, roomEntryBucket) }

// stateFile is a reference-counted state file. A snapshot in progress keeps it open
// after it has been replaced.
type stateFile struct {
	db   *bbolt.DB
	refs int // guarded by machine.mu; includes the machine's own reference
}

func openMachine(cfg Config) (*machine, error) {
	old, err := filepath.Glob(filepath.Join(cfg.Dir, "fsm-*"))
	if err != nil {
		return nil, err
	}
	for _, path := range old {
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	m := &machine{dir: cfg.Dir, log: cfg.Log, onChange: cfg.OnChange, fault: cfg.stateFault, stopping: make(chan struct{})}
	m.keys.Store(new([]Key))
	m.members.Store(new([]Member))
	db, err := openBolt(m.nextPath(), disposable)
	if err != nil {
		return nil, err
	}
	if err := prepareState(db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	m.current = &stateFile{db: db, refs: 1}
	return m, nil
}

func (m *machine) nextPath() string {
	return filepath.Join(m.dir, fmt.Sprintf("fsm-%d.db", m.files.Add(1)))
}

// prepareState creates missing buckets and raises the schema to at least baseSchema.
func prepareState(db *bbolt.DB) error {
	return db.Update(func(tx *bbolt.Tx) error {
		for _, name := range stateBuckets() {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return putUint(tx, schemaKey, max(baseSchema, getUint(tx, schemaKey)))
	})
}

// acquire returns the current file and keeps it open until release is called.
func (m *machine) acquire() *stateFile {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current.refs++
	return m.current
}

func (m *machine) release(f *stateFile) error {
	m.mu.Lock()
	f.refs--
	last := f.refs == 0
	m.mu.Unlock()
	if !last {
		return nil
	}
	path := f.db.Path() // Path is empty after Close
	return errors.Join(f.db.Close(), os.Remove(path))
}

// Close closes and removes the state file. All snapshots must have been released.
func (m *machine) Close() error { return m.release(m.current) }

// stop unblocks raft if it is waiting for the disk.
func (m *machine) stop() { m.stopOnce.Do(func() { close(m.stopping) }) }

// view runs fn in a read transaction. Unless fn fails, it fails only after Close.
func (m *machine) view(fn func(*bbolt.Tx) error) error {
	f := m.acquire()
	return errors.Join(f.db.View(fn), m.release(f))
}

// lastWriteErr returns the error of the last write, or nil if it succeeded.
func (m *machine) lastWriteErr() error {
	if err := m.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Apply implements raft.FSM.
func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. Entries that a feed has already applied get
// the code stopped, because their results are unknown.
func (m *machine) ApplyBatch(logs []*raft.Log) []any {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	out := make([]any, len(logs))
	skip := m.countApplied(logs)
	for i := range skip {
		out[i] = result{Code: stopped}
	}
	copy(out[skip:], m.applyNew(logs[skip:]))
	m.raftIndex = logs[len(logs)-1].Index
	return out
}

// catchUp applies entries that did not come from raft.
func (m *machine) catchUp(logs []*raft.Log) {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	m.applyNew(logs[m.countApplied(logs):])
}

// countApplied returns the number of leading entries in logs that are already applied.
func (m *machine) countApplied(logs []*raft.Log) int {
	applied := m.applied.Load()
	for i, l := range logs {
		if l.Index > applied {
			return i
		}
	}
	return len(logs)
}

// applyNew applies entries and stores the last index, in one transaction. It never
// panics or skips an entry: if the write fails, it retries until stop is called.
func (m *machine) applyNew(logs []*raft.Log) []any {
	if len(logs) == 0 {
		return nil
	}
	out := make([]any, len(logs))
	var t *txn
	var last *raft.Log
	err := m.updateWithRetry(func(tx *bbolt.Tx) error {
		t = &txn{tx: tx, now: int64(getUint(tx, clockKey))}
		for i, l := range logs {
			t.index = l.Index
			if l.Type == raft.LogCommand {
				out[i], last = t.apply(l), l
			}
		}
		return errors.Join(t.err, putUint(tx, appliedKey, t.index), putUint(tx, clockKey, uint64(t.now)))
	})
	if err != nil {
		for i := range out {
			out[i] = result{Code: stopped}
		}
		return out
	}
	if t.listsChanged {
		m.reloadLists()
	}
	if last != nil {
		m.lastCommand.Store(new(digestOf(last)))
	}
	m.notify(t.changes)
	m.applied.Store(t.index) // last, so that waiters see the new lists and onChange has run
	m.progress.broadcast()
	return out
}

// updateWithRetry runs fn in a write transaction and retries while the write fails. It
// returns errPoisoned if stop ends the retries; nothing is applied after that.
func (m *machine) updateWithRetry(fn func(*bbolt.Tx) error) error {
	for wait := minRetryDelay; !m.stopped; wait = min(2*wait, maxRetryDelay) {
		err := updateBolt(m.current.db, m.fault, fn) // applyMu keeps current from being replaced
		if err == nil {
			m.failure.Store(nil)
			return nil
		}
		before := m.failure.Swap(&err)
		m.faults.broadcast()
		if before == nil {
			m.log.Error("registry state could not be written", "err", err)
		}
		select {
		case <-m.stopping:
			m.stopped = true
		case <-time.After(wait):
		}
	}
	return errPoisoned
}

func (m *machine) notify(changes []Change) {
	if m.onChange == nil || !m.notifying.Load() {
		return
	}
	m.notifyMu.Lock()
	defer m.notifyMu.Unlock()
	for _, c := range changes {
		m.onChange(c)
	}
}

// reloadLists refreshes the in-memory copies of the keys and members, which every
// request reads.
func (m *machine) reloadLists() {
	var keys []Key
	var members []Member
	err := m.view(func(tx *bbolt.Tx) error {
		m.needs.Store(int64(minVersion(tx)))
		keys = all[Key](tx.Bucket(keyBucket))
		members = all[Member](tx.Bucket(nodeBucket))
		return nil
	})
	if err != nil {
		m.log.Error("registry state could not be read", "err", err)
		return
	}
	m.keys.Store(&keys)
	m.members.Store(&members)
}

func getUint(tx *bbolt.Tx, key []byte) uint64 {
	v := tx.Bucket(metaBucket).Get(key)
	if len(v) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(v)
}

func putUint(tx *bbolt.Tx, key []byte, v uint64) error {
	return tx.Bucket(metaBucket).Put(key, indexKey(v))
}
