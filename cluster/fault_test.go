package cluster

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// disk injects ENOSPC while full is set.
type disk struct {
	full    atomic.Bool
	refused atomic.Int64
}

func (d *disk) fault() error {
	if d.full.Load() {
		d.refused.Add(1)
		return syscall.ENOSPC
	}
	return nil
}

func TestFullDisk(t *testing.T) {
	for name, on := range map[string]func(*Config, func() error){
		"log":   func(c *Config, f func() error) { c.logFault = f },
		"state": func(c *Config, f func() error) { c.stateFault = f },
		"both":  func(c *Config, f func() error) { c.logFault, c.stateFault = f, f },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				var d disk
				n := open(t, t.TempDir(), func(c *Config) { on(c, d.fault) })
				createRooms(t, n, 0, 3)
				d.full.Store(true)
				for range 3 {
					_, err := n.CreateRoom(t.Context(), Request{ID: "once"}, Room{Name: "room-003"})
					if !errors.Is(err, ErrNoLeader) {
						t.Fatalf("got %v, want ErrNoLeader", err)
					}
					wantRooms(t, n, 3) // reads still work
				}
				// Once the cause is known, the error includes it.
				if _, err := n.CreateRoom(t.Context(), Request{ID: "once"}, Room{Name: "room-003"}); !errors.Is(err, syscall.ENOSPC) {
					t.Errorf("got %v, want ENOSPC", err)
				}
				if s := n.Stats(); !s.Failed || s.WriteErrors != 4 {
					t.Errorf("got %+v, want Failed and 4 write errors", s)
				}

				d.full.Store(false)
				testwait.Eventually(t, "a successful write", func() bool {
					_, err := n.CreateRoom(t.Context(), Request{ID: "once"}, Room{Name: "room-003"})
					if err != nil && !errors.Is(err, ErrNoLeader) {
						t.Fatal(err)
					}
					return err == nil
				})
				wantRooms(t, n, 4)
				if s := n.Stats(); s.Failed || !s.Leader {
					t.Errorf("got %+v, want a healthy leader", s)
				}
			})
		})
	}
}

// A node with a full disk can be closed, and its acknowledged writes survive the
// restart.
func TestCloseOnFullDisk(t *testing.T) {
	for name, on := range map[string]func(*Config, func() error){
		"log":   func(c *Config, f func() error) { c.logFault = f },
		"state": func(c *Config, f func() error) { c.stateFault = f },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				dir := t.TempDir()
				var d disk
				n := open(t, dir, func(c *Config) {
					on(c, d.fault)
					c.tune = func(r *raft.Config) { r.LeaderLeaseTimeout = 10 * time.Millisecond }
				})
				soon := n.raft.ReloadableConfig()
				soon.HeartbeatTimeout, soon.ElectionTimeout = 10*time.Millisecond, 10*time.Millisecond
				if err := n.raft.ReloadConfig(soon); err != nil {
					t.Fatal(err)
				}
				createRooms(t, n, 0, 3)
				term := n.raft.CurrentTerm()
				d.full.Store(true)
				if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: "late"}); !errors.Is(err, ErrNoLeader) {
					t.Fatalf("got %v, want ErrNoLeader", err)
				}
				// One write fails, and then retries begin. For the log they come from
				// raft, which cannot store its next term.
				testwait.Eventually(t, "repeated write attempts", func() bool { return d.refused.Load() >= 4 })
				closeNode(t, n)
				n = open(t, dir)
				if err := n.DeleteRoom(t.Context(), Request{}, "late", 0); err != nil && !errors.Is(err, ErrNotFound) {
					t.Error(err) // the write was not acknowledged, so either result is valid
				}
				wantRooms(t, n, 3)
				if now := n.raft.CurrentTerm(); now <= term {
					t.Errorf("got term %d, want more than %d", now, term)
				}
			})
		})
	}
}

// Writes and Close return even if the disk hangs.
func TestHungDisk(t *testing.T) { simulate(t, testHungDisk) }

