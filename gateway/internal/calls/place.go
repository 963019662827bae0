package calls

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

const (
	maxCallees = 32
	maxData    = 1 << 10 // bytes
	maxStored  = 8 << 10 // bytes of a new call as JSON; only escapes can take it beyond that
	maxPlaced  = 32      // active calls of one caller
	maxActive  = 20_000  // in the cluster

	defaultTimeout = 30 * time.Second
	minTimeout     = time.Second
	maxTimeout     = 2 * time.Minute
)

// Request asks for a new call.
type Request struct {
	To      []string        `json:"to"`
	Direct  string          `json:"direct"`
	Timeout *int64          `json:"timeout_ms"`
	Data    json.RawMessage `json:"data"`

	// The handler sets these.
	From        string          `json:"-"`
	Name        string          `json:"-"`
	Idempotency cluster.Request `json:"-"`
	// Authorize returns an error if the caller may not ring the callees.
	Authorize func(ctx context.Context, callees []string) error `json:"-"`
}

// record validates the request and returns its call.
func (q *Request) record(node string) (*record, error) {
	timeout := defaultTimeout.Milliseconds()
	if q.Timeout != nil {
		timeout = *q.Timeout
	}
	if string(q.Data) == "null" {
		q.Data = nil
	}
	switch {
	case len(q.To) == 0 || len(q.To) > maxCallees:
		return nil, problem.InvalidField("to must have 1 to %d identities.", maxCallees)
	case slices.ContainsFunc(q.To, func(identity string) bool { return !access.ValidIdentity(identity) }):
		return nil, problem.InvalidField("to must hold identities of 1 to %d bytes, without control characters and without spaces around them.", access.MaxIdentity)
	case slices.Contains(q.To, q.From):
		return nil, problem.InvalidField("to must not contain the caller's own identity.")
	case timeout < minTimeout.Milliseconds() || timeout > maxTimeout.Milliseconds():
		return nil, problem.InvalidField("timeout_ms must be %d to %d.", minTimeout.Milliseconds(), maxTimeout.Milliseconds())
	case len(q.Data) > maxData || len(q.Data) > 0 && q.Data[0] != '{':
		return nil, problem.InvalidField("data must be a JSON object of at most %d bytes.", maxData)
	}
	if err := q.checkForwarded(); err != nil {
		return nil, err
	}
	now := time.Now().UTC()
	r := &record{
		ID: access.NewCallID(), Node: node, State: Ringing, Version: 1, Name: q.Name, Parties: []Party{{q.From, Accepted}},
		Direct: q.Direct == directAuto, Data: q.Data, Created: now, Expires: now.Add(time.Duration(timeout) * time.Millisecond),
	}
	for _, identity := range q.To {
		if r.party(identity) == nil {
			r.Parties = append(r.Parties, Party{identity, Ringing})
		}
	}
	if stored, _ := jsonbody.Marshal(r); len(stored) > maxStored { // store reports an error
		return nil, problem.InvalidField("to and data take %d bytes as JSON, and the limit of a call is %d.", len(stored), maxStored)
	}
	return r, checkDirect(q.Direct)
}

// checkForwarded makes sure that the callees can parse and show what they get from the caller.
func (q *Request) checkForwarded() (err error) {
	for _, identity := range q.To {
		if err := access.CheckDisplayed("to", identity); err != nil {
			return err
		}
	}
	if len(q.Data) > 0 {
		q.Data, err = jsonbody.Portable("data", jsonbody.ClampNumbers(q.Data))
	}
	if invalid, ok := errors.AsType[*jsonbody.Error](err); ok {
		return problem.InvalidField("%s.", invalid.Detail)
	}
	return err
}

// Place rings the callees. If the only callee is ringing the caller at that moment, Place
// accepts and returns that call instead.
func (s *Service) Place(ctx context.Context, q Request) (Call, error) {
	r, err := q.record(s.cfg.Node)
	if err != nil {
		return Call{}, err
	}
	callees := r.in(Ringing)
	if err := s.admit(ctx, q, callees); err != nil {
		return Call{}, err
	}
	if c, ok := s.acceptCrossing(ctx, r); ok {
		return c, nil
	}
	if !s.cfg.CanPush && len(s.cfg.Presence.Offline(callees)) == len(callees) {
		r.finish(Unavailable)
	}
	ctx = context.WithoutCancel(ctx) // as in update
	stored, err := s.store(ctx, q.Idempotency, r)
	if err != nil {
		return Call{}, err
	}
	if stored.ID != r.ID { // the result of an earlier request with the same key
		return s.Get(ctx, stored.ID, q.From)
	}
	s.report("", stored)
	// This node now has every earlier write. Of two calls that were placed at once, the
	// later one therefore finds the earlier.
	if c, ok := s.acceptCrossing(ctx, stored); ok {
		if _, err := s.HangUp(ctx, r.ID, q.From); err != nil {
			s.cfg.Log.Warn("the second of two crossing calls goes on ringing", "call", r.ID, "err", err)
		}
		return c, nil
	}
	return stored.viewFor(q.From), nil
}

// admit checks the limits and the permission. The caller's rate also limits requests to
// the auth webhook, and a refused call does not count against its callees.
func (s *Service) admit(ctx context.Context, q Request, callees []string) error {
	if err := s.rate.TakeCaller(q.From); err != nil {
		return err
	}
	if err := q.Authorize(ctx, callees); err != nil {
		return err
	}
	switch placed, total := s.index.placedBy(q.From); {
	case placed >= maxPlaced:
		return problem.Newf("too-many-calls", "A caller can have %d calls that are ringing or accepted. Hang up one.", maxPlaced)
	case s.finished.bytesOf(q.From) >= maxFinishedBytes:
		return problem.Newf("too-many-calls", "This caller's finished calls of the last 10 minutes take %d KiB, which is the limit. Use fewer callees or less data.", maxFinishedBytes>>10)
	case total >= maxActive:
		return problem.Newf("overloaded", "The limit of %d calls that are ringing or accepted is reached.", maxActive)
	}
	return s.rate.TakeCallees(callees)
}

// acceptCrossing accepts an earlier call in the opposite direction of r, if one is ringing.
func (s *Service) acceptCrossing(ctx context.Context, r *record) (Call, bool) {
	id, found := s.index.crossing(r)
	if !found {
		return Call{}, false
	}
	c, err := s.act(ctx, id, r.caller(), func(earlier *record) error { return earlier.accept(r.caller(), r.Direct) })
	return c, err == nil
}
