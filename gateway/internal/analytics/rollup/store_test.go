package rollup

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/analyticstest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/base/boltfile"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

func allTime() Query { return Query{From: time.Time{}, To: epoch.AddDate(9000, 0, 0)} }

func started(room string, at time.Time) schema.Event {
	return schema.Event{Type: schema.SessionStarted, Time: at, Node: "a", Room: room, Role: schema.Viewer}
}

// watched returns a viewer's usage between two offsets from epoch.
func watched(node string, from, to time.Duration) schema.Event {
	return schema.Event{
		Type: schema.SessionUsage, Time: epoch.Add(to), DurationMS: (to - from).Milliseconds(), Node: node, Room: "demo", Role: schema.Viewer,
	}
}

func load(t *testing.T, s *Store, events ...schema.Event) {
	t.Helper()
	must(t, s.Load(slices.Values(events)))
}

func generate(sessions int, length time.Duration) []schema.Event {
	return slices.Collect(analyticstest.Events(analyticstest.Config{Start: epoch, Duration: length, Sessions: sessions, Rooms: 20}))
}

func checkViewers(t *testing.T, s *Store, want int64) {
	t.Helper()
	if got := summarize(t, allTime(), s).Totals.ViewerSessions; got != want {
		t.Fatalf("got %d viewer sessions, want %d", got, want)
	}
}

func setFault(s *Store, fault func() error) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	s.fault = fault
}

func writeFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "analytics.db")
	must(t, os.WriteFile(path, content, 0o600))
	return path
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return content
}

func TestEventIsInFileAfterOneSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Config{})
		s.Put(started("demo", epoch))
		time.Sleep(time.Second)
		synctest.Wait()
		checkViewers(t, s, 1)
		// A copy of the open file is what a killed process leaves.
		checkViewers(t, open(t, Config{Path: writeFile(t, readFile(t, s.cfg.Path))}), 1)

		setFault(s, func() error { t.Error("an idle store writes"); return nil })
		s.Put(schema.Event{Type: schema.RoomEnded, Time: epoch})
		time.Sleep(day)
	})
}

func TestCloseWritesPendingEvents(t *testing.T) {
	s := open(t, Config{})
	if _, err := Open(s.cfg); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("second Open: got %v, want an error about the lock", err)
	}
	s.Put(started("demo", epoch))
	must(t, s.Close())
	checkViewers(t, open(t, s.cfg), 1)
}

func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var dropped atomic.Int64
		s := open(t, Config{Logger: slog.New(slog.NewTextHandler(&log, nil)), OnDrop: func(n int) { dropped.Add(int64(n)) }})
		setFault(s, func() error { return syscall.ENOSPC })
		s.Put(started("demo", epoch))
		time.Sleep(10 * time.Second)
		s.Put(started("demo", epoch))
		s.mu.Lock()
		s.pending.size = maxBatchSize
		s.mu.Unlock()
		s.Put(started("demo", epoch))
		time.Sleep(10 * time.Second)
		checkViewers(t, s, 0)

		setFault(s, nil)
		time.Sleep(time.Second)
		s.Put(started("demo", epoch))
		time.Sleep(time.Second)
		checkViewers(t, s, 3)
		must(t, s.Close())
		if dropped.Load() != 1 || s.Stats().WriteErrors == 0 {
			t.Errorf("got %d drops and %d errors, want 1 and some", dropped.Load(), s.Stats().WriteErrors)
		}
		if got := log.String(); strings.Count(got, "no space left") != 1 || strings.Count(got, "events=1") != 1 {
			t.Errorf("want the error and the loss logged once each, got:\n%s", got)
		}
	})
}

func TestLowDiskStopsGrowth(t *testing.T) {
	s := open(t, Config{MaxSize: 8 * MinSize})
	loadLargeRows(t, s, 50, time.Minute)
	loadLargeRows(t, s, 50, time.Minute) // frees the pages of the first
	size, free := s.Stats().Size, int64(diskspace.Reserve-1)
	s.writeMu.Lock()
	s.freeSpace = func(string) (int64, bool) { return free, true }
	s.writeMu.Unlock()
	var large []schema.Event
	for i := range 1000 {
		large = append(large, started(strings.Repeat("r", maxLabel), epoch.Add(time.Duration(i)*time.Minute)))
	}
	if err := s.Load(slices.Values(large)); !errors.Is(err, diskspace.ErrLow) || s.Stats().Size != size {
		t.Fatalf("got %v and %d bytes, want %v and %d", err, s.Stats().Size, diskspace.ErrLow, size)
	}
	load(t, s, started("demo", epoch)) // fits in the file
	checkViewers(t, s, 101)
	free = diskspace.Reserve
	load(t, s, large...)
	checkViewers(t, s, 1101)
}

func TestIdleStoreDeletesExpiredRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Config{Keep: day, Now: time.Now})
		load(t, s, started("demo", time.Now()))
		time.Sleep(3 * day)
		must(t, s.view(func(tx *bbolt.Tx) error {
			origins, err := allOrigins(tx)
			if n := origins[0].rows.Stats().KeyN; n != 0 {
				t.Errorf("got %d rows, want none", n)
			}
			return err
		}))
	})
}

func TestCheckpointReportsFullDisk(t *testing.T) {
	s := open(t, Config{})
	s.Put(started("demo", epoch))
	must(t, s.Flush())
	setFault(s, func() error { return syscall.ENOSPC })
	if err := s.Checkpoint(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want the error, because an export would lack the event", err)
	}
}

func TestSlowDiskBlocksNeitherPutNorQuery(t *testing.T) {
	dropped := 0
	s := open(t, Config{OnDrop: func(n int) { dropped += n }})
	writing, release := make(chan struct{}), make(chan struct{})
	setFault(s, func() error { close(writing); <-release; return nil })
	s.Put(started("demo", epoch))
	go func() { _ = s.Flush() }()
	<-writing
	defer close(release)
	room := strings.Repeat("r", maxLabel)
	for i := 0; dropped == 0; i++ {
		s.Put(started(room, epoch.Add(time.Duration(i)*time.Minute)))
		if i > 100_000 {
			t.Fatal("the waiting sums are not bounded")
		}
	}
	checkViewers(t, s, 0)
	s.fault = func() error { return syscall.EIO } // spares Close the work
}

func TestRepeatedCommitCountsOnce(t *testing.T) {
	s, b := open(t, Config{}), new(batch)
	b.add(new(started("demo", epoch)))
	must(t, s.commit(b, false))
	must(t, s.commit(b, false))
	checkViewers(t, s, 1)
}

func TestBadEventsAreHarmless(t *testing.T) {
	s := open(t, Config{})
	long, negative := watched("a", 30*time.Second, 2*day), watched("a", 0, time.Second)
	long.Room, long.Bytes, long.FirstFrameMS = strings.Repeat("é", 50_000), math.MaxInt64, math.MaxInt64
	negative.Bytes, negative.DurationMS = -5, -5
	load(t, s, long, negative, started("demo", time.Time{}), started("demo", epoch.AddDate(20_000, 0, 0)))
	got := summarize(t, allTime(), s)
	if m := got.Totals; m.ViewerSessions != 0 || m.BytesSent != maxAmount || m.PeakViewers != 1 || got.Items[0].Key != strings.Repeat("é", 127) {
		t.Errorf("got %+v", got)
	}
}

func TestRetention(t *testing.T) {
	now := epoch.Add(time.Hour)
	s := open(t, Config{Keep: 5 * day, KeepMinutes: day, Now: func() time.Time { return now }})
	rows := func() (n int) {
		must(t, s.view(func(tx *bbolt.Tx) error {
			origins, err := allOrigins(tx)
			n = origins[0].rows.Stats().KeyN
			return err
		}))
		return n
	}
	load(t, s, started("demo", epoch.Add(30*time.Minute)))
	const dayRows = 2 + labelCount
	for _, step := range []struct {
		age, length time.Duration
		resolution  string
		items, rows int
	}{
		{day, time.Hour, "minute", 1, dayRows + 1},
		{day + time.Hour, day, "day", 1, dayRows},
		{6*day - time.Minute, day, "day", 1, dayRows},
		{6 * day, day, "day", 0, 0},
	} {
		now = epoch.Add(step.age)
		got := summarize(t, Query{From: epoch, To: epoch.Add(time.Hour), By: ByMinute}, s)
		load(t, s) // deletes
		if got.Resolution != step.resolution || got.To.Sub(got.From) != step.length || len(got.Items) != step.items || rows() != step.rows {
			t.Errorf("got %d items in %v by %s and %d rows, want %+v", len(got.Items), got.To.Sub(got.From), got.Resolution, rows(), step)
		}
	}
}

// loadLargeRows adds a session for each of n intervals, whose long labels fill a file quickly.
func loadLargeRows(t *testing.T, s *Store, n int, interval time.Duration) {
	t.Helper()
	must(t, s.Load(func(yield func(schema.Event) bool) {
		for i := range n {
			e := started(strings.Repeat("r", maxLabel), epoch.Add(time.Duration(i)*interval))
			e.Region, e.Country, e.Client, e.Device = e.Room, e.Room, e.Room, e.Room
			if size := s.Stats().Size; size > s.cfg.MaxSize {
				t.Fatalf("got a file of %d bytes, want at most %d", size, s.cfg.MaxSize)
			}
			yield(e)
		}
	}))
}