func testHungDisk(t *testing.T) {
	hung := make(chan struct{})
	release := sync.OnceFunc(func() { close(hung) })
	defer release()
	var hang atomic.Bool
	n, err := Open(t.Context(), Config{Node: "n1", Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), logFault: func() error {
		if hang.Load() {
			<-hung
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	createRooms(t, n, 0, 1)
	hang.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := n.CreateRoom(ctx, Request{}, Room{Name: "late"}); !errors.Is(err, ErrNoLeader) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want ErrNoLeader and DeadlineExceeded", err)
	}
	wantRooms(t, n, 1)
	if err := n.Close(); err == nil {
		t.Error("Close succeeded, want an error")
	}
	release() // the package's leak check verifies that the remaining goroutines exit
}

// At shutdown, raft is told that an unsaved term is stored. Later writes must fail,
// even if the disk has recovered.
func TestNoWritesAfterUnsavedTerm(t *testing.T) {
	var d disk
	s, err := openLogStore(t.TempDir()+"/log.db", d.fault)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.SetUint64(termKey, 1); err != nil {
		t.Fatal(err)
	}
	d.full.Store(true)
	saved := make(chan error, 1)
	go func() { saved <- s.SetUint64(termKey, 2) }() // waited for below
	testwait.Eventually(t, "a retry", func() bool { return d.refused.Load() >= 2 })
	s.stop()
	if err := <-saved; err != nil {
		t.Errorf("raft would panic on %v", err)
	}
	d.full.Store(false)
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 2}); err == nil {
		t.Error("stored an entry of the unsaved term")
	}
	if err := s.Set([]byte("LastVoteCand"), []byte("me")); err == nil {
		t.Error("stored a vote of the unsaved term")
	}
	if term, err := s.GetUint64(termKey); err != nil || term != 1 {
		t.Errorf("got term %d, %v, want 1", term, err)
	}
}

func TestOpenOnFullDisk(t *testing.T) {
	dir := t.TempDir()
	n := open(t, dir)
	createRooms(t, n, 0, 3)
	closeNode(t, n)
	var d disk
	d.full.Store(true)
	_, err := Open(t.Context(), Config{Node: "n1", Dir: dir, Log: n.log, logFault: d.fault})
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want ENOSPC", err)
	}
	wantRooms(t, open(t, dir), 3)
}

// The context of Open cancels a wait for the disk.
func TestOpenHonorsContext(t *testing.T) {
	dir := t.TempDir()
	closeNode(t, open(t, dir))
	ctx, cancel := context.WithCancel(t.Context())
	var writes atomic.Int64
	_, err := Open(ctx, Config{Node: "n1", Dir: dir, Log: open(t, t.TempDir()).log, logFault: func() error {
		if writes.Add(1) == 1 {
			return nil // the probe
		}
		cancel()
		return syscall.ENOSPC
	}})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
	closeNode(t, open(t, dir))
}

// A write that was reported as failed may be on disk. Its entries must not reappear
// after later ones.
func TestAppendTruncatesLog(t *testing.T) {
	s, err := openLogStore(t.TempDir()+"/log.db", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	entries := func(term uint64, from, to uint64) []*raft.Log {
		var list []*raft.Log
		for i := from; i <= to; i++ {
			list = append(list, &raft.Log{Index: i, Term: term, Data: []byte("x")})
		}
		return list
	}
	if err := s.StoreLogs(entries(1, 1, 9)); err != nil {
		t.Fatal(err)
	}
	if err := s.StoreLogs(entries(2, 4, 5)); err != nil {
		t.Fatal(err)
	}
	if last, err := s.LastIndex(); err != nil || last != 5 {
		t.Errorf("got %d, %v, want 5", last, err)
	}
	for i, want := range map[uint64]uint64{3: 1, 4: 2, 5: 2} {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil || l.Term != want {
			t.Errorf("entry %d: got term %d, %v, want %d", i, l.Term, err, want)
		}
	}
	var l raft.Log
	if err := s.GetLog(6, &l); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("entry 6: got %v, want none", err)
	}
	if err := s.DeleteRange(1, 3); err != nil {
		t.Fatal(err)
	}
	if first, err := s.FirstIndex(); err != nil || first != 4 {
		t.Errorf("got %d, %v, want 4", first, err)
	}
}

