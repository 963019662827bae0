package drain

import (
	"net/url"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/whep"
)

const (
	// reconnectPeriod is the time over which the requests to reconnect are spread, so
	// that the other nodes are not flooded. It is at most a third of the deadline.
	reconnectPeriod = 10 * time.Second
	// reminderInterval is the time after which a session is asked again.
	reminderInterval = 15 * time.Second
)

// moveSessions asks some more sessions to reconnect. It returns the number of sessions.
func (r *run) moveSessions(now time.Time, allMoved bool) int {
	sessions := r.remaining()
	notifyQuota := 1 + int(float64(len(sessions)+len(r.notified))*float64(checkInterval)/float64(min(reconnectPeriod, r.request.Deadline/3)))
	forwarded := len(r.forwarded())
	status := Status{Phase: Leaving, Sessions: len(sessions) + forwarded, PlainPublishers: forwarded}
	for _, s := range sessions {
		info := s.Info()
		owner, moved := r.Node.RemoteOwner(info.Labels.Room)
		last, tried := r.notified[info.ID]
		if moved && notifyQuota > 0 && (!tried || !last.IsZero() && now.Sub(last) >= reminderInterval) {
			notifyQuota--
			r.notified[info.ID] = time.Time{}
			if r.requestReconnect(s, info, owner) {
				r.notified[info.ID] = now
			}
		}
		if r.isPlainPublisher(info) {
			status.PlainPublishers++
		}
	}
	switch {
	case r.isClosing(now):
		status.Phase = Closing
	case !allMoved:
		status.Phase = Moving
	}
	status.Rooms = len(r.Owner.Rooms())
	r.status.Store(&status)
	return status.Sessions
}

// isPlainPublisher reports whether a session is a publisher that did not get the request to
// reconnect. That is unknown, and false, until its turn has come.
func (r *run) isPlainPublisher(info session.Info) bool {
	last, tried := r.notified[info.ID]
	return info.Role == session.RolePublisher && tried && last.IsZero()
}

// requestReconnect asks a session's client to reconnect to the room's owner or, if it is
// a viewer, to a node of this region. It reports whether the client reads its events.
func (r *run) requestReconnect(s *session.Session, info session.Info, owner string) bool {
	base, target := r.BaseURL(), owner
	regional := info.Role == session.RoleViewer && r.Node.Region != ""
	if regional {
		target = r.Placer.Successor(owner)
	}
	if m, known := r.Node.Member(target); r.UseNodeURL && known && m.URL != "" {
		base = m.URL
	}
	to, endpoint := base+"/whep/"+info.Labels.Room, Reconnector(r.WHEP)
	if info.Role == session.RolePublisher {
		to, endpoint = base+"/whip/"+info.Labels.Room, r.WHIP
		if info.Labels.Protocol != "" && r.encoders != nil {
			endpoint = r.encoders
		}
	}
	publication, query, isViewer := r.WHEP.Target(s.ID())
	if !isViewer {
		publication, query = info.Labels.Publication, url.Values{}
	}
	if publication != "" {
		to += "/" + publication
	}
	if regional { // the client may reach any region through BaseURL
		query.Set("region", r.Node.Region)
	}
	if state := r.WHEP.Resume(s.ID()); state != "" {
		query.Set(whep.ResumeParameter, state)
	}
	cancelMark := func() {}
	if r.MarkMove != nil {
		cancelMark = r.MarkMove(info.ID, query)
	}
	if len(query) > 0 {
		to += "?" + query.Encode()
	}
	notified, err := endpoint.Reconnect(s.ID(), to)
	if !notified || err != nil {
		cancelMark()
		return false
	}
	return true
}
