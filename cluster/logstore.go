package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// logStore implements raft.LogStore and raft.StableStore. It keeps the log, the term
// and the vote in one bbolt file, which is synced on every write.
//
// Raft appends from one goroutine, and reads and truncates from others. bbolt provides
// the locking.
type logStore struct {
	db    *bbolt.DB
	fault func() error // injects write errors in tests; otherwise nil
	// contradicted, if not nil, is called instead of replacing a committed entry.
	contradicted func(index uint64)

	clusterID atomic.Pointer[string] // nil until the node belongs to a cluster
	needs     atomic.Int64           // the highest gatedVersion that was stored

	commit   atomic.Pointer[func() uint64] // returns raft's commit index; nil if it is not to be stored
	writing  writeTimer
	failure  atomic.Pointer[error] // error of the last write, or nil
	faults   notifier              // signalled when failure is set
	stopping chan struct{}         // closed to stop waiting for the disk
	stopOnce sync.Once
	// poisoned is set when raft was told that a term is stored although it is not. All
	// later writes fail, because they could depend on that term.
	poisoned atomic.Bool
}

var (
	logBucket    = []byte("log")
	stableBucket = []byte("stable")

	termKey   = []byte("CurrentTerm")  // raft's key
	commitKey = []byte("SluiceCommit") // a lower bound of the commit index
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func openLogStore(path string, fault func() error) (*logStore, error) {
	db, err := openChecked(path)
	if err != nil {
		return nil, err
	}
	s := &logStore{db: db, fault: fault, stopping: make(chan struct{})}
	if err := s.prepare(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), db.Close())
	}
	return s, nil
}

// prepare creates the buckets of a new file. It does not write to an existing file,
// which must be validated first.
func (s *logStore) prepare() error {
	var existing int
	err := s.db.View(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{logBucket, stableBucket} {
			if tx.Bucket(name) != nil {
				existing++
			}
		}
		return nil
	})
	switch {
	case err != nil || existing == 2:
		return err
	case existing == 1:
		return fmt.Errorf("%w: a bucket is missing", ErrDamaged)
	}
	return s.update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucket(logBucket)
		if err == nil {
			_, err = tx.CreateBucket(stableBucket)
		}
		return err
	})
}

// probe returns an error if the disk refuses writes. Raft would block instead.
func (s *logStore) probe() error {
	err := s.update(func(tx *bbolt.Tx) error {
		return tx.Bucket(stableBucket).Put([]byte("SluiceOpened"), indexKey(uint64(time.Now().Unix())))
	})
	if err != nil {
		return fmt.Errorf("the log is not writable: %w", err)
	}
	return nil
}

func (s *logStore) Close() error { return s.db.Close() }

// stop unblocks raft if it is waiting for the disk. If that interrupts the write of a
// term, nothing can be stored afterwards.
func (s *logStore) stop() { s.stopOnce.Do(func() { close(s.stopping) }) }

// lastWriteErr returns the error of the last write, or nil if it succeeded.
func (s *logStore) lastWriteErr() error {
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

var errPoisoned = errors.New("cluster: the log is closed for writing")

// update runs fn in a write transaction and records the result for lastWriteErr. Raft
// retries these writes itself, and the next success clears the error.
func (s *logStore) update(fn func(*bbolt.Tx) error) error {
	err := s.tryUpdate(fn)
	if err != nil {
		s.failure.Store(&err)
		s.faults.broadcast()
		return err
	}
	s.failure.Store(nil)
	return nil
}

func (s *logStore) tryUpdate(fn func(*bbolt.Tx) error) error {
	if s.poisoned.Load() {
		return errPoisoned
	}
	s.writing.begin()
	defer s.writing.end()
	return updateBolt(s.db, s.fault, fn)
}

// FirstIndex implements raft.LogStore. It returns 0 for an empty log.
func (s *logStore) FirstIndex() (uint64, error) { return s.edge((*bbolt.Cursor).First) }

// LastIndex implements raft.LogStore. It returns 0 for an empty log.
func (s *logStore) LastIndex() (uint64, error) { return s.edge((*bbolt.Cursor).Last) }

func (s *logStore) edge(move func(*bbolt.Cursor) ([]byte, []byte)) (index uint64, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		if k, _ := move(tx.Bucket(logBucket).Cursor()); len(k) == 8 {
			index = binary.BigEndian.Uint64(k)
		}
		return nil
	})
	return index, err
}

