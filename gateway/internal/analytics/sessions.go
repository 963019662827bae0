package analytics

import (
	"cmp"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// offer is what a request reveals about the session that it opens.
type offer struct {
	client, device, country string
	marker                  string // see MarkMove
	fingerprint             string // see moves.fingerprint
}

// Expect describes the session that r may open with the labels, whose Value must be unique.
// The caller calls done after it has answered or refused the request.
func (c *Collector) Expect(labels session.Labels, r *http.Request) (done func()) {
	return c.ExpectClient(labels, httpx.RemoteAddr(r), r.UserAgent(), r.URL.Query())
}

// ExpectClient is Expect for any protocol. query may hold the marker of MarkMove.
func (c *Collector) ExpectClient(labels session.Labels, addr netip.Addr, agent string, query url.Values) (done func()) {
	if c == nil {
		return func() {}
	}
	o := offer{country: c.cfg.Countries.Lookup(addr)}
	o.client, o.device = classify(agent)
	if c.moves != nil {
		o.marker, o.fingerprint = query.Get(movedParameter), c.moves.fingerprint(labels, addr, agent)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offers[labels.Value] = o
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.offers, labels.Value)
	}
}

// OnSession receives an event of the session table.
func (c *Collector) OnSession(e session.Event) {
	if e.Labels.Preview {
		return
	}
	switch e.Type {
	case session.Joined:
		c.sessionJoined(e)
	case session.Changed:
		c.sessionChanged(e)
	case session.Left:
		c.sessionLeft(e)
	}
}

func (c *Collector) sessionJoined(s session.Event) {
	c.mu.Lock()
	o := c.offers[s.Labels.Value]
	c.mu.Unlock()
	e := &entry{usage: s.Usage, base: schema.Event{
		Room: s.Labels.Room, Session: s.Session, Role: string(s.Role), Protocol: cmp.Or(s.Labels.Protocol, schema.WebRTC), Publication: s.Labels.Publication,
		Identity: s.Labels.Identity, Client: cmp.Or(o.client, otherClient), Device: o.device, Country: o.country,
	}}
	if o.fingerprint != "" {
		e.move.fingerprint = e.base.Role + o.fingerprint
	}
	moved := c.moves.arrive(&e.base, o.marker, e.move.fingerprint)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start(e, moved, s.Time.UnixMilli())
}

func (c *Collector) sessionChanged(s session.Event) {
	u := s.Usage()
	c.mu.Lock()
	defer c.mu.Unlock()
	e, now := c.entries[s.Session], nowMS()
	if e == nil || s.Cause == e.problem {
		return
	}
	if s.Cause == diagnosis.CausePathLost || e.problem == diagnosis.CausePathLost { // the clock stops or resumes
		c.measure(e, u, now, now)
	}
	c.change(e, schema.QualityChanged, cmp.Or(string(e.problem), healthy), cmp.Or(string(s.Cause), healthy), string(s.Cause))
	e.problem = s.Cause
}

// healthy is the quality of a session without a problem.
const healthy = "ok"

func (c *Collector) sessionLeft(s session.Event) {
	u := s.Usage()
	c.mu.Lock()
	defer c.mu.Unlock()
	e, now := c.entries[s.Session], nowMS()
	if e == nil {
		return
	}
	asked := now-e.move.asked < moveTimeout // otherwise the drain was canceled
	e.left = &lastState{endingOf(s.Cause, e.problem, !u.Connected.IsZero(), asked), u, now}
	if s.Cause == diagnosis.CauseDrained {
		c.moves.depart(e.move.fingerprint)
	}
	if e.base.Role == schema.Viewer && (e.reported != 0 || isBrowser(e.base.Client)) {
		c.reschedule(e, now+lastReportWait)
		signal(c.wake)
		return
	}
	c.endSession(e)
}

// endSession emits the last events of a WebRTC session that has left. The caller holds c.mu.
func (c *Collector) endSession(e *entry) {
	left := e.left
	if left.moved { // its successor covers this time too
		c.measure(e, left.usage, min(e.move.asked, left.at), left.at)
		e.base.Moved = true
	}
	c.measure(e, left.usage, left.at, left.at)
	c.end(e, left.ending, nowMS())
}

// endingOf classifies the end of a session. problem is its diagnosis at that time, and
// asked reports that a drain has asked it to reconnect.
func endingOf(cause, problem diagnosis.Cause, connected, asked bool) ending {
	how := ending{cause: string(cause)}
	switch cause {
	case diagnosis.CauseDeleted, diagnosis.CausePeerClosed:
		// A client that gives up on a broken connection ends its session properly.
		broken := problem == diagnosis.CausePathLost || problem == diagnosis.CauseMediaBlocked || problem == diagnosis.CauseTCPStalled
		if !asked && (broken || !connected && problem != "") {
			return ending{cause: string(problem), dropped: true}
		}
		how.moved = asked
	case diagnosis.CauseReplaced:
		how.moved = asked
	case diagnosis.CauseSuperseded:
		how.moved, how.dropped = asked, !asked
	case diagnosis.CauseRoomEnded, diagnosis.CauseKicked, diagnosis.CauseRevoked: // somebody decided to end it
	default:
		how.dropped = true
	}
	return how
}

// OnTransport receives a change of a session's transport.
func (c *Collector) OnTransport(t session.TransportChange) {
	cause := "nominated"
	if t.Restarted {
		cause = "ice-restart"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[t.Session]; e != nil {
		e.base.Transport = t.After
		c.change(e, schema.TransportChanged, t.Before, t.After, cause)
	}
}

// A viewer can select layers and publications as fast as it can send requests. This limits
// the events of all changes that are not due to its link.
const selectionRate, selectionBurst = 1, 20

// OnLayer receives a change of a viewer's layer.
func (c *Collector) OnLayer(id string, before, after sfu.Layer) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[id]
	if e == nil {
		return
	}
	// The SFU forgets a pause when the viewer turns its video off.
	from, to := cmp.Or(e.layer, layerName(before)), layerName(after)
	e.layer = to
	if from == to {
		return
	}
	if after.Cause == sfu.CauseSelected || after.Cause == sfu.CausePublisher {
		if e.selections == nil {
			e.selections = rate.NewLimiter(selectionRate, selectionBurst)
		}
		if !e.selections.Allow() {
			return
		}
	}
	c.change(e, schema.LayerChanged, from, to, string(after.Cause))
}

// layerName returns a name such as "h", "default/S2T1" or "paused".
func layerName(l sfu.Layer) string {
	if l.Paused {
		return "paused"
	}
	name := cmp.Or(l.RID, "default")
	if l.Spatial > 0 || l.Temporal > 0 {
		name += "/"
	}
	if l.Spatial > 0 {
		name += "S" + strconv.Itoa(l.Spatial)
	}
	if l.Temporal > 0 {
		name += "T" + strconv.Itoa(l.Temporal)
	}
	return name
}

// change emits a change of a session. The caller holds c.mu.
func (c *Collector) change(e *entry, t schema.Type, before, after, cause string) {
	event := e.base
	event.Before, event.After, event.Cause = before, after, cause
	c.put(event, t, nowMS())
}
