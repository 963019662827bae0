package session

import (
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// proposalTimeout is how long the gateway's own offer is valid (WHEP section 4.3.2).
const proposalTimeout = 30 * time.Second

// proposal is the transport of a viewer that was sent the gateway's own offer. It holds
// only the offer until the answer arrives, and then delegates to an ordinary viewer
// transport.
type proposal struct {
	t         *Table
	s         *Session
	connected func(*egress.Viewer, []negotiate.ViewerSection)
	deadline  time.Time
	limiter   *rate.Limiter

	mu     sync.Mutex          // guards the fields below; taken before the mux's lock and Session.mu
	draft  *negotiate.Proposal // nil once answered
	viewer *transport.Viewer   // nil until answered
	closed bool
}

// ProposeViewer opens a viewer session with the gateway's own offer for the codecs in
// setup.Prefer. The client must PATCH its answer within 30 s. ProposeViewer returns
// ErrClosed if the Table is closing and ErrTooMany if it is full. The Closed callback
// may run before ProposeViewer returns.
func (t *Table) ProposeViewer(setup ViewerSetup) (*Session, error) {
	s := t.newSession(setup.ID, RoleViewer, setup.Labels, setup.Closed)
	s.from, s.near, s.diagnose = setup.Remote, setup.Near, setup.Diagnose
	d, text, err := negotiate.NewProposal(t.viewerGroup.NewAnswerConfig(s.peer(), setup.Prefer))
	if err != nil {
		return nil, err
	}
	p := &proposal{
		t: t, s: s, connected: setup.Connected, draft: d,
		deadline: s.since.Add(t.proposalTimeout),
		limiter:  rate.NewLimiter(patchRate, patchBurst),
	}
	return s, t.add(s, p, text)
}

// WriteCounterOffer responds to a POST with 406 and the gateway's own offer (WHEP
// section 4.3.2).
func (t *Table) WriteCounterOffer(w http.ResponseWriter, s *Session) error {
	// The format rounds down to a second, so a client that meets this time is not late.
	until := s.since.Add(t.proposalTimeout).UTC().Format(http.TimeFormat)
	w.Header().Set("Location", t.SessionURL(s.ID()))
	w.Header().Set("ETag", s.ETag())
	return writeICE(w, http.StatusNotAcceptable, typeSDP+`; valid-until="`+until+`"`, s.Answer())
}

// patch handles the PATCH that carries the answer, and responds with 204. If the offer
// has already been answered, handled is false and the caller treats the request as an
// ordinary PATCH.
func (p *proposal) patch(w http.ResponseWriter, r *http.Request) (handled bool, err error) {
	d := p.pending()
	switch {
	case d == nil:
		return false, nil
	case time.Now().After(p.deadline):
		p.s.end(diagnosis.CauseUnanswered)
		return true, ErrNotFound
	case !p.limiter.Allow():
		w.Header().Set("Retry-After", "1")
		return true, ErrRateLimited
	case hasMediaType(r, typeFragment):
		return true, ErrUnanswered
	case !hasMediaType(r, typeSDP):
		w.Header().Set("Accept-Patch", typeSDP)
		return true, ErrMediaType
	}
	body, err := readBody(w, r, negotiate.ProblemMalformed)
	if err != nil {
		return true, err
	}
	// There is only one offer, so If-Match is optional (WHEP section 4.3.2 does not
	// require it).
	if match := r.Header.Values("If-Match"); len(match) > 0 {
		if _, err := precondition(match, p.s.ETag()); err != nil {
			return true, err
		}
	}
	answer, sections, err := d.ParseAnswer(body)
	if err != nil {
		return true, err
	}
	if err := p.accept(d, answer, sections); err != nil {
		return true, err
	}
	w.Header().Set("ETag", p.s.ETag())
	w.WriteHeader(http.StatusNoContent)
	return true, nil
}

// accept creates the viewer transport that the answer describes.
func (p *proposal) accept(d *negotiate.Proposal, answer *negotiate.Offer, sections []negotiate.ViewerSection) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return ErrNotFound
	case p.draft == nil: // a concurrent answer was accepted first
		return ErrAnswered
	}
	p.s.setRemoteDescription(answer)
	// An answer must be active or passive (RFC 8842 section 5.3). If it is neither,
	// waiting for the viewer's ClientHello works more often.
	active := answer.Setup == "passive"
	p.viewer, p.draft = p.t.openViewer(p.s, answer, d.Config, sections, active, p.connected, nil), nil
	return nil
}

// pending returns the unanswered offer, or nil once it has been answered.
func (p *proposal) pending() *negotiate.Proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.draft
}

// answered returns the viewer transport, or nil before the answer.
func (p *proposal) answered() *transport.Viewer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.viewer
}

// Restart implements mediaTransport.
func (p *proposal) Restart(remote negotiate.Credentials) (negotiate.Credentials, error) {
	if v := p.answered(); v != nil {
		return v.Restart(remote)
	}
	return negotiate.Credentials{}, ErrUnanswered
}

// Sweep implements mediaTransport.
func (p *proposal) Sweep(now time.Time) {
	if v := p.answered(); v != nil {
		v.Sweep(now)
	} else if now.After(p.deadline) {
		p.s.end(diagnosis.CauseUnanswered)
	}
}

// Close implements mediaTransport.
func (p *proposal) Close() {
	p.mu.Lock()
	p.closed = true
	v := p.viewer
	p.mu.Unlock()
	if v != nil {
		v.Close()
	}
}

// answerNoticeAfter is how long a viewer may take to answer before this is reported as
// a problem. Many viewers first gather candidates for several seconds.
const answerNoticeAfter = 10 * time.Second

// Diagnose implements mediaTransport.
func (p *proposal) Diagnose(now time.Time) diagnosis.Cause {
	if v := p.answered(); v != nil {
		return v.Diagnose(now)
	}
	if now.Sub(p.s.since) < answerNoticeAfter {
		return ""
	}
	return diagnosis.CauseUnanswered
}

// Refine implements mediaTransport.
func (p *proposal) Refine(c diagnosis.Cause, now time.Time) diagnosis.Cause {
	if v := p.answered(); v != nil {
		return v.Refine(c, now)
	}
	return c
}

// Usage implements mediaTransport.
func (p *proposal) Usage() transport.Usage {
	if v := p.answered(); v != nil {
		return v.Usage()
	}
	return transport.Usage{}
}

// Info implements mediaTransport.
func (p *proposal) Info() transport.Info {
	if v := p.answered(); v != nil {
		return v.Info()
	}
	return transport.Info{Viewer: &egress.ViewerStats{}}
}
