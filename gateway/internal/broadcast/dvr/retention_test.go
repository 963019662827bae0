package dvr

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

func heapInUse() int64 {
	runtime.GC()
	runtime.GC() // pools keep their contents for one cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestLargestRoomGivesWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 6 << 20
		n, start := startNode(t, func(c *Config) { c.Size = limit }), time.Now()
		quiet, busy := n.createRoom("quiet", day), n.createRoom("busy", day)
		sink := n.sink(quiet)
		feed(sink, small, start, 0, 10)
		sink.Close()
		sink, start = n.sink(busy), time.Now()
		defer sink.Close()
		large := shape{fps: 1, frameSize: 20 << 10, codec: small.codec}
		for number := range 80 {
			feed(sink, large, start, number, number+1)
			synctest.Wait() // for a sweep that is due now
			if _, size := diskUsage(t, n.cfg.Dir); size > limit+limit/16 {
				t.Fatalf("got %d bytes, want at most %d and a piece", size, limit)
			}
		}
		n.wantPieces(quiet, n.playlist(quiet, "source", Range{}), small, 0, 10)
		if got := n.spans(busy); len(got) != 1 || got[0].Bytes < limit/2 || !got[0].To.Equal(start.Add(80*pieceLength)) {
			t.Errorf("got %+v, want the latest minutes without a loss", got)
		}
	})
}

// TestUnknownRoomExpiresByItsOwnKeep is a node whose registry was lost.
func TestUnknownRoomExpiresByItsOwnKeep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t), time.Now()
		room := n.createRoom("demo", 10*time.Minute)
		sink := n.sink(room)
		feed(sink, small, start, 0, 3)
		sink.Close()
		n.stop()
		other := startNode(t, func(c *Config) { c.Dir = n.cfg.Dir })
		for _, c := range []struct {
			after time.Duration
			files int
		}{{14 * time.Minute, 2}, {2 * time.Minute, 0}} {
			time.Sleep(c.after)
			synctest.Wait() // for a sweep that is due now
			if got, _ := diskUsage(t, other.cfg.Dir); got != c.files {
				t.Errorf("after %v: got %d files, want %d", time.Since(start), got, c.files)
			}
		}
		if left, _ := filepath.Glob(filepath.Join(n.cfg.Dir, "demo*")); len(left) > 0 {
			t.Errorf("the directories %v are left", left)
		}
	})
}

// TestOpenChunksGiveWay has rooms that hold more than the smallest, but have no closed chunk.
func TestOpenChunksGiveWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 2 << 20
		n, start := startNode(t, func(c *Config) { c.Size = limit }), time.Now()
		quiet := n.createRoom("quiet", day)
		sink := n.sink(quiet)
		feed(sink, small, start, 0, 10)
		sink.Close()
		large, start := shape{fps: 1, frameSize: 20 << 10, codec: small.codec}, time.Now()
		var rooms sync.WaitGroup
		for i := range 4 {
			sink := n.sink(n.createRoom(fmt.Sprint("busy", i), day))
			defer sink.Close()
			rooms.Go(func() { feed(sink, large, start, 0, 4) })
		}
		rooms.Wait()
		time.Sleep(retentionInterval) // a sweep does not count the pieces that are being written
		n.wantPieces(quiet, n.playlist(quiet, "source", Range{}), small, 0, 10)
		synctest.Wait() // for a sweep that is due now
		if _, size := diskUsage(t, n.cfg.Dir); size > limit {
			t.Errorf("got %d bytes, want at most %d", size, limit)
		}
	})
}

func TestNothingIsDeletedInVain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := startNode(t, func(c *Config) { c.MinFree = 1 << 60 }), time.Now()
		room := n.createRoom("demo", day)
		seed(t, n.writers.disk, seriesOf(room), small, start, time.Minute)
		time.Sleep(2 * time.Minute)
		n.wantPieces(room, n.playlist(room, "source", Range{}), small, 0, 10)
	})
}

// oldVideo writes 40 minutes of a room to a directory, and returns their size.
func oldVideo(t *testing.T, dir string, room cluster.Room) int64 {
	t.Helper()
	seed(t, newDisk(dir, discard), seriesOf(room), shape{fps: 1, frameSize: 1 << 10, codec: small.codec}, time.Now().Add(-time.Hour), 40*time.Minute)
	_, size := diskUsage(t, dir)
	return size
}

