package dvr

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
)

// location is where chunks are.
type location string

const (
	onDisk  location = "disk"
	inStore location = "store"
)

// orphanWatch reports the orphans that this node's sweeps find. It is safe for concurrent use.
type orphanWatch struct {
	log *slog.Logger

	updating sync.Mutex // guards file, and is taken before mu
	file     roomList   // see Config.OrphanFile

	mu    sync.Mutex                    // guards bytes
	bytes map[location]map[string]int64 // by room
}

// update replaces the orphans of a location, and logs the rooms that had none there.
func (w *orphanWatch) update(at location, usages []seriesUsage) {
	found := map[string]int64{}
	for _, u := range usages {
		if u.Orphans.Bytes > 0 {
			found[u.Room] += u.Orphans.Bytes
		}
	}
	w.updating.Lock()
	defer w.updating.Unlock()
	w.mu.Lock()
	before := w.bytes[at]
	w.bytes[at] = found
	rooms := slices.AppendSeq(slices.Collect(maps.Keys(w.bytes[onDisk])), maps.Keys(w.bytes[inStore]))
	w.mu.Unlock()
	for room, bytes := range found {
		if before[room] == 0 {
			w.log.Warn("found orphaned DVR video, which the registry does not explain; it is kept but hidden until `sluice rooms dvr adopt ROOM`",
				"room", room, "location", at, "bytes", bytes)
		}
	}
	w.file.write(rooms)
}

func (w *orphanWatch) warnings(room string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bytes[onDisk][room]+w.bytes[inStore][room] == 0 {
		return nil
	}
	return []string{"Orphaned DVR video of this name is stored but hidden, as after a restore. An administrator of all rooms can bring it back: sluice rooms dvr adopt " + room}
}
