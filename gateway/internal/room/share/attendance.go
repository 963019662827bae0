package share

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/recording"
)

// Attendance adds those who take part in a room to its shared recordings. It runs on the room's
// owner, which has both the log and the recordings. The zero value ignores events until Attach.
type Attendance struct {
	archive atomic.Pointer[recording.Archive]
	logs    atomic.Pointer[events.Hub]

	mu    sync.Mutex           // guards rooms
	rooms map[string]*admitted // by name
}

// admitted lists the users' participants that have joined a room on this node, unless their user
// has been kicked since. A kick leaves the user's other participants in the room, and a change of
// one of those must not undo it.
type admitted struct {
	identities map[string]string // by participant
	lastJoin   time.Time
}

// Attach sets the archive and the logs. Those exist before it, because it reports to them as it opens.
func (a *Attendance) Attach(archive *recording.Archive, logs *events.Hub) {
	a.archive.Store(archive)
	a.logs.Store(logs)
}

// AddPresent adds those who are in a room when a shared recording starts.
func (a *Attendance) AddPresent(room string, state events.State) {
	for _, p := range state.Participants {
		if takesPart(room, mayPublish(p)) {
			a.set(room, p.Identity, p.Claimed, true)
		}
	}
	isLive := map[string]bool{} // by session
	for _, p := range state.Publications {
		isLive[p.Session] = true
	}
	for _, s := range state.Sessions {
		if takesPart(room, isLive[s.Session]) {
			a.set(room, s.Identity, s.Claimed, true)
		}
	}
}

// OnLogEvent receives the events of the room logs on this node. It does not block.
func (a *Attendance) OnLogEvent(e events.Event) {
	switch e.Type {
	case events.SessionJoined, events.SessionLeft:
		var s events.Session
		if json.Unmarshal(e.Data, &s) != nil {
			return
		}
		// A session joins with its offer, and may never connect. It publishes from its first media on.
		if joined := e.Type == events.SessionJoined; joined && takesPart(e.Room, false) || s.Cause == string(diagnosis.CauseKicked) {
			a.set(e.Room, s.Identity, s.Claimed, joined)
		}
	case events.PublicationStarted:
		var p events.Publication
		if json.Unmarshal(e.Data, &p) == nil && access.IsUser(p.Identity) {
			a.addPublisher(e.Room, p.Session)
		}
	case events.ParticipantJoined, events.ParticipantChanged, events.ParticipantLeft:
		var p events.Participant
		if json.Unmarshal(e.Data, &p) != nil {
			return
		}
		if joined := a.track(e, p); joined && takesPart(e.Room, mayPublish(p)) || p.Cause == events.CauseKicked {
			a.set(e.Room, p.Identity, p.Claimed, joined)
		}
	case events.RoomEnded:
		a.forget(e.Room, func(_, _ string) bool { return true })
	default:
	}
}

// addPublisher adds the user of a session. Only the session says whether its identity is proved.
func (a *Attendance) addPublisher(room, sessionID string) {
	logs := a.logs.Load()
	if logs == nil {
		return
	}
	state, _ := logs.State(room)
	for _, s := range state.Sessions {
		if s.Session == sessionID {
			a.set(room, s.Identity, s.Claimed, true)
		}
	}
}

// track applies a participant's event, and reports whether the participant is admitted after it.
func (a *Attendance) track(e events.Event, p events.Participant) bool {
	if p.Claimed || !access.IsUser(p.Identity) {
		return false
	}
	if e.Type == events.ParticipantLeft {
		a.forget(e.Room, func(participant, _ string) bool { return participant == p.Participant })
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	room := a.rooms[e.Room]
	if e.Type == events.ParticipantChanged {
		return room != nil && room.identities[p.Participant] != ""
	}
	if room == nil {
		if a.rooms == nil {
			a.rooms = map[string]*admitted{}
		}
		// A room that moves to another node leaves no event here, so old lists expire.
		maps.DeleteFunc(a.rooms, func(_ string, old *admitted) bool { return time.Since(old.lastJoin) >= lifetime })
		room = &admitted{identities: map[string]string{}}
		a.rooms[e.Room] = room
	}
	room.identities[p.Participant], room.lastJoin = p.Identity, time.Now()
	return true
}

// forget removes the matching participants from those admitted to a room.
func (a *Attendance) forget(name string, matches func(participant, identity string) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if room := a.rooms[name]; room != nil {
		maps.DeleteFunc(room.identities, matches)
		if len(room.identities) == 0 {
			delete(a.rooms, name)
		}
	}
}

// set ignores a claimed identity, so a guest can neither give access to a user nor take it away.
func (a *Attendance) set(room, identity string, claimed, included bool) {
	if claimed || !access.IsUser(identity) {
		return
	}
	if !included {
		a.forget(room, func(_, other string) bool { return other == identity })
	}
	if archive := a.archive.Load(); archive != nil {
		archive.SetParticipant(room, identity, included)
	}
}

// takesPart reports whether someone in a room counts. Those who can only watch do so only in a call.
func takesPart(room string, publishes bool) bool {
	_, isCall := access.CallOf(room)
	return isCall || publishes
}

func mayPublish(p events.Participant) bool { return slices.Contains(p.Grants, string(auth.Publish)) }
