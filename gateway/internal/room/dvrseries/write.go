package dvrseries

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// Intent is what a change of a room means for its video, beyond what the settings show.
type Intent struct {
	EraseBefore time.Time // all of the room's series are erased up to it
	Adopt       []Earlier
	// AdoptBeyondKeep counts what the room's keep has hidden so far as adopted.
	AdoptBeyondKeep bool
	// EraseBeyondKeep erases what the room's keep hides, whatever it was written with.
	EraseBeyondKeep bool
	// Continues keeps the room's series as an earlier one, although the room begins another.
	Continues bool
}

// Registry is the part of cluster.Node that a Write uses.
type Registry interface {
	Entry(table, key string) (cluster.Entry, bool)
	ChangeRoom(ctx context.Context, req cluster.Request, before cluster.Room, after *cluster.Room, entries []cluster.Entry) (cluster.Room, error)
}

// Write is a change of a room together with the records that it causes.
type Write struct {
	registry Registry
	before   cluster.Room
	intent   Intent
	now      time.Time
	records  map[ID]Record // those that change
}

// Plan prepares the change of a room. before has revision 0 for a new room, and after is nil if the
// room is deleted or has no dvr. An adoption may lower after.Erased. The error is a problem.
func Plan(registry Registry, before cluster.Room, after *cluster.DVR, intent Intent) (*Write, error) {
	w := &Write{registry: registry, before: before, intent: intent, now: time.Now().UTC(), records: map[ID]Record{}}
	if before.DVR != nil {
		for _, id := range w.seriesOfRoom() {
			w.addTombstones(id, after)
		}
	}
	if after == nil {
		return w, nil
	}
	id := ID{before.Name, after.Started.UnixNano()}
	if intent.Continues {
		w.continueAs(id)
	}
	r := w.get(id)
	for _, orphan := range intent.Adopt {
		if orphan.Started != id.Started && !slices.ContainsFunc(r.Earlier, func(e Earlier) bool { return e.Started == orphan.Started }) {
			r.Earlier = append(r.Earlier, orphan)
			w.records[id] = r
			w.reopen(ID{id.Room, orphan.Started})
		}
	}
	if len(r.Earlier) > maxEarlier {
		return nil, problem.InvalidField("A room can serve the DVR video of at most %d earlier rooms of its name. Wait until some of it has expired.", maxEarlier)
	}
	return w, nil
}

func (w *Write) get(id ID) Record {
	if r, ok := w.records[id]; ok {
		return r
	}
	return Get(w.registry, id)
}

// seriesOfRoom returns the series that the room has before the change.
func (w *Write) seriesOfRoom() []ID {
	ids := []ID{Current(w.before)}
	for _, e := range w.get(ids[0]).Earlier {
		ids = append(ids, ID{w.before.Name, e.Started})
	}
	return ids
}

func (w *Write) addTombstones(id ID, after *cluster.DVR) {
	r, keep := w.get(id), w.before.DVR.Keep
	if after == nil {
		w.records[id] = Record{Deleted: w.now.Add(MaxClockSkew), Erased: r.Erased}
		return
	}
	if w.intent.AdoptBeyondKeep {
		r.Adopted = later(r.Adopted, w.now.Add(-time.Duration(keep)*time.Second))
	}
	if w.intent.EraseBeyondKeep {
		keep = MaxKeep
	}
	if id.isCurrent(w.before) && r.DoubtsErasure(after) {
		switch {
		case w.intent.AdoptBeyondKeep:
			r.Adopted, after.Erased = later(r.Adopted, after.Erased), r.Erased
			w.records[id] = r
		case w.intent.EraseBeyondKeep:
			r.Erased = after.Erased
			w.records[id] = r
		}
	}
	if after.Keep != keep {
		r.addKeepChange(KeepChange{At: w.now, From: keep, To: after.Keep})
		w.records[id] = r
	}
	if w.intent.EraseBefore.After(r.Erased) {
		r.Erased = w.intent.EraseBefore.UTC()
		w.records[id] = r
	}
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// reopen lets a room serve what a series has stored after it was deleted.
func (w *Write) reopen(id ID) {
	if r := w.get(id); r.IsDeleted() {
		w.records[id] = Record{Erased: later(r.Erased, r.Deleted)}
	}
}

// continueAs makes the room's series an earlier one of its next.
func (w *Write) continueAs(next ID) {
	id, erased := Current(w.before), w.before.DVR.Erased
	old := w.get(id)
	w.records[next] = Record{Earlier: append(old.Earlier, Earlier{Started: id.Started, Until: erased})}
	w.records[id] = Record{Erased: erased, Keeps: old.Keeps, Adopted: old.Adopted}
}

// HasRecords reports whether the write changes more than the room's settings.
func (w *Write) HasRecords() bool { return len(w.records) > 0 }

func (w *Write) entries() (list []cluster.Entry) {
	for id, r := range w.records {
		list = append(list, r.entry(id, w.now))
	}
	return list
}

// Commit writes the room, or deletes it if after is nil, atomically with the records. It returns
// cluster.ErrConflict if the room has changed since Plan.
func (w *Write) Commit(ctx context.Context, request cluster.Request, after *cluster.Room) (stored cluster.Room, err error) {
	return w.registry.ChangeRoom(ctx, request, w.before, after, w.entries())
}

// EraseOrphan leaves a tombstone for a series that no room has, up to the end of its video.
func EraseOrphan(ctx context.Context, registry *cluster.Node, id ID, until time.Time) error {
	_, err := registry.PutEntry(ctx, cluster.Request{}, Record{Deleted: until}.entry(id, time.Now()))
	return err
}