// A failed truncation does not block writes.
func TestFailedTruncation(t *testing.T) {
	var d disk
	n := open(t, t.TempDir(), func(c *Config) { c.logFault = d.fault })
	createRooms(t, n, 0, 3)
	d.full.Store(true)
	if err := n.store.DeleteRange(1, 2); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want ENOSPC", err)
	}
	d.full.Store(false)
	createRooms(t, n, 3, 4)
	wantRooms(t, n, 4)
}

// A hung write is detected even if another write has finished meanwhile.
func TestOneOfTwoWritesHangs(t *testing.T) {
	s, err := openLogStore(t.TempDir()+"/log.db", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	hung, release := make(chan struct{}), make(chan struct{})
	var calls atomic.Int64
	s.fault = func() error {
		if calls.Add(1) == 1 {
			close(hung)
			<-release
		}
		return nil
	}
	stored := make(chan error, 1)
	go func() { stored <- s.StoreLog(&raft.Log{Index: 3, Term: 1}) }() // waited for below
	<-hung
	if err := s.DeleteRange(1, 1); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "the stall to be detected", func() bool { return s.stalledFor() > 10*time.Millisecond })
	close(release)
	if err := <-stored; err != nil || s.stalledFor() != 0 {
		t.Errorf("got %v and a stall of %s, want neither", err, s.stalledFor())
	}
}

func TestDeleteRange(t *testing.T) {
	const count = 3 * deleteBatchSize
	for name, tc := range map[string]struct{ first, last, oldest, newest uint64 }{
		"the head":        {1, 2*deleteBatchSize + 7, 2*deleteBatchSize + 8, count},
		"the tail":        {deleteBatchSize / 2, count, 1, deleteBatchSize/2 - 1},
		"beyond the tail": {5, 10 * count, 1, 4},
		"all":             {0, count, 0, 0},
		"nothing":         {count + 1, count + 5, 1, count},
		"reversed":        {7, 6, 1, count},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := openLogStore(t.TempDir()+"/log.db", nil)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			var logs []*raft.Log
			for i := range uint64(count) {
				logs = append(logs, &raft.Log{Index: i + 1, Term: 1})
			}
			if err := s.StoreLogs(logs); err != nil {
				t.Fatal(err)
			}
			// The log has no gap between any two transactions.
			steps := 0
			s.fault = func() error {
				oldest, _ := s.FirstIndex()
				newest, _ := s.LastIndex()
				if n := s.count(t); oldest != 0 && n != int(newest-oldest+1) {
					t.Errorf("step %d: %d entries from %d to %d", steps, n, oldest, newest)
				}
				steps++
				return nil
			}
			if err := s.DeleteRange(tc.first, tc.last); err != nil {
				t.Fatal(err)
			}
			oldest, _ := s.FirstIndex()
			newest, _ := s.LastIndex()
			if oldest != tc.oldest || newest != tc.newest {
				t.Errorf("got %d to %d, want %d to %d", oldest, newest, tc.oldest, tc.newest)
			}
			if want := count - int(newest-oldest+1); oldest != 0 && steps < want/deleteBatchSize {
				t.Errorf("%d entries were deleted in %d steps", want, steps)
			}
		})
	}
}

func (s *logStore) count(t testing.TB) (n int) {
	t.Helper()
	err := s.db.View(func(tx *bbolt.Tx) error {
		n = tx.Bucket(logBucket).Stats().KeyN
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestEntryOnDisk(t *testing.T) {
	for _, want := range []raft.Log{
		{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: []byte("c")},
		{Index: 1 << 40, Term: 7, Data: []byte{}, AppendedAt: time.Unix(1, 5)},
		{Index: 2, Term: 7, Data: []byte("data"), Extensions: []byte("extension"), AppendedAt: time.Unix(1e9, 0)},
	} {
		b := encodeEntry(&want)
		got, err := decodeEntry(want.Index, b)
		if err != nil || got.Term != want.Term || got.Type != want.Type || string(got.Data) != string(want.Data) ||
			string(got.Extensions) != string(want.Extensions) || !got.AppendedAt.Equal(want.AppendedAt) {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
		for i := range b {
			b[i] ^= 0x10
			if _, err := decodeEntry(want.Index, b); !errors.Is(err, ErrDamaged) {
				t.Errorf("byte %d changed: got %v, want ErrDamaged", i, err)
			}
			b[i] ^= 0x10
		}
	}
}
