package analytics

import (
	"crypto/rand"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const (
	maxStandalone     = 50_000 // sessions on a node, including those that have just ended
	maxPerAddress     = 2000   // HLS sessions
	maxPerParticipant = 64     // direct sessions
	// A room may have roomShare sessions for each free place on the node, so that the
	// audience of a public room cannot take all of them.
	roomShare = 4

	maxAudiencePerAddress = 200 // in one room; a caller can invent player IDs

	// The interval grows with the audience, so that a node gets one report per
	// reportSpacing. At the longest, a session survives the loss of one report.
	minReportInterval = 5 * time.Second
	maxReportInterval = 20 * time.Second
	reportSpacing     = time.Millisecond

	reportSweepInterval = 5 * time.Second
)

var errReportRate = problem.Newf("too-many-requests", "A session may send one report a second, with bursts of %d. Wait for interval_ms.", reportBurst)

// reportSink is the part of a Collector that receives reports.
type reportSink interface {
	Report(id string, p Playback) bool
	OpenPlayer(Player) error
	ClosePlayer(id, cause string, dropped bool)
}

// Reports bounds the reports of players, and passes what they add to a Collector. It has
// no goroutine: each report may remove the state of sessions that have ended. A nil
// Reports asks all players to stop.
type Reports struct {
	node     string
	sink     reportSink
	exists   func(sessionID string) bool
	capacity int // for standalone sessions

	// mu guards the fields below. It is held while the sink is called, which never blocks,
	// so that a report cannot reopen a session that a final one has ended.
	mu         sync.Mutex
	sessions   map[string]*reportCounter // WHEP, by secret ID
	standalone map[standaloneKey]*standaloneSession
	byClient   map[string]int // the number of standalone sessions
	byRoom     map[string]int // likewise
	swept      time.Time
	accepted   uint64
}

type standaloneKey struct{ protocol, room, player string }

// standaloneSession is a session that exists only through its reports. It is kept after
// its end, for reports that the final one has overtaken.
type standaloneSession struct {
	reportCounter
	id     string // public
	client string
	moved  bool // another node has counted its start
	ended  bool
}

// NewReports returns the Reports of a node, or nil if the collector is nil. exists reports
// whether a WHEP session is still known, and may be called with a lock held.
func NewReports(node string, c *Collector, exists func(sessionID string) bool) *Reports {
	if c == nil {
		return nil
	}
	return newReports(node, c, exists)
}

func newReports(node string, sink reportSink, exists func(string) bool) *Reports {
	return &Reports{
		node: node, sink: sink, exists: exists, capacity: maxStandalone,
		sessions: map[string]*reportCounter{}, standalone: map[standaloneKey]*standaloneSession{},
		byClient: map[string]int{}, byRoom: map[string]int{},
	}
}

// AddSession counts a valid report of the WHEP session with the given secret ID, which
// began at since.
func (rs *Reports) AddSession(id string, since time.Time, r Report) (Receipt, error) {
	if rs == nil {
		return Receipt{}, nil
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := time.Now()
	rs.sweep(now)
	c := rs.sessions[id]
	if c == nil {
		c = new(newReportCounter(since))
		rs.sessions[strings.Clone(id)] = c
	}
	if !c.limiter.AllowN(now, 1) {
		return Receipt{}, errReportRate
	}
	rs.sink.Report(session.PublicID(id), c.add(r, now))
	return rs.accept(), nil
}

// AddStandalone counts a valid report of an HLS or direct session, which p describes apart
// from its ID. client names the address or participant whose limit the session counts
// towards; "" has none.
func (rs *Reports) AddStandalone(p Player, client string, r Report) (Receipt, error) {
	if rs == nil {
		return Receipt{}, nil
	}
	p.Room = strings.Clone(p.Room) // it would keep the whole request line in memory, with its query
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := time.Now()
	rs.sweep(now)
	key := standaloneKey{p.Protocol, p.Room, r.Player}
	s := rs.standalone[key]
	if s != nil && now.Sub(s.seen) >= playerTimeout { // the collector has emitted its summary
		rs.forget(key, s)
		s = nil
	}
	switch {
	case s == nil:
		if err := rs.checkLimits(key, client); err != nil {
			return Receipt{}, err
		}
		s = &standaloneSession{reportCounter: newReportCounter(now), id: rs.node + "." + strings.ToLower(rand.Text()[:16]), client: client}
		if r.Continued {
			p.Moved, s.moved, s.base = true, true, countersOf(r)
		}
	case s.ended:
		return Receipt{}, nil
	case !r.Final && !s.limiter.AllowN(now, 1):
		return Receipt{}, errReportRate
	default:
		p.Moved = true // in case the collector's timeout has just ended it
	}
	p.ID = s.id
	if err := rs.sink.OpenPlayer(p); err != nil {
		return Receipt{}, problem.New("stopping")
	}
	if rs.standalone[key] == nil {
		rs.standalone[key] = s
		rs.byClient[client]++
		rs.byRoom[key.room]++
	}
	added := s.add(r, now)
	if s.moved {
		added.FirstFrame = 0 // the previous node has counted it
	}
	rs.sink.Report(s.id, added)
	s.ended = r.Final
	if s.ended {
		rs.sink.ClosePlayer(s.id, string(diagnosis.CausePeerClosed), false)
	}
	return rs.accept(), nil
}

// IsOpen reports whether this node has a standalone session.
func (rs *Reports) IsOpen(protocol, room, player string) bool {
	if rs == nil {
		return false
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.standalone[standaloneKey{protocol, room, player}] != nil
}

// HLSPlayers returns the number of running HLS sessions by room, with at most
// maxAudiencePerAddress from each address.
func (rs *Reports) HLSPlayers() map[string]int {
	if rs == nil {
		return nil
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	type source struct{ room, client string }
	bySource := map[source]int{}
	players, now := map[string]int{}, time.Now()
	for key, s := range rs.standalone {
		if key.protocol != schema.HLS || s.ended || now.Sub(s.seen) >= playerTimeout {
			continue
		}
		if from := (source{key.room, s.client}); s.client == "" || bySource[from] < maxAudiencePerAddress {
			bySource[from]++
			players[key.room]++
		}
	}
	return players
}

var errTooManyStandalone = problem.Newf("too-many-sessions", "This node takes the reports of no more HLS and direct players of this room. Playback is not affected.")

// checkLimits returns an error if there is no room for another standalone session. The
// caller holds mu.
func (rs *Reports) checkLimits(key standaloneKey, client string) error {
	limit, per := maxPerAddress, "address"
	if key.protocol == schema.Direct {
		limit, per = maxPerParticipant, "participant"
	}
	switch {
	case rs.byRoom[key.room] >= roomShare*(rs.capacity-len(rs.standalone)):
		return errTooManyStandalone
	case client != "" && rs.byClient[client] >= limit:
		return problem.Newf("too-many-sessions", "The limit is %d reporting players per %s. Keep the same value of player for a whole session.", limit, per)
	}
	return nil
}

// accept counts a report and returns its receipt. The caller holds mu.
func (rs *Reports) accept() Receipt {
	rs.accepted++
	interval := time.Duration(len(rs.sessions)+len(rs.standalone)) * reportSpacing
	return Receipt{min(max(interval, minReportInterval), maxReportInterval).Milliseconds()}
}

// sweep forgets the sessions that have ended. The caller holds mu.
func (rs *Reports) sweep(now time.Time) {
	if now.Sub(rs.swept) < reportSweepInterval {
		return
	}
	rs.swept = now
	for id, c := range rs.sessions {
		switch {
		case now.Sub(c.seen) <= playerTimeout:
		case rs.exists(id):
			c.seen = now // so that the next sweeps do not ask again
		default:
			delete(rs.sessions, id)
		}
	}
	for key, s := range rs.standalone {
		if now.Sub(s.seen) > playerTimeout {
			rs.forget(key, s)
		}
	}
}

// forget removes a standalone session. The caller holds mu.
func (rs *Reports) forget(key standaloneKey, s *standaloneSession) {
	delete(rs.standalone, key)
	decrement(rs.byClient, s.client)
	decrement(rs.byRoom, key.room)
}

func decrement(counts map[string]int, key string) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// Collect is a metrics.Source.
func (rs *Reports) Collect(out metrics.Sink) {
	var accepted uint64
	if rs != nil {
		rs.mu.Lock()
		accepted = rs.accepted
		rs.mu.Unlock()
	}
	metrics.Counter(out, "sluice_player_reports_total", "Reports of players that this node has accepted.", accepted)
}
