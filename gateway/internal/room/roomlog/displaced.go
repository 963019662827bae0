package roomlog

import (
	"slices"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// A node that was cut off may report a publisher that has since been replaced on another node. Its
// publication would displace the live one in the log, and leave the name empty when it stops. So
// the owner withholds such a start, unless its own SFU gives the name to that publisher.

// withheldStarts holds the starts of publications that have not entered their room's log.
// The zero value is ready for concurrent use.
type withheldStarts struct {
	mu    sync.Mutex
	rooms map[string][]events.Publication
}

func (w *withheldStarts) add(room string, p events.Publication) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rooms == nil {
		w.rooms = make(map[string][]events.Publication)
	}
	w.rooms[room] = append(w.rooms[room], p)
}

// take removes and returns the start of a session's publication.
func (w *withheldStarts) take(room, name, session string) (events.Publication, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	starts := w.rooms[room]
	i := slices.IndexFunc(starts, func(p events.Publication) bool { return p.Publication == name && p.Session == session })
	if i < 0 {
		return events.Publication{}, false
	}
	p := starts[i]
	w.rooms[room] = slices.Delete(starts, i, i+1)
	if len(w.rooms[room]) == 0 {
		delete(w.rooms, room)
	}
	return p, true
}

func (w *withheldStarts) forget(room string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.rooms, room)
}

// receivePublication logs another node's event about a publication.
func (l *Log) receivePublication(room string, t events.Type, p events.Publication) {
	_, wasWithheld := l.withheld.take(room, p.Publication, p.Session)
	isStart := t == events.PublicationStarted || t == events.PublicationMuted && wasWithheld
	if !isStart {
		l.Publish(room, t, p) // the log ignores the stop of a publication that it lacks
		return
	}
	l.withheld.add(room, p) // before the check, because the SFU may start the publication meanwhile
	if !l.isDisplaced(room, p) {
		l.releaseStart(room, p.Publication, p.Session)
	}
}

// isDisplaced reports whether the publication's name has a live publisher on another node than its own.
// Publishers of one node need no check, because their events arrive in order.
func (l *Log) isDisplaced(room string, p events.Publication) bool {
	info, _ := l.sfu.Info(room) // an unknown room has no publications
	return slices.ContainsFunc(info.Publications, func(live sfu.PublicationInfo) bool {
		return live.Name == p.Publication && live.Live && node.OfSession(live.Session) != node.OfSession(p.Session)
	})
}

// releaseStart logs the start of a session's publication, if it is withheld.
func (l *Log) releaseStart(room, name, session string) {
	if p, isWithheld := l.withheld.take(room, name, session); isWithheld {
		l.Publish(room, events.PublicationStarted, p)
	}
}
