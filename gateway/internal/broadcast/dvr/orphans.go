package dvr

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
)

const (
	// orphanTable has an entry for each node of a cluster that holds orphans, and one for storeName.
	// Its value is the names of up to maxSharedOrphans rooms, separated by spaces.
	orphanTable      = "dvr-orphans"
	maxSharedOrphans = 1000
)

// location is where chunks are.
type location string

const (
	onDisk  location = "disk"
	inStore location = "store"
)

// orphanWatch reports the orphans that this node's sweeps find. It is safe for concurrent use.
type orphanWatch struct {
	node     *node.Node
	hasStore bool
	log      *slog.Logger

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

// share tells the other nodes of a cluster which rooms have orphans in a location.
func (w *orphanWatch) share(ctx context.Context, at location) {
	registry, holder := w.node.Registry, w.node.ID
	if at == inStore {
		holder = storeName
	}
	w.mu.Lock()
	rooms := slices.Sorted(maps.Keys(w.bytes[at]))
	w.mu.Unlock()
	names := strings.Join(rooms[:min(len(rooms), maxSharedOrphans)], " ")
	var err error
	switch stored, _ := registry.Entry(orphanTable, holder); {
	case !w.node.Clustered(), string(stored.Value) == names:
	case names == "":
		err = registry.DeleteEntry(ctx, cluster.Request{}, orphanTable, holder)
	default:
		_, err = registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: orphanTable, Key: holder, Value: []byte(names)})
	}
	if err != nil {
		w.log.Debug("the cluster was not told about orphaned DVR video; the next sweep tries again", "err", err)
	}
}

func (w *orphanWatch) hasOrphans(room string) bool {
	w.mu.Lock()
	isFoundHere := w.bytes[onDisk][room]+w.bytes[inStore][room] > 0
	w.mu.Unlock()
	if isFoundHere || !w.node.Clustered() {
		return isFoundHere
	}
	return slices.ContainsFunc(w.node.Registry.Entries(orphanTable, "", "", 0), func(e cluster.Entry) bool {
		_, isMember := w.node.Registry.Member(e.Key)
		return (isMember || e.Key == storeName && w.hasStore) && slices.Contains(strings.Fields(string(e.Value)), room)
	})
}

func (w *orphanWatch) warnings(room string) []string {
	if !w.hasOrphans(room) {
		return nil
	}
	return []string{"Orphaned DVR video of this name is stored but hidden, as after a restore. An administrator of all rooms can bring it back: sluice rooms dvr adopt " + room}
}
