package drain

import (
	"net/url"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/session"
	"github.com/sluicemedia/sluice/whep"
)

const (
	// reconnectPeriod is the time over which the requests to reconnect are spread, so
	// that the other nodes are not flooded. It is at most a third of the deadline.
	reconnectPeriod = 10 * time.Second
	// reminderInterval is the time after which a session is asked again.
	reminderInterval = 15 * time.Second
	// closingPeriod is how long before the deadline the drain starts to close the
	// remaining sessions, which need time to reconnect. It is at most a third of the deadline.
	closingPeriod = 20 * time.Second
	// encoderGrace is how long a stopping node waits once only encoders are left.
	encoderGrace = 3 * time.Second
)

// moveSessions asks some more sessions to reconnect and, in the closing period, closes
// some. It returns the number of sessions.
func (r *run) moveSessions(now time.Time, allMoved bool) int {
	sessions := r.Sessions.List()
	closing := r.deadline.Sub(now) <= min(closingPeriod, r.request.Deadline/3)
	notifyQuota := 1 + int(float64(len(sessions)+len(r.notified))*float64(checkInterval)/float64(min(reconnectPeriod, r.request.Deadline/3)))
	closeQuota := 1 + len(sessions)/20
	forwarded := len(r.forwarded())
	if closing || r.request.Kick {
		r.closeForwarded()
	}
	status := Status{Phase: Leaving, Sessions: len(sessions) + forwarded, PlainPublishers: forwarded}
	for _, s := range sessions {
		info := s.Info()
		owner, moved := r.newOwner(info.Labels.Room)
		last, tried := r.notified[info.ID]
		if moved && notifyQuota > 0 && (!tried || !last.IsZero() && now.Sub(last) >= reminderInterval) {
			notifyQuota--
			r.notified[info.ID] = time.Time{}
			if r.requestReconnect(s, info, owner) {
				r.notified[info.ID] = now
			}
		}
		plainPublisher := r.isPlainPublisher(info)
		if plainPublisher {
			status.PlainPublishers++
		}
		if closeQuota > 0 && (closing || plainPublisher && moved && r.request.Kick) {
			closeQuota--
			s.Close(session.CauseDrained)
		}
	}
	switch {
	case closing:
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
	base, target := r.BaseURL, owner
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

// closeLastEncoders closes the publishers that cannot be asked to reconnect, once they
// are all that is left. Closing them sooner would not speed up the stop, and ffmpeg
// takes 30 s to notice a closed session while the node's port is still open. With
// WaitForEncoders it leaves them to the closing period.
func (r *run) closeLastEncoders(now time.Time, left int) {
	encoders := slices.DeleteFunc(r.Sessions.List(), func(s *session.Session) bool { return !r.isPlainPublisher(s.Info()) })
	count := len(encoders) + len(r.forwarded())
	switch {
	case !r.onlyEncoders.heldFor(encoderGrace, count >= left, now):
	case !r.settings().WaitForEncoders:
		closeAll(encoders)
		r.closeForwarded()
	case count > 0 && !r.loggedWait:
		r.loggedWait = true
		r.Log.Info("node waits for encoders to end", "encoders", count, "deadline_ms", r.deadline.Sub(now).Milliseconds())
	}
}

func (r *run) forwarded() []func() {
	if r.encoders == nil {
		return nil
	}
	return r.encoders.Forwarded()
}

func (r *run) closeForwarded() {
	for _, disconnect := range r.forwarded() {
		disconnect()
	}
}

func closeAll(sessions []*session.Session) {
	for _, s := range sessions {
		s.Close(session.CauseDrained)
	}
}
