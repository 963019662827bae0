package hls

import (
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/node/problem"
)

// A generation is either private or public for all of its life. So a room that opens lists
// nothing from before, and the URLs of a room that closes lead to nothing from after.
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
}

// audienceFor returns the audience of a new stream that would serve a request.
func (o *origin) audienceFor(r Request) (audience, error) {
	room, _ := o.cfg.Node.Registry.Room(r.room)
	here := o.cfg.IsPublic(room)
	if r.public && !here && r.revision < room.Revision {
		return audience{}, errOutdated
	}
	return audience{public: here || r.public, publicHere: here}, nil
}

// covers reports whether a stream with this audience may go on, and serve another one.
func (a audience) covers(other audience) bool {
	return a.publicHere == other.publicHere && (a.public || !other.public)
}

// noteAudience marks a stream whose room may have been private since it began, even if that
// is over by the time of the next request.
func (o *origin) noteAudience(before, after cluster.Room) {
	st := o.lookup(before.Name)
	if st == nil {
		return
	}
	st.revision.Store(after.Revision)
	if st.audience.public && (!o.cfg.IsPublic(before) || !o.cfg.IsPublic(after)) {
		st.outdated.Store(true)
	}
}
