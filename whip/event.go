package whip

import (
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
)

// publisher holds the event streams and the claim of a publisher's session.
type publisher struct {
	events    sse.Session
	claim     *sfu.Claim
	isResumed atomic.Bool // until its client opens an event stream
}

// advertisedEvents are the event types of a publisher's session. WHIP does not define
// events, so they are announced in the same way as those of WHEP.
var advertisedEvents = []sse.Type{sse.Reconnect, eventDemand}

// eventDemand reports the best layer that any viewer needs, so that the publisher can
// switch off higher ones. Its data is {"rid":"h"}, with a null rid if no video is
// needed.
const eventDemand sse.Type = "demand"

func (p *publisher) demand() any {
	var d struct {
		RID *string `json:"rid"`
	}
	if rid, needed := p.claim.Demand(); needed {
		d.RID = &rid
	}
	return d
}

// Events returns the event streams of a publisher's session, or session.ErrNotFound.
func (e *Endpoint) Events(id string) (*sse.Session, error) {
	p, err := e.publishers.Find(id)
	if err != nil {
		return nil, err
	}
	// A client that reads events has seen its node go, and may be opening a new session already.
	if p.isResumed.Swap(false) {
		p.claim.Yield()
	}
	return &p.events, nil
}

// Reconnect asks a publisher to open a new session at url and then end this one. An
// empty url means the original endpoint. For a limited time, the new session may
// replace this one. notified reports whether a client is reading the event now; if not,
// the next reader gets it. The error is session.ErrNotFound if there is no such
// publisher.
func (e *Endpoint) Reconnect(id, url string) (notified bool, err error) {
	p, err := e.publishers.Find(id)
	if err != nil {
		return false, err
	}
	p.claim.Yield()
	return p.events.Reconnect(sse.Move{URL: url})
}