func (n *testNode) wantDiskUsage(when string, least, most int64) {
	n.t.Helper()
	time.Sleep(2 * retentionInterval)
	synctest.Wait()
	if _, size := diskUsage(n.t, n.cfg.Dir); size < least || size > most {
		n.t.Errorf("%s: got %d bytes, want %d to %d", when, size, least, most)
	}
}

func TestStartKeepsVideoAboveALowerLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t)
		room := n.createRoom("demo", day)
		n.stop()
		size := oldVideo(t, n.cfg.Dir, room)
		n.cfg.Size = size / 2
		n.start()
		n.wantDiskUsage("after the start", size, size)
		if got := n.Warnings(room); len(got) != 1 || !strings.Contains(got[0], "--dvr-size") {
			t.Errorf("got the warnings %q, want one that names the setting", got)
		}
		sink := n.sink(room)
		feed(sink, shape{fps: 1, frameSize: 10 << 10, codec: small.codec}, time.Now(), 0, 8)
		sink.Close()
		n.wantDiskUsage("after more video", size, size+size/8) // one of its eight chunks
		if spans := n.spans(room); time.Since(spans[len(spans)-1].To) > time.Minute {
			t.Errorf("got %+v, want the new video", spans)
		}

		n.stop()
		seed(t, newDisk(n.cfg.Dir, discard), seriesOf(room), shape{fps: 1, frameSize: 1 << 10, codec: small.codec}, time.Now().Add(-3*time.Hour), time.Hour)
		_, size = diskUsage(t, n.cfg.Dir)
		n.cfg.Size = size - size/50
		n.start()
		n.wantDiskUsage("with a limit that is a little lower", size/2, n.cfg.Size)
	})
}

// copySlowly copies one file after another, into folders that the node knows by then.
func copySlowly(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return cmp.Or(err, os.MkdirAll(filepath.Join(to, name), 0o700))
		}
		time.Sleep(2*retentionInterval + time.Second)
		awaitNextTick(to)
		return os.Link(filepath.Join(from, name), filepath.Join(to, name))
	})
}

// awaitNextTick waits until the file system's clock has advanced, which virtual time does not make it do.
func awaitNextTick(dir string) {
	var first time.Time
	for path := filepath.Join(dir, "tick"); ; {
		err := os.WriteFile(path, nil, 0o600)
		info, statErr := os.Stat(path)
		if errors.Join(err, statErr, os.Remove(path)) != nil || !first.IsZero() && info.ModTime().After(first) {
			return
		}
		first = cmp.Or(first, info.ModTime())
	}
}

// TestLateVideoIsNoticed adds video that exceeds the limit, and then erases it.
func TestLateVideoIsNoticed(t *testing.T) {
	t.Parallel()
	for name, bring := range map[string]func(from, to string) error{
		"mounted":       func(from, to string) error { return errors.Join(os.Rename(to, to+".hidden"), os.Rename(from, to)) },
		"copied":        func(from, to string) error { return os.CopyFS(to, os.DirFS(from)) },
		"copied slowly": copySlowly,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, volume := startNode(t, func(c *Config) { c.Size = 1 << 20 }), t.TempDir()
				room := n.createRoom("demo", day)
				size := oldVideo(t, volume, room)
				n.wantDiskUsage("before", 0, 0)
				if err := bring(volume, n.cfg.Dir); err != nil {
					t.Fatal(err)
				}
				n.wantDiskUsage("at first", size, size)
				if got := n.writers.space.used.Load(); got != size {
					t.Errorf("got %d bytes in use, want %d", got, size)
				}
				room.DVR.Erased = time.Now()
				if _, err := n.node.Registry.UpdateRoom(t.Context(), cluster.Request{}, room, room.Revision); err != nil {
					t.Fatal(err)
				}
				n.wantDiskUsage("after an erasure", 0, 0)
				if got := n.Warnings(room); len(got) > 0 {
					t.Errorf("got the warnings %q, want none", got)
				}
			})
		})
	}
}
