package room

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// allRooms stands for every room in a work set. It is not a valid room name.
const allRooms = "*"

// settingsOnly precedes the name of a room in a work set if only its log needs the settings.
const settingsOnly = "/"

// logEndTime exceeds the time for which the log of an ended call waits for its sessions to leave.
const logEndTime = 3 * time.Second

// reconciler copies registered rooms to the SFU. It compares current states, so the
// number and order of notifications do not matter. The exception is the end of a room
// whose registration it has not seen, which no comparison shows.
type reconciler struct {
	node     *node.Node
	sfu      *sfu.Rooms
	hub      *events.Hub
	warnings func(cluster.Room) []string
	log      *slog.Logger
	changed  *workset.Set
	ended    sync.Map // names of the rooms whose call was ended within logEndTime
	// pendingEnds holds, by name, the time.Time at which this node learned that a room was
	// deleted or its call ended, until sync has run.
	pendingEnds sync.Map

	mu     sync.Mutex // guards synced; held while one room is reconciled
	synced map[string]syncedRoom
}

// syncedRoom is the version of a room that the SFU has.
type syncedRoom struct {
	created  time.Time // distinguishes rooms of the same name
	revision uint64
	ended    time.Time // of the last call that a moderator ended
	warnings []string  // already logged
	wait     bool      // the setting, or an on-demand source
	adopted  bool      // the SFU had it as an implicit room before
	listed   bool
}

func newReconciler(cfg Config) *reconciler {
	r := &reconciler{
		node: cfg.Node, sfu: cfg.SFU, hub: cfg.Hub, warnings: cfg.Warnings, log: cfg.Log,
		changed: workset.New(), synced: make(map[string]syncedRoom),
	}
	r.hub.Observe(func(name string) {
		if _, ended := r.ended.Load(name); ended { // its log may have closed
			r.changed.Add(settingsOnly + name)
		}
	})
	return r
}

func (r *reconciler) apply(c cluster.Change) {
	switch item, _ := c.Item(); {
	case item.Kind == cluster.SourceItem:
		r.changed.Add(item.Room)
	case c.Room != nil:
		r.changed.Add(c.Room.Name)
	case c.Before != nil:
		r.pendingEnds.Store(c.Before.Name, time.Now())
		r.changed.Add(c.Before.Name)
	case access.IsCallEnd(c):
		r.pendingEnds.Store(c.Entry.Room, time.Now())
		r.changed.Add(c.Entry.Room)
	case c.Kind == cluster.Reloaded:
		r.changed.Add(allRooms)
	}
}

func (r *reconciler) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.changed.Wake():
		}
		r.syncChanged()
	}
}

func (r *reconciler) syncChanged() {
	for name := range r.changed.Take() {
		switch room, only := strings.CutPrefix(name, settingsOnly); {
		case name == allRooms:
			r.syncAll()
		case only:
			r.mu.Lock()
			if !r.hub.Ending(room) { // the event would start the next log, and drop the last events of this one
				r.publishSettings(room)
			}
			r.mu.Unlock()
		default:
			r.syncOrLog(name)
		}
	}
}

// syncRegistered reconciles every room in the registry.
func (r *reconciler) syncRegistered() {
	const batch = 1000
	for after := ""; ; {
		rooms := r.node.Registry.Rooms(after, batch)
		for _, room := range rooms {
			r.syncOrLog(room.Name)
			after = room.Name
		}
		if len(rooms) < batch {
			return
		}
	}
}

// syncAll is like syncRegistered, and also removes deleted rooms from the SFU.
func (r *reconciler) syncAll() {
	r.syncRegistered()
	r.mu.Lock()
	names := slices.Collect(maps.Keys(r.synced))
	r.mu.Unlock()
	for _, name := range names {
		r.syncOrLog(name)
	}
}

func (r *reconciler) syncOrLog(name string) {
	if err := r.sync(name); err != nil && !errors.Is(err, sfu.ErrClosed) {
		r.log.Error("room settings could not be applied", "room", name, "err", err)
	}
}

// sync creates, updates or deletes one room in the SFU to match the registry.
func (r *reconciler) sync(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, err := r.syncLocked(name)
	return err
}

// find is like Service.Find after sync.
func (r *reconciler) find(name string) (cluster.Room, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if room, err := r.syncLocked(name); err != nil || room.Revision != 0 {
		return room, err
	}
	info, err := r.sfu.Info(name)
	if err != nil {
		return cluster.Room{}, err
	}
	return implicit(info), nil
}

