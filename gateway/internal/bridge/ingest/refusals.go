package ingest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// maxRefusals is the number of rooms whose last refusal a node remembers.
const maxRefusals = 1024

// Refusal says why an encoder could not publish.
type Refusal struct {
	Time                      time.Time
	Protocol, Problem, Detail string
}

// refusals holds the last Refusal of each room.
type refusals struct {
	mu     sync.Mutex
	byRoom map[string]Refusal
}

func (r *refusals) set(room string, refusal Refusal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byRoom == nil {
		r.byRoom = map[string]Refusal{}
	}
	r.byRoom[room] = refusal
	if len(r.byRoom) > maxRefusals {
		byTime := func(a, b string) int { return r.byRoom[a].Time.Compare(r.byRoom[b].Time) }
		delete(r.byRoom, slices.MinFunc(slices.Collect(maps.Keys(r.byRoom)), byTime))
	}
}

func (r *refusals) forget(room string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byRoom, room)
}

// refuse tells an encoder the reason, and remembers it for the administrators of a permanent room.
func (s *Service) refuse(e bridge.Encoder, err error) {
	r, stages := e.Request(), s.cfg.Stages
	reason, _ := stages.ProblemOf(err)
	if s.mayNameApplication(r) && (reason.Name == "invalid-token" || reason.Name == "publication-busy") {
		err = &problem.Error{Type: reason.Name, Detail: explainRoom(r.Room)}
	}
	status, text := stages.Refuse(r.Protocol, session.RolePublisher, r.Room, r.Remote, err)
	if status == reason.Status { // otherwise the caller has failed too often
		s.NoteEncoder(r.Room, r.Protocol, reason.Name, text)
	}
	e.Refuse(status, text)
}

// NoteEncoder remembers why an encoder of a permanent room was refused. An empty reason
// means that it was accepted.
func (s *Service) NoteEncoder(room, protocol, reason, detail string) {
	if reason == "" {
		s.refusals.forget(room)
	} else if settings, permanent := s.cfg.Stages.Node.Registry.Room(room); permanent {
		s.refusals.set(settings.Name, Refusal{Time: time.Now(), Protocol: protocol, Problem: reason, Detail: detail})
	}
}

// LastRefusal returns that of a room, unless this node has accepted an encoder for it since.
func (s *Service) LastRefusal(room string) (Refusal, bool) {
	settings, permanent := s.cfg.Stages.Node.Registry.Room(room)
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	r, ok := s.refusals.byRoom[room]
	return r, ok && permanent && !r.Time.Before(settings.Created) // not that of an earlier room with this name
}

// explain notes that the stream of an accepted encoder is refused, if that is why it ends. An encoder
// whose codec is refused is also told so. explain then waits for it to close, because the reset of a
// connection with unread input could overtake the text.
func (s *Service) explain(ctx context.Context, request bridge.Request, r bridge.Reader, cause diagnosis.Cause) {
	if cause != diagnosis.CauseVideoCodec && cause != diagnosis.CauseMalformed {
		return
	}
	advice, _ := cause.Advice()
	text := advice.Title + " " + advice.ForPublisher()
	s.NoteEncoder(request.Room, request.Protocol, string(cause), text)
	if e, ok := r.(bridge.Explainer); ok && cause == diagnosis.CauseVideoCodec {
		e.Explain(text)
		_ = retry.Sleep(ctx, time.Second) // ctx ends with the connection
	}
}