// IsMonotonic implements raft.MonotonicLogStore. The log has no gaps: after a snapshot
// from another node is installed, it restarts at the next index.
func (s *logStore) IsMonotonic() bool { return true }

// GetLog implements raft.LogStore.
func (s *logStore) GetLog(index uint64, out *raft.Log) error {
	return s.db.View(func(tx *bbolt.Tx) error {
		v := tx.Bucket(logBucket).Get(indexKey(index))
		if v == nil {
			return raft.ErrLogNotFound
		}
		entry, err := decodeEntry(index, v)
		*out = entry
		return err
	})
}

// StoreLog implements raft.LogStore.
func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It stores all entries in one transaction, and
// first deletes any existing entries from logs[0].Index on. A write that was reported
// as failed can still be on disk, for example after a failed sync, and its entries must
// not reappear after newer ones.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	committed := s.committed()
	return s.update(func(tx *bbolt.Tx) error {
		if s.commit.Load() != nil {
			if err := tx.Bucket(stableBucket).Put(commitKey, indexKey(committed)); err != nil {
				return err
			}
		}
		b := tx.Bucket(logBucket)
		b.FillPercent = 0.95 // keys are only appended
		if k, _ := b.Cursor().Last(); len(k) == 8 {
			if err := deleteRange(b, logs[0].Index, binary.BigEndian.Uint64(k)); err != nil {
				return err
			}
		}
		for _, l := range logs {
			s.noteVersion(l)
			if err := b.Put(indexKey(l.Index), encodeEntry(l)); err != nil {
				return err
			}
		}
		return nil
	})
}

// deleteBatchSize limits the entries deleted in one transaction, which blocks appends.
const deleteBatchSize = 1024

// DeleteRange implements raft.LogStore. It uses several transactions, ordered so that a
// crash between them leaves no gap in the log.
func (s *logStore) DeleteRange(first, last uint64) error {
	oldest, err := s.FirstIndex()
	if err != nil {
		return err
	}
	newest, err := s.LastIndex()
	if err != nil {
		return err
	}
	// Compaction, and a snapshot from another node, delete from the oldest entry on.
	if s.contradicted != nil && first > oldest && first <= s.committed() {
		s.contradicted(first)
		return errDiverged
	}
	tail := last >= newest
	first, last = max(first, oldest), min(last, newest)
	for first <= last && oldest != 0 {
		from, to := first, min(last, first+deleteBatchSize-1)
		if tail {
			from, to = max(first, last-min(last, deleteBatchSize-1)), last
		}
		// The failure is not recorded for writers: it only leaves the log longer.
		if err := s.tryUpdate(func(tx *bbolt.Tx) error { return deleteRange(tx.Bucket(logBucket), from, to) }); err != nil {
			return err
		}
		if tail {
			last = from - 1
		} else {
			first = to + 1
		}
	}
	return nil
}

// deleteRange deletes entries by key. A cursor would rescan every emptied page to find
// each next entry.
func deleteRange(b *bbolt.Bucket, first, last uint64) error {
	for i := first; i <= last; i++ {
		if err := b.Delete(indexKey(i)); err != nil {
			return err
		}
	}
	return nil
}

// Set implements raft.StableStore.
func (s *logStore) Set(key, value []byte) error {
	if old, err := s.Get(key); err == nil && string(old) == string(value) {
		return nil // raft stores the term again at every start
	}
	return s.updateWithRetry(key, func(tx *bbolt.Tx) error { return tx.Bucket(stableBucket).Put(key, value) })
}