// listedNames returns the rooms with the setting Listed, without decoding the whole registry.
func (r *reconciler) listedNames() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := map[string]bool{}
	for name, room := range r.synced {
		if room.listed {
			names[name] = true
		}
	}
	return names
}

// hasPendingEnd reports whether a room was deleted or its call ended, and sync has not run since.
func (r *reconciler) hasPendingEnd(name string) bool {
	_, pending := r.pendingEnds.Load(name)
	return pending
}

// endImplicit ends a room that was implicit on this node until it was registered and then
// deleted or ended. It reports whether there was such a room. r.mu is held.
func (r *reconciler) endImplicit(name string) (ended bool, err error) {
	pending, _ := r.pendingEnds.LoadAndDelete(name)
	at, ok := pending.(time.Time)
	have, synced := r.synced[name]
	if !ok || synced && !have.adopted {
		return false, nil
	}
	switch info, err := r.sfu.Info(name); {
	case err == nil && !info.Created.After(at): // a later one is a new room
		delete(r.synced, name)
		if err := r.sfu.Delete(name); !errors.Is(err, sfu.ErrRoomNotFound) {
			return true, err
		}
	case err != nil && r.hub.Occupied(name): // a call without media
		r.hub.End(name)
		return true, nil
	}
	return false, nil
}

// syncLocked is sync with r.mu held. It returns the registered room, or the zero value.
func (r *reconciler) syncLocked(name string) (cluster.Room, error) {
	implicitEnded, err := r.endImplicit(name)
	if err != nil {
		return cluster.Room{}, err
	}
	want, registered := r.node.Registry.Room(name)
	have, synced := r.synced[name]
	ended := access.CallEnded(r.node.Registry, name)
	callEnded := synced && have.created.Equal(want.Created) && !have.ended.Equal(ended)
	if callEnded || synced && (!registered || !have.created.Equal(want.Created)) {
		delete(r.synced, name)
		synced = false
		if err := r.sfu.Delete(name); err != nil && !errors.Is(err, sfu.ErrRoomNotFound) {
			return want, err
		}
	}
	wait := want.Wait || registered && HasOnDemandSource(r.node.Registry, name)
	if !registered || synced && have.revision == want.Revision && have.wait == wait {
		return want, nil
	}
	if !synced {
		_, err := r.sfu.Info(name)
		have.adopted = err == nil
	}
	var mix string
	if want.Mix != nil {
		mix = want.Mix.Name
	}
	err = r.sfu.Put(name, sfu.Settings{
		Wait: wait, Replace: want.Replace, MaxPublications: want.MaxPublications, MaxViewers: want.MaxViewers,
		Program: want.Program, ProgramAudio: want.ProgramAudio, Backup: want.Backup, Mix: mix, Transcode: want.Transcode,
	})
	if err != nil {
		return want, err
	}
	warnings := r.warnings(want)
	for _, warning := range warnings {
		if !slices.Contains(have.warnings, warning) {
			r.log.Warn("room settings need attention", "room", name, "warning", warning)
		}
	}
	r.synced[name] = syncedRoom{want.Created, want.Revision, ended, warnings, wait, have.adopted, want.Listed}
	if callEnded || implicitEnded { // the next log gets the settings as soon as this one has closed
		r.ended.Store(name, ended)
		r.changed.Add(settingsOnly + name)
		time.AfterFunc(logEndTime, func() {
			r.ended.CompareAndDelete(name, ended)
			r.changed.Add(settingsOnly + name)
		})
	} else {
		r.publishSettings(name)
	}
	return want, nil
}

// publishSettings tells the room's participants its current settings. r.mu is held.
func (r *reconciler) publishSettings(name string) {
	if room, registered := r.node.Registry.Room(name); registered && r.node.Owns(name) {
		r.hub.SetSettings(name, SharedSettings(room))
	}
}

// SharedSettings returns those settings of a room that its participants can see.
func SharedSettings(r cluster.Room) events.Settings {
	return events.Settings{Locked: r.Locked, WaitingRoom: r.WaitingRoom}
}

// deleteImplicit ends an implicit room. It returns false if the room has been
// registered: sync would not notice that the SFU has lost its settings.
func (r *reconciler) deleteImplicit(name string) (deleted bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, registered := r.node.Registry.Room(name); registered {
		return false, nil
	}
	return true, r.sfu.Delete(name)
}
