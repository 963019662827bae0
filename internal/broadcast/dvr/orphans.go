package dvr

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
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
	log  *slog.Logger
	file string // see Config.OrphanFile

	updating sync.Mutex // is held during update, and before mu
	listed   *string    // the content of file; nil if it is unknown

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
	slices.Sort(rooms)
	w.writeFile(strings.Join(slices.Compact(rooms), "\n"))
}

func (w *orphanWatch) writeFile(list string) {
	if w.file == "" || w.listed != nil && *w.listed == list {
		return
	}
	var err error
	if list == "" {
		err = os.Remove(w.file)
	} else {
		err = os.WriteFile(w.file, []byte(list+"\n"), 0o600)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) { // otherwise the next sweep tries again
		w.listed = &list
	}
}

func (w *orphanWatch) warnings(room string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bytes[onDisk][room]+w.bytes[inStore][room] == 0 {
		return nil
	}
	return []string{"Orphaned DVR video of this name is stored but hidden, as after a restore. An administrator of all rooms can bring it back: sluice rooms dvr adopt " + room}
}