// putStable stores a key of this package. Unlike Set it does not retry, and a failure is not recorded for writers.
func (s *logStore) putStable(key, value []byte) error {
	return s.tryUpdate(func(tx *bbolt.Tx) error { return tx.Bucket(stableBucket).Put(key, value) })
}

const (
	minRetryDelay = 10 * time.Millisecond
	maxRetryDelay = time.Second
)

// updateWithRetry runs fn in a write transaction and retries until it succeeds or stop
// is called. Raft panics in its own goroutine when it cannot store its term, so a full
// disk would otherwise kill the node and all its media sessions.
func (s *logStore) updateWithRetry(key []byte, fn func(*bbolt.Tx) error) error {
	for wait := minRetryDelay; ; wait = min(2*wait, maxRetryDelay) {
		err := s.update(fn)
		if err == nil {
			return nil
		}
		select {
		case <-s.stopping:
			if string(key) != string(termKey) {
				return err // raft tolerates errors for other keys
			}
			s.poisoned.Store(true)
			return nil
		case <-time.After(wait):
		}
	}
}

// errNoKey reports a missing key. Raft matches on its text, which must not change.
var errNoKey = errors.New("not found")

// Get implements raft.StableStore.
func (s *logStore) Get(key []byte) (value []byte, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		v := tx.Bucket(stableBucket).Get(key)
		if v == nil {
			return errNoKey
		}
		value = append([]byte{}, v...)
		return nil
	})
	return value, err
}

// SetUint64 implements raft.StableStore.
func (s *logStore) SetUint64(key []byte, value uint64) error { return s.Set(key, indexKey(value)) }

// GetUint64 implements raft.StableStore.
func (s *logStore) GetUint64(key []byte) (uint64, error) {
	v, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: %s has %d bytes", ErrDamaged, key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

func indexKey(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }

// A stored entry consists of a CRC-32C of its index and the remaining fields, the term,
// the type, the time in Unix nanoseconds (0 if unset), the length of the extensions,
// the extensions and the data.
const entryHeader = 4 + 8 + 1 + 8 + 4

func encodeEntry(l *raft.Log) []byte {
	b := make([]byte, 4, entryHeader+len(l.Extensions)+len(l.Data))
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = append(b, byte(l.Type)|logFlag(gatedVersion(l)))
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(at))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Extensions)))
	b = append(b, l.Extensions...)
	b = append(b, l.Data...)
	binary.BigEndian.PutUint32(b, entrySum(l.Index, b[4:]))
	return b
}

// entrySum returns the checksum of an entry. It covers the index, to detect a misplaced
// entry.
func entrySum(index uint64, rest []byte) uint32 {
	return crc32.Update(crc32.Checksum(indexKey(index), castagnoli), castagnoli, rest)
}

func decodeEntry(index uint64, v []byte) (raft.Log, error) {
	if len(v) < entryHeader || binary.BigEndian.Uint32(v) != entrySum(index, v[4:]) {
		return raft.Log{}, fmt.Errorf("%w: log entry %d", ErrDamaged, index)
	}
	rest := v[entryHeader:]
	extensions := int(binary.BigEndian.Uint32(v[21:]))
	if extensions > len(rest) {
		return raft.Log{}, fmt.Errorf("%w: log entry %d", ErrDamaged, index)
	}
	l := raft.Log{
		Index: index, Term: binary.BigEndian.Uint64(v[4:]), Type: raft.LogType(v[12] &^ logFlags),
		Data: append([]byte{}, rest[extensions:]...), // bbolt's slices are valid only during the transaction
	}
	if extensions > 0 {
		l.Extensions = append([]byte{}, rest[:extensions]...)
	}
	if at := int64(binary.BigEndian.Uint64(v[13:])); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}
	return l, nil
}
