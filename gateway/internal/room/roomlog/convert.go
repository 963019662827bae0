package roomlog

import (
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// PublishRoomEvent logs an event of the SFU. Every node that relays a room gets
// these, so a publication is logged only by its publisher's node, and the program
// only by the room's owner.
func (l *Log) PublishRoomEvent(e sfu.Event) {
	switch e.Type {
	case sfu.PublicationStarted:
		l.publishPublication(events.PublicationStarted, e)
		l.releaseStart(e.Room, e.Publication, e.Session)
	case sfu.PublicationStopped:
		l.publishPublication(events.PublicationStopped, e)
	case sfu.PublicationMuted:
		l.publishPublication(events.PublicationMuted, e)
	case sfu.ProgramChanged:
		if l.node.Owns(e.Room) {
			l.Publish(e.Room, events.ProgramChanged, programEvent(e))
		}
	case sfu.LayerChanged:
		l.Publish(e.Room, events.LayerChanged, layerEvent(e))
	case sfu.RoomEnded:
		l.withheld.forget(e.Room)
		if l.node.Owns(e.Room) {
			l.Hub.End(e.Room)
		}
	case sfu.RoomLeft:
		// The room is only empty. Its log stays for participants that return soon.
		l.withheld.forget(e.Room)
	}
}

func (l *Log) publishPublication(t events.Type, e sfu.Event) {
	if e.Session != "" && !l.node.IsLocalSession(e.Session) {
		return
	}
	l.Publish(e.Room, t, events.Publication{
		Publication: e.Publication, Session: e.Session, Identity: e.Identity, Name: e.Name,
		WHEP: l.baseURL() + "/whep/" + e.Room + "/" + e.Publication, Muted: events.Muted(e.Muted),
	})
}

func layerEvent(e sfu.Event) events.Layer {
	video := func(l sfu.Layer) events.Video {
		return events.Video{RID: l.RID, Spatial: l.Spatial, Temporal: l.Temporal, Paused: l.Paused}
	}
	out := events.Layer{Session: e.Session, Publication: e.Publication, RID: e.RID, After: video(e.Layer), Cause: string(e.Cause), Estimate: e.Estimate}
	if e.Cause != sfu.CauseStart {
		out.Before = new(video(e.Before))
	}
	return out
}

// PublishSessionEvent logs an event of the session table.
func (l *Log) PublishSessionEvent(e session.Event) {
	switch e.Type {
	case session.Joined:
		l.Publish(e.Labels.Room, events.SessionJoined, sessionEvent(e.Session, e.Role, e.Labels))
	case session.Left:
		left := sessionEvent(e.Session, e.Role, e.Labels)
		left.Cause = string(e.Cause)
		l.Publish(e.Labels.Room, events.SessionLeft, left)
	case session.Changed:
		before := events.Health{State: e.StateBefore, Cause: httpx.StringOrNil(string(e.CauseBefore))}
		after := events.Health{State: e.State, Cause: httpx.StringOrNil(string(e.Cause))}
		l.Publish(e.Labels.Room, events.QualityChanged, events.Quality{
			Session: e.Session, Role: string(e.Role), State: after.State, Cause: after.Cause, Before: before, After: after,
		})
	}
}

func sessionEvent(id string, role session.Role, l session.Labels) events.Session {
	return events.Session{
		Session: id, Role: string(role), Publication: l.Publication, Identity: l.Identity, Name: l.Name,
		Claimed: access.AdmissionOf(l).Participant().Claimed,
	}
}

// Reannounce logs this node's sessions and live publications in a room again, after
// the room's log was lost.
func (l *Log) Reannounce(room string, sessions []*session.Session, publications []sfu.PublicationInfo) {
	for _, s := range sessions {
		if s.Labels().Room == room {
			info := s.Info()
			l.Publish(room, events.SessionJoined, sessionEvent(info.ID, info.Role, info.Labels))
		}
	}
	for _, pub := range publications {
		if pub.Live && l.node.IsLocalSession(pub.Session) {
			l.publishPublication(events.PublicationStarted, sfu.Event{Room: room, Publication: pub.Name, Session: pub.Session, Identity: pub.Identity, Muted: pub.Muted})
		}
	}
}

func programEvent(e sfu.Event) events.Program {
	p := events.Program{Publication: httpx.StringOrNil(e.Publication), Backup: e.Backup}
	if e.Audio != e.Publication {
		p.Audio = e.Audio
	}
	return p
}
