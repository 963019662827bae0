package rollup

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

// Defaults and limits of Config.
const (
	DefaultKeep        = 400 * 24 * time.Hour
	DefaultKeepMinutes = 8 * 24 * time.Hour
	DefaultMaxSize     = 1 << 30
	MinSize            = 1 << 20
)

const (
	// commitDelay is how long an event waits for others to share its commit.
	commitDelay = 500 * time.Millisecond
	// maxBatchSize limits the estimated size of the waiting sums. In memory, they take about six times as much.
	maxBatchSize = 4 << 20
	// idleExpiry is how often a store without writes deletes what has expired.
	idleExpiry   = 24 * time.Hour
	warnInterval = time.Minute
)

// Config configures a Store. Only Path is required.
type Config struct {
	Path        string
	Keep        time.Duration    // how long days are kept
	KeepMinutes time.Duration    // how long minutes are kept; Keep also limits it
	MaxSize     int64            // of the file, in bytes
	Now         func() time.Time // for retention and versions; events bring their own time
	Logger      *slog.Logger
	OnDrop      func(events int) // called for events that are lost; must not block
}

// A Store keeps roll-ups in a file. Its methods may be called concurrently.
type Store struct {
	cfg     Config
	wake    chan struct{} // has an element when Put has been called
	closing chan struct{}
	done    chan struct{}

	writeErrors atomic.Int64

	// The lock order is writeMu, fileMu, mu.
	writeMu      sync.Mutex // serializes writes, and guards the next six fields
	failed       *batch     // to be written again
	expired      cutoff     // of the last expiry
	shrinkFailed time.Time
	sorter       *stepSorter
	fault        func() error // tests use it to make writes fail or wait
	freeSpace    func(path string) (free int64, known bool)

	fileMu sync.RWMutex // changing file takes both writeMu and fileMu, reading it either
	file   *file

	mu      sync.Mutex // guards the rest; never held during I/O
	pending *batch
	dropped int // events that are not yet logged
	closed  bool
	warned  map[string]time.Time // by message
}

// Open opens or creates the file. It renames a damaged one to Path + ".damaged" and starts empty.
func Open(cfg Config) (*Store, error) {
	cfg.Keep = cmp.Or(cfg.Keep, DefaultKeep)
	cfg.KeepMinutes = cmp.Or(cfg.KeepMinutes, DefaultKeepMinutes)
	cfg.MaxSize = max(cmp.Or(cfg.MaxSize, DefaultMaxSize), MinSize)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.OnDrop == nil {
		cfg.OnDrop = func(int) {}
	}
	s := &Store{
		cfg: cfg, wake: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{}),
		sorter: new(stepSorter), freeSpace: diskspace.Free, pending: new(batch), warned: map[string]time.Time{},
	}
	var err error
	s.file, err = s.openOrSetAside()
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", cfg.Path, err)
	}
	// The limits may be lower than in the last run.
	s.deleteOld()
	go s.run()
	return s, nil
}

func (s *Store) deleteOld() {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.enforceLimits(); err != nil {
		s.warn("cannot delete old analytics roll-ups", "err", err)
	}
}

// Put counts an event, which is on disk and in queries half a second later. It never waits for the
// disk: if too many sums are waiting, it drops the event.
func (s *Store) Put(e schema.Event) {
	if !isCounted(&e) {
		return
	}
	s.mu.Lock()
	accepted := !s.closed && s.pending.size < maxBatchSize
	if accepted {
		s.pending.add(&e)
	} else {
		s.dropped++
	}
	s.mu.Unlock()
	if !accepted {
		s.cfg.OnDrop(1)
	}
	s.requestCommit()
}

func (s *Store) requestCommit() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Store) run() {
	defer close(s.done)
	for {
		select {
		case <-s.wake:
		case <-time.After(idleExpiry):
			s.deleteOld()
			continue
		case <-s.closing:
			return
		}
		select {
		case <-time.After(commitDelay):
		case <-s.closing:
			return
		}
		if err := s.Flush(); err != nil {
			s.warn("cannot write the analytics roll-ups; retrying", "err", err)
			s.requestCommit()
		}
		if s.logDropped(false) {
			s.requestCommit()
		}
	}
}

