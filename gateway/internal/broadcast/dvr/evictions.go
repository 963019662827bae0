package dvr

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/workset"
)

const (
	// evictionTable has the time of each room's latest reported eviction, as text.
	evictionTable = "dvr-evictions"
	// evictionReportInterval is how often a node reports the evictions of one room.
	evictionReportInterval = time.Hour
)

// evictions reports the rooms that lose video for lack of space: in the log, and in the registry
// for the warnings that every node shows.
type evictions struct {
	registry *cluster.Node
	log      *slog.Logger
	unstored *workset.Set // rooms

	reported map[string]time.Time // by room; belongs to the caller of note
}

// note does not block.
func (e *evictions) note(p policy, c chunk, limit int64) {
	maps.DeleteFunc(e.reported, func(_ string, at time.Time) bool { return time.Since(at) >= evictionReportInterval })
	if _, ok := e.reported[p.room]; ok {
		return
	}
	e.reported[p.room] = time.Now()
	e.log.Warn("deleting a room's oldest DVR video before it expires, for lack of disk space",
		"room", p.room, "age", time.Since(c.from.time()).Round(time.Second).String(), "limit", limit)
	e.unstored.Add(p.room)
}

func (e *evictions) run(ctx context.Context) {
	e.unstored.Run(ctx, func(room string) {
		if r, _ := e.registry.Room(room); r.DVR == nil {
			return
		}
		entry := cluster.Entry{Table: evictionTable, Key: room, Room: room, Value: []byte(time.Now().UTC().Format(time.RFC3339Nano))}
		if _, err := e.registry.PutEntry(ctx, cluster.Request{}, entry); err != nil {
			e.log.Debug("a room did not get the warning about an eviction", "room", room, "err", err)
		}
	})
}

// warnings returns a warning for as long as a room may lack video that it should still have.
func (e *evictions) warnings(r cluster.Room) []string {
	if r.DVR == nil {
		return nil
	}
	entry, _ := e.registry.Entry(evictionTable, r.Name)
	at, err := time.Parse(time.RFC3339Nano, string(entry.Value))
	if err != nil || at.Before(r.DVR.Started) || time.Since(at) > seconds(r.DVR.Keep)+evictionReportInterval {
		return nil
	}
	return []string{fmt.Sprintf("DVR keeps less than dvr.keep: the oldest video was evicted for lack of disk space at %s. Add space, raise --dvr-size, or lower dvr.keep.", at.Format(time.RFC3339))}
}