func TestSizeLimitDeletesMinutesFirst(t *testing.T) {
	const minutes = 900
	for _, first := range []int64{MinSize, DefaultMaxSize} { // the second lowers the limit at a restart
		s := open(t, Config{MaxSize: first})
		loadLargeRows(t, s, minutes, time.Minute)
		must(t, s.Close())
		s = open(t, Config{Path: s.cfg.Path, MaxSize: MinSize})
		if size := s.Stats().Size; size > MinSize {
			t.Errorf("got a file of %d bytes, want at most %d", size, MinSize)
		}
		end := epoch.Add(minutes * time.Minute)
		if got := summarize(t, Query{From: epoch, To: end}, s); got.Resolution != "day" || got.Totals.ViewerSessions != minutes {
			t.Errorf("all: got %d sessions by %s, want %d by day", got.Totals.ViewerSessions, got.Resolution, minutes)
		}
		if got := summarize(t, Query{From: end.Add(-time.Hour), To: end}, s); got.Resolution != "minute" || got.Totals.ViewerSessions != 60 {
			t.Errorf("last hour: got %d sessions by %s, want 60 by minute", got.Totals.ViewerSessions, got.Resolution)
		}
		s.Put(started("demo", end))
		must(t, s.Flush())
		checkViewers(t, s, minutes+1)
	}
}

func TestDamagedFileIsSetAside(t *testing.T) {
	s := open(t, Config{})
	load(t, s, generate(30, time.Hour)...)
	must(t, s.Close())
	good, page := readFile(t, s.cfg.Path), os.Getpagesize()
	for name, content := range map[string][]byte{
		"text":         []byte("not a database"),
		"zeros":        make([]byte, len(good)),
		"truncated":    good[:4*page],
		"only meta OK": append(slices.Clone(good[:2*page]), bytes.Repeat([]byte{0xa5}, len(good))...),
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			s := open(t, Config{Path: writeFile(t, content), Logger: slog.New(slog.NewTextHandler(&log, nil))})
			load(t, s, started("demo", epoch))
			checkViewers(t, s, 1)
			if !bytes.Equal(readFile(t, s.cfg.Path+".damaged"), content) || !strings.Contains(log.String(), ".damaged") {
				t.Errorf("the file was changed, or the log does not name it: %s", &log)
			}
		})
	}
}

func TestDamageFoundByQuery(t *testing.T) {
	s := open(t, Config{})
	load(t, s, append(generate(30, time.Hour), started("needle", epoch), started("later", epoch.Add(time.Hour)))...)
	must(t, s.Close())
	q := Query{From: epoch, To: epoch.Add(30 * time.Minute)}
	content := readFile(t, s.cfg.Path)
	row := bytes.LastIndex(content, rowKey{minuteDetails, minuteOf(epoch), "needle"}.encode())

	t.Run("row", func(t *testing.T) {
		content := slices.Clone(content)
		content[row+20] ^= 1
		var log bytes.Buffer
		got := summarize(t, q, open(t, Config{Path: writeFile(t, content), Logger: slog.New(slog.NewTextHandler(&log, nil))}))
		if len(got.Items) == 0 || slices.ContainsFunc(got.Items, func(i Item) bool { return i.Key == "needle" }) || !strings.Contains(log.String(), "rows=1") {
			t.Errorf("want all rooms but one, and a warning; got %+v and %s", got.Items, &log)
		}
	})
	t.Run("page", func(t *testing.T) {
		content := slices.Clone(content)
		clear(content[row-row%os.Getpagesize():][:16])
		s := open(t, Config{Path: writeFile(t, content)})
		if _, err := s.Query(t.Context(), q); err != nil && !errors.Is(err, boltfile.ErrDamaged) {
			t.Fatal(err)
		}
		readFile(t, s.cfg.Path+".damaged")
		load(t, s, started("demo", epoch))
		checkViewers(t, s, 1)
	})
}

func TestNewerFormatIsLeftAlone(t *testing.T) {
	s := open(t, Config{})
	must(t, s.file.db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte(metaBucket)).Put([]byte(formatKey), fmt.Append(nil, format+1))
	}))
	must(t, s.Close())
	before := readFile(t, s.cfg.Path)
	if _, err := Open(s.cfg); !errors.Is(err, ErrNewerFormat) || !bytes.Equal(readFile(t, s.cfg.Path), before) {
		t.Errorf("got %v, want ErrNewerFormat and an unchanged file", err)
	}
}