// Flush writes the events that have been put. After an error, they are written later.
func (s *Store) Flush() error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.writeFailed(); err != nil {
		return err
	}
	s.mu.Lock()
	s.failed, s.pending = s.pending, new(batch)
	s.mu.Unlock()
	return s.writeFailed()
}

// writeFailed writes s.failed, and clears it unless another attempt may succeed.
func (s *Store) writeFailed() error {
	b := s.failed
	if b == nil || b.events == 0 {
		return nil
	}
	err := s.commit(b, false)
	if errors.Is(err, bolterrors.ErrMaxSizeReached) {
		s.drop(b.events) // they do not even fit in an empty file
	} else if err != nil {
		return err
	}
	s.failed = nil
	return err
}

// commit writes a batch in one transaction. The caller holds writeMu.
func (s *Store) commit(b *batch, toRows bool) error {
	if err := s.updateWithinLimits(func(tx *bbolt.Tx) error { return s.write(tx, b, toRows) }); err != nil {
		s.writeErrors.Add(1)
		return fmt.Errorf("write %s: %w", s.cfg.Path, err)
	}
	return nil
}

// Load counts events in large transactions, and returns when they are on disk. It drops none.
func (s *Store) Load(events iter.Seq[schema.Event]) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.writeFailed(); err != nil {
		return err
	}
	b := new(batch)
	for e := range events {
		if isCounted(&e) {
			b.add(&e)
		}
		if int64(b.size) >= min(maxBatchSize, s.cfg.MaxSize/32) {
			if err := s.commit(b, true); err != nil {
				return err
			}
			b = new(batch)
		}
	}
	return s.commit(b, true)
}

// Stats describes a Store for monitoring.
type Stats struct {
	Size        int64 // of the file, in bytes
	WriteErrors int64 // failed commits since Open
}

// Stats returns the current values.
func (s *Store) Stats() Stats {
	stats := Stats{WriteErrors: s.writeErrors.Load()}
	if info, err := os.Stat(s.cfg.Path); err == nil {
		stats.Size = info.Size()
	}
	return stats
}

// Close writes the remaining events and closes the file.
func (s *Store) Close() error {
	s.mu.Lock()
	wasClosed := s.closed
	s.closed = true
	s.mu.Unlock()
	if wasClosed {
		return nil
	}
	close(s.closing)
	<-s.done
	err := s.Flush()
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err != nil && s.failed != nil {
		s.drop(s.failed.events + s.pending.events)
	}
	s.logDropped(true)
	return cmp.Or(err, s.file.db.Close())
}

func (s *Store) drop(events int) {
	s.mu.Lock()
	s.dropped += events
	s.mu.Unlock()
	s.cfg.OnDrop(events)
}

// logDropped logs the number of lost events, and reports whether the rate limit postponed that.
func (s *Store) logDropped(force bool) (postponed bool) {
	const message = "events are missing from the analytics roll-ups because the disk is full or slow"
	s.mu.Lock()
	n := s.dropped
	due := n > 0 && (force || s.isWarningDue(message))
	if due {
		s.dropped = 0
	}
	s.mu.Unlock()
	if due {
		s.cfg.Logger.Warn(message, "events", n)
	}
	return n > 0 && !due
}

func (s *Store) reportDamagedRows(n int) {
	if n > 0 {
		s.warn("skipped damaged rows of the analytics roll-ups", "path", s.cfg.Path, "rows", n)
	}
}

// warn logs each message at most once per warnInterval.
func (s *Store) warn(message string, args ...any) {
	s.mu.Lock()
	due := s.isWarningDue(message)
	s.mu.Unlock()
	if due {
		s.cfg.Logger.Warn(message, args...) //nolint:sloglint // Callers pass constants.
	}
}

// isWarningDue reports whether to log a message now, and if so notes the time. The caller holds mu.
func (s *Store) isWarningDue(message string) bool {
	if last, ok := s.warned[message]; ok && time.Since(last) < warnInterval {
		return false
	}
	s.warned[message] = time.Now()
	return true
}
