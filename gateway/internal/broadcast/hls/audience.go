package hls

import (
	"fmt"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls/packager"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// A generation is either private or public for all of its life. So a room that opens lists
// nothing from before, and the URLs of a room that closes lead to nothing from after. In a room
// with dvr it is also either locked or unlocked, like the stored spans.
//
// A request says whether its node found the room public, and at which revision. The caches
// keep such requests apart, and the owner compares them with its own settings.

// errOutdated is the error for a request of a node that takes a room for public, and has
// missed a change to it.
var errOutdated = problem.Newf("registry-unavailable", "The room's settings have changed, and this node does not have them yet.")

// audience says who may play a stream.
type audience struct {
	public     bool // on at least one node; their --public-rooms may differ
	publicHere bool
	storage
}

// storage says how a room is stored. It is zero in a room without dvr.
type storage struct {
	dvr    int64 // cluster.DVR.Started, in Unix nanoseconds
	locked bool
}

func storageOf(room cluster.Room) storage {
	if room.DVR == nil {
		return storage{}
	}
	return storage{room.DVR.Started.UnixNano(), room.Locked}
}

// encode returns s for another node. The result is a wire format.
func (s storage) encode() string {
	if s.dvr == 0 {
		return ""
	}
	return fmt.Sprint(s.dvr, " ", s.locked)
}

// audienceFor returns the audience of a new stream that would serve a request.
func (o *origin) audienceFor(r Request) (audience, error) {
	room, _ := o.cfg.Node.Registry.Room(r.room)
	here := o.cfg.IsPublic(room)
	if r.public && !here && r.revision < room.Revision {
		return audience{}, errOutdated
	}
	return audience{public: here || r.public, publicHere: here, storage: storageOf(room)}, nil
}

// covers reports whether a stream with this audience may go on, and serve another one.
func (a audience) covers(other audience) bool {
	return a.publicHere == other.publicHere && (a.public || !other.public) && a.storage == other.storage
}

// obeyErasure marks a stream as outdated if it serves video that has been erased from DVR. st.mu is held.
func (st *stream) obeyErasure() {
	erased := st.erased.Load()
	for _, p := range []*packager.Packager{st.packager, st.ended} {
		if erased != nil && p != nil && p.HasMediaBefore(*erased) {
			st.outdated.Store(true)
		}
	}
}

// checkedRevision returns the latest revision of a room that its stream obeys, or a new one would.
func (o *origin) checkedRevision(name string) uint64 {
	if st := o.lookup(name); st != nil {
		return st.revision.Load()
	}
	room, _ := o.cfg.Node.Registry.Room(name)
	return room.Revision
}

// noteAudience marks a stream whose room may have been private since it began, even if that
// is over by the time of the next request. It also notes an erasure.
func (o *origin) noteAudience(before, after cluster.Room) {
	st := o.lookup(before.Name)
	if st == nil {
		return
	}
	defer st.revision.Store(after.Revision) // last, because it says that the change has had its effect
	suits := func(r cluster.Room) bool {
		return (!st.audience.public || o.cfg.IsPublic(r)) && storageOf(r) == st.audience.storage
	}
	mayHaveEarlierKeyframe := st.audience.public && !o.cfg.IsPublic(before) || st.audience.dvr != 0 && before.Locked && !st.audience.locked
	if suits(before) && !suits(after) || mayHaveEarlierKeyframe {
		st.outdated.Store(true)
	}
	if before.DVR != nil && after.DVR != nil && after.DVR.Erased.After(before.DVR.Erased) {
		st.erased.Store(new(after.DVR.Erased))
	}
}
