package analytics

import (
	"cmp"
	"errors"
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

const (
	// playerTimeout is the time without a report after which a player has ended.
	playerTimeout = 45 * time.Second

	causeReportsStopped = "reports-stopped"
)

var errFlushed = errors.New("analytics: the collector has stopped")

// Playback is what one report of a player adds to its session. The caller has validated it.
type Playback struct {
	Device        string        // "" keeps the previous value
	FirstFrame    time.Duration // only a session's first counts
	Played        time.Duration // including freezes
	Freezes       int64
	Frozen        time.Duration
	Width, Height int32 // 0 keeps the previous values
}

// Player is a viewer's session that exists only through its reports.
type Player struct {
	ID, Protocol      string
	Room, Publication string
	Identity          string
	UserAgent         string
	Addr              netip.Addr // only for the country
	Moved             bool       // it continues a session of another node
}

// OpenPlayer starts a player's session, unless it is running. Reports limits their number.
func (c *Collector) OpenPlayer(p Player) error {
	e := &entry{reported: nowMS(), base: schema.Event{
		Room: p.Room, Session: p.ID, Role: schema.Viewer, Protocol: p.Protocol, Publication: p.Publication,
		Identity: p.Identity, Country: c.cfg.Countries.Lookup(p.Addr),
	}}
	e.base.Client, e.base.Device = classify(p.UserAgent)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.flushed:
		return errFlushed
	case c.entries[p.ID] != nil:
		return nil
	}
	c.start(e, p.Moved, e.reported)
	return nil
}

// Report adds p to the session with a public ID. It reports whether that session is
// running on this node, or has just ended there.
func (c *Collector) Report(id string, p Playback) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[id]
	if e == nil {
		return false
	}
	e.base.Device = cmp.Or(p.Device, e.base.Device)
	if p.Width > 0 && p.Height > 0 {
		e.base.Width, e.base.Height = p.Width, p.Height
	}
	added := amounts{played: p.Played.Milliseconds(), freezes: p.Freezes, frozen: p.Frozen.Milliseconds()}
	if p.FirstFrame > 0 && !e.hasFirstFrame {
		e.hasFirstFrame, added.firstFrame = true, max(1, p.FirstFrame.Milliseconds())
	}
	e.reported = nowMS()
	if e.usage == nil {
		e.unwatched += added.played
	}
	e.pending.add(added)
	// The first report and freezes show early, as a new session does.
	switch {
	case e.measureAt == 0 || e.left != nil: // it will be measured soon
	case e.total.played == 0 && added.played > 0:
		c.measureEarly(e, e.reported)
	case added.frozen > 0:
		c.measureEarly(e, e.covered+freezeInterval)
	}
	return true
}

func (c *Collector) measureEarly(e *entry, at int64) {
	if at < e.measureAt {
		e.measureAt = 0
		c.reschedule(e, min(at, e.due))
		signal(c.wake)
	}
}

// ClosePlayer ends a player's session.
func (c *Collector) ClosePlayer(id, cause string, dropped bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[id]; e != nil && e.usage == nil {
		c.endPlayer(e, ending{cause: cause, dropped: dropped})
	}
}

func (c *Collector) endPlayer(e *entry, how ending) {
	c.measurePlayer(e)
	c.end(e, how, nowMS())
}

// checkPlayer ends a player that has stopped reporting. It measures the others once a minute.
func (c *Collector) checkPlayer(e *entry, now int64) {
	if now >= e.reported+playerTimeout.Milliseconds() {
		c.endPlayer(e, ending{cause: causeReportsStopped})
		return
	}
	if now >= e.measureAt {
		c.measurePlayer(e)
		e.measureAt = e.nextMinute(now)
	}
	c.reschedule(e, min(e.measureAt, e.reported+playerTimeout.Milliseconds()))
}

// measurePlayer emits the played time as an interval that ends with the last report. What
// does not fit after the previous interval is left for the next.
func (c *Collector) measurePlayer(e *entry) {
	from := min(max(e.covered, e.reported-e.unwatched), e.reported)
	e.unwatched -= e.reported - from
	c.emitUsage(e, from, e.reported, e.reported)
}

// Freezes returns how many freezes the player of a session has reported, or nil if it sends no reports.
func (c *Collector) Freezes(session string) *int64 {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[session]; e != nil && e.reported != 0 {
		return new(e.total.freezes + e.pending.freezes)
	}
	return nil
}
