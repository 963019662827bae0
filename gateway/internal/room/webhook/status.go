package webhook

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// State is the availability of an endpoint.
type State string

// Values of State.
const (
	StateWell State = "well" // the receiver is not known to be unavailable
	StateAway State = "away" // the receiver is unavailable and will be retried
)

// Status is the current status of an endpoint. Its counters and times cover the period
// since Open.
type Status struct {
	ID           string
	URL          string // without its query
	State        State
	Next         time.Time // time of the next attempt, in StateAway
	Backlog      int       // pending events
	BacklogBytes int64
	Oldest       time.Time // when the oldest pending event was queued; zero if there is none
	InFlight     int
	Sent         uint64            // events delivered
	Failed       map[string]uint64 // failed attempts, by class
	LastSuccess  time.Time         // zero if there was none
	LastFailure  time.Time         // zero if there was none
	LastError    string            // of LastFailure
	Dead         int               // dead letters on disk
	Buried       uint64            // events that became dead letters
	Dropped      uint64            // dead letters and corrupt records that were deleted
}

// Stats counts failures to write events to the outbox.
type Stats struct {
	Lost         uint64 // events that were never written
	FailedWrites uint64 // commits that failed
}

// Stats returns the counters since Open.
func (o *Outbox) Stats() Stats {
	return Stats{Lost: o.writer.Lost(), FailedWrites: o.writer.Failures()}
}

// Endpoints returns the status of each endpoint, in the order of Config.URLs.
func (o *Outbox) Endpoints() ([]Status, error) {
	list := make([]Status, 0, len(o.endpoints))
	for _, e := range o.endpoints {
		oldest, err := o.store.oldest(e.id)
		if err != nil {
			return nil, err
		}
		s, t := e.status(), o.store.usage(e.id)
		s.Backlog, s.BacklogBytes, s.Oldest = t.pending, t.pendingBytes, oldest
		s.Dead, s.Buried, s.Dropped = t.dead, t.deadLettered, t.dropped
		list = append(list, s)
	}
	return list, nil
}

func (e *endpoint) status() Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := Status{
		ID: e.id, URL: redactURL(e.url), State: StateWell, InFlight: e.inFlight, Sent: e.sent, Failed: maps.Clone(e.failed),
		LastSuccess: e.lastSuccess, LastFailure: e.failedAt, LastError: e.lastErr,
	}
	if e.failures > 0 {
		s.State, s.Next = StateAway, e.pausedUntil
	}
	return s
}

// ping is the type of the test event that [Outbox.Ping] sends. It has no room.
const ping events.Type = "ping"

// Pong is the result of a ping to one endpoint.
type Pong struct {
	Endpoint string // id
	URL      string // as in Status
	Took     time.Duration
	OK       bool
	Class    string // of the failure
	Failure  string
}

// Ping sends an empty test event to every endpoint, without retries. An endpoint that
// accepts it resumes delivery of its pending events immediately.
func (o *Outbox) Ping(ctx context.Context) ([]Pong, error) {
	body, err := marshalBody(events.Event{Time: events.Time(time.Now()), Type: ping, Data: json.RawMessage(`{}`)})
	if err != nil {
		return nil, err
	}
	id := "evt_" + o.store.db.ID() + "_ping_" + strings.ToLower(rand.Text()[:10])
	pongs := make([]Pong, len(o.endpoints))
	var pings sync.WaitGroup
	for i, e := range o.endpoints {
		pings.Go(func() {
			start := time.Now()
			out := o.post(ctx, e, id, body)
			pongs[i] = Pong{e.id, redactURL(e.url), time.Since(start), out.kind == delivered, out.class, out.failure}
			if out.kind == delivered {
				e.resume(time.Now())
			}
		})
	}
	pings.Wait()
	return pongs, nil
}
