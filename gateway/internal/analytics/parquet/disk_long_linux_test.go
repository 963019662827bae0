//go:build long

package parquet

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// smallDisk returns a directory on a file system that is smaller than the registry's reserve.
func smallDisk(t *testing.T) string {
	t.Helper()
	return testenv.SmallDisk(t, "32m")
}

// A backlog that may not grow is written before it overflows.
func TestLowDiskWritesEarly(t *testing.T) {
	cfg := newConfig(t)
	cfg.Outbox, cfg.Interval = smallDisk(t), time.Hour
	x := open(t, cfg)
	defer func() { must(t, x.Close()) }()
	const events = 3000 // 400 KiB
	for n := range events {
		x.Put(event(n, time.Millisecond))
	}
	must(t, x.queue.Sync(t.Context()))
	testwait.Eventually(t, "the backlog is written", func() bool { return x.queue.Stats().Records < events })
	must(t, x.Flush(t.Context()))
	expectEvents(t, cfg.Store, 0, events)
}

func TestDirectoryLeavesTheReserve(t *testing.T) {
	dir := smallDisk(t)
	err := directory(dir).put(t.Context(), "date=2026-03-01/a.parquet", "disk_long_linux_test.go")
	if !errors.Is(err, diskspace.ErrLow) || !strings.Contains(err.Error(), "64 MiB") || len(storedIDs(t, dir)) > 0 {
		t.Errorf("got %v, want %v and no file", err, diskspace.ErrLow)
	}
}
