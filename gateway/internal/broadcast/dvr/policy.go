package dvr

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

// reason says why a chunk is deleted. That the registry does not explain it is no reason.
type reason string

const (
	expired    reason = "expired"    // it is older than the keep with which it was written, and than its room's
	ordered    reason = "ordered"    // a tombstone names it
	evicted    reason = "evicted"    // the disk or --dvr-size is full
	superseded reason = "superseded" // the store has a verified copy
)

// policy is what the registry says about one series.
type policy struct {
	series
	record  dvrseries.Record
	erased  millis // everything before it is erased
	doubted millis // everything before it is hidden as an orphan; see Record.DoubtsErasure
	keep    int    // of the room of this name, in seconds; 0 if that has no dvr
	inRoom  bool   // the room serves the series
	adopted bool
}

func (s series) id() dvrseries.ID { return dvrseries.ID{Room: s.room, Started: s.started} }

// readPolicy returns the policy of a series by the local state of the registry.
func readPolicy(registry *cluster.Node, s series) policy {
	room, _ := registry.Room(s.room)
	return policyIn(registry, room, s)
}

// policyIn is readPolicy for known settings, which are zero if there is no such room.
func policyIn(registry *cluster.Node, room cluster.Room, s series) policy {
	p := policy{series: s, record: dvrseries.Get(registry, s.id())}
	p.erased = max(millisOf(p.record.Erased), 0)
	if room.DVR == nil || p.record.IsDeleted() {
		return p
	}
	p.keep = room.DVR.Keep
	if s == seriesOf(room) {
		p.inRoom = true
		if p.record.DoubtsErasure(room.DVR) {
			p.doubted = erasedBefore(room.DVR)
		} else {
			p.erased = max(p.erased, erasedBefore(room.DVR))
		}
		return p
	}
	current := dvrseries.Get(registry, dvrseries.Current(room))
	if i := slices.IndexFunc(current.Earlier, func(e dvrseries.Earlier) bool { return e.Started == s.started }); i >= 0 {
		p.inRoom, p.adopted = true, current.Earlier[i].Adopted
	}
	return p
}

// policiesOf returns the policies of the series that a room with dvr serves, the current one first.
func policiesOf(registry *cluster.Node, room cluster.Room) []policy {
	list := []policy{policyIn(registry, room, seriesOf(room))}
	for _, e := range list[0].record.Earlier {
		list = append(list, policyIn(registry, room, series{room.Name, e.Started}))
	}
	return slices.DeleteFunc(list, func(p policy) bool { return !p.inRoom })
}

// isKnown reports whether a room or a tombstone explains the series.
func (p policy) isKnown() bool { return p.inRoom || p.record.IsDeleted() }

// terms is dvrseries.Terms in the times of chunks, and includes the erasures.
type terms struct {
	ordered, expired millis
	keep             int
}

func (p policy) terms(c chunk, now millis) terms {
	t := p.record.Terms(c.from.time(), c.keep, now.time())
	return terms{max(p.erased, millisOf(t.Ordered)), max(0, millisOf(t.Expired)), t.Keep}
}

// circumstances is what the holder of a chunk knows about it.
type circumstances struct {
	// now comes from the clock guard. It is 0 if the chunk must not expire, because the registry may
	// be outdated or another installation may have written it.
	now       millis
	isCopied  bool // the store has a verified copy
	isSurplus bool // it is the next to go on a disk that is full
}

// verdict returns why a chunk is to be deleted, or "" if it stays. It decides every deletion, on
// the disk and in the store.
func (p policy) verdict(c chunk, given circumstances) reason {
	switch t := p.terms(c, given.now); {
	case given.isCopied:
		return superseded
	case c.from < millisOf(p.record.Deleted), c.last < t.ordered:
		return ordered
	case c.last < t.expired, given.now.sub(c.last) > retained(max(t.keep, p.keep)):
		return expired
	case given.isSurplus:
		return evicted
	}
	return ""
}

// hiddenBefore returns the time before which a chunk's pieces are not served, whatever the room's
// keep is now.
func (p policy) hiddenBefore(c chunk, now millis) millis {
	t := p.terms(c, now)
	return max(t.ordered, t.expired, p.doubted)
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
