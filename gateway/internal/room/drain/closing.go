package drain

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/whep"
)

// The sessions that have not moved end in this order: viewers, so that their new offers find the room
// live, and then publishers. Those of a stopping node end with its media port, because ffmpeg
// notices nothing else quickly.

const (
	// closingPeriod is how long before the deadline the drain starts to close the
	// remaining sessions, which need time to reconnect. It is at most a third of the deadline.
	closingPeriod = 20 * time.Second
	// checkWait is the longest interval between a viewer's consent checks (RFC 7675 section 5.1).
	checkWait = 6 * time.Second
	// consentWait is longer than ffmpeg sends without responses to its checks.
	consentWait = 40 * time.Second
	// returnWait is how long a disconnected encoder may take to connect again.
	returnWait = 15 * time.Second
	// offerGrace is how long the node stays after its last viewer, whose new offer may be sent here.
	offerGrace = time.Second
	// encoderGrace is how long a stopping node waits once only encoders are left.
	encoderGrace = 3 * time.Second
)

// endViewer ends a viewer within limit. Sluice's own clients expect close_notify, which other players ignore.
func (c *Config) endViewer(s *session.Session, limit time.Duration) {
	if events, err := c.WHEP.Events(s.ID()); err == nil && events.Read(whep.EventReconnect) {
		s.Close(diagnosis.CauseDrained)
		return
	}
	s.Dismiss(diagnosis.CauseDrained, limit)
}

// endAtStop ends the viewers of a node that is about to close its media port, and announces that its
// publishers will reconnect.
func (c *Config) endAtStop(ctx context.Context) {
	viewers, publishers := byRole(c.Sessions.List())
	c.Owner.ExpectPublishers(ctx, c.roomsOf(publishers), returnWait)
	for _, s := range viewers {
		c.endViewer(s, 0)
	}
}

// roomsOf returns the rooms of the publishers and of the forwarded encoders.
func (c *Config) roomsOf(publishers []*session.Session) (rooms []string) {
	for _, s := range publishers {
		rooms = append(rooms, s.Labels().Room)
	}
	for _, e := range c.forwarded() {
		rooms = append(rooms, e.Room)
	}
	slices.Sort(rooms)
	return slices.Compact(rooms)
}

func (c *Config) forwarded() []Forwarded {
	if c.encoders == nil {
		return nil
	}
	return c.encoders.Forwarded()
}

func byRole(sessions []*session.Session) (viewers, publishers []*session.Session) {
	for _, s := range sessions {
		if s.Info().Role == session.RoleViewer {
			viewers = append(viewers, s)
		} else {
			publishers = append(publishers, s)
		}
	}
	return viewers, publishers
}

func (r *run) closingPeriod() time.Duration { return min(closingPeriod, r.request.Deadline/3) }

func (r *run) isClosing(now time.Time) bool { return r.deadline.Sub(now) <= r.closingPeriod() }

// remaining returns the sessions that the drain waits for. A dismissed ffmpeg is not among them: it is
// relayed until it gives up, which it does at once if the node stops.
func (r *run) remaining() []*session.Session {
	return slices.DeleteFunc(r.Sessions.List(), func(s *session.Session) bool {
		return r.ended[s] && s.Info().Role == session.RolePublisher
	})
}

// closeSessions ends the sessions whose turn has come.
func (r *run) closeSessions(ctx context.Context, now time.Time) {
	viewers, publishers := byRole(r.remaining())
	isOverdue := !now.Before(r.deadline)
	if r.isClosing(now) && len(viewers) > 0 {
		r.lastViewer = now
		// The ends are spread over half of the period, so that the other nodes are not flooded.
		quota := 1 + int(float64(len(viewers)+len(r.ended))*float64(2*checkInterval)/float64(max(r.closingPeriod(), checkInterval)))
		for _, s := range viewers {
			if isOverdue || !r.ended[s] && quota > 0 {
				quota--
				r.ended[s] = true
				r.endViewer(s, min(checkWait, r.deadline.Sub(now)))
			}
		}
	}
	switch {
	case r.request.Stop:
	case isOverdue, r.isClosing(now) && len(viewers) == 0 && now.Sub(r.lastViewer) >= offerGrace:
		r.endPublishers(ctx, publishers)
	case r.request.Kick:
		r.endPublishers(ctx, slices.DeleteFunc(publishers, func(s *session.Session) bool { return !r.isPlainPublisher(s.Info()) }))
	}
}

// endPublishers ends the given publishers and the forwarded encoders.
func (r *run) endPublishers(ctx context.Context, publishers []*session.Session) {
	r.Owner.ExpectPublishers(ctx, r.roomsOf(publishers), consentWait+returnWait)
	for _, s := range publishers {
		r.ended[s] = true
		s.Dismiss(diagnosis.CauseDrained, consentWait)
	}
	for _, e := range r.forwarded() {
		e.Disconnect()
	}
}

// leftForStop returns the number of publishers that a stopping node no longer waits for. left counts
// all that keeps the drain from ending. Encoders are kept while anything else is left, and with
// WaitForEncoders until the closing period.
func (r *run) leftForStop(now time.Time, left int) int {
	_, publishers := byRole(r.remaining())
	if r.isClosing(now) {
		return len(publishers) + len(r.forwarded())
	}
	encoders := slices.DeleteFunc(publishers, func(s *session.Session) bool { return !r.isPlainPublisher(s.Info()) })
	count := len(encoders) + len(r.forwarded())
	switch {
	case !r.onlyEncoders.heldFor(encoderGrace, count >= left, now):
	case !r.settings().WaitForEncoders:
		return count
	case count > 0 && !r.loggedWait:
		r.loggedWait = true
		r.Log.Info("node waits for encoders to end", "encoders", count, "deadline_ms", r.deadline.Sub(now).Milliseconds())
	}
	return 0
}
