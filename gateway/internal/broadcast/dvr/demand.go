package dvr

import (
	"slices"
	"sync/atomic"

	"github.com/sluicemedia/sluice/cluster"
)

// demand knows whether any room has dvr. It learns of the first at once, and of the last one's end
// at the next refresh. It is safe for concurrent use.
type demand struct {
	registry  *cluster.Node
	exists    atomic.Bool
	isCurrent atomic.Bool
}

func (d *demand) apply(c cluster.Change) {
	hasDVR, hadDVR := c.Room != nil && c.Room.DVR != nil, c.Before != nil && c.Before.DVR != nil
	if hasDVR {
		d.exists.Store(true)
	}
	if hasDVR != hadDVR || c.Kind == cluster.Reloaded {
		d.isCurrent.Store(false)
	}
}

func (d *demand) refresh() {
	if !d.isCurrent.Swap(true) {
		d.exists.Store(d.search())
	}
}

func (d *demand) search() bool {
	const page = 100 // rooms
	for rooms := d.registry.Rooms("", page); len(rooms) > 0; rooms = d.registry.Rooms(rooms[len(rooms)-1].Name, page) {
		if slices.ContainsFunc(rooms, func(r cluster.Room) bool { return r.DVR != nil }) {
			return true
		}
	}
	return false
}
