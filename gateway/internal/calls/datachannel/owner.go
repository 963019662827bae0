package datachannel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room/roomlog"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	pathFollow = "/node/messages/follow" // streams a room's messages
	pathSend   = "/node/messages/send"   // adds one

	firstRetry, maxRetry = 50 * time.Millisecond, 2 * time.Second
)

// owner reaches the log of a room, on this node or another.
type owner struct {
	node    *node.Node
	rpc     *noderpc.RPC
	roomLog *roomlog.Log
	problem func(error) any
	log     *slog.Logger
}

type followRequest struct {
	Room   string `json:"room"`
	LastID string `json:"last_id"`
}

// sendRequest is a message with the fields of its sender, which a Draft does not encode.
type sendRequest struct {
	Room     string       `json:"room"`
	Draft    events.Draft `json:"draft"`
	Body     []byte       `json:"body"` // replaces Draft.Body, which would grow when it is encoded
	Identity string       `json:"identity"`
	Name     string       `json:"name"`
	Claimed  bool         `json:"claimed"`
	Sender   string       `json:"sender"`

	Holder fairshare.Holder `json:"holder"`
}

// sendResponse has one of its fields.
type sendResponse struct {
	Event   *events.Event   `json:"event,omitempty"`
	Problem json.RawMessage `json:"problem,omitempty"`
}

// remoteError is the problem document with which another node refused a message.
type remoteError struct{ document json.RawMessage }

func (e *remoteError) Error() string { return "datachannel: the owner refused: " + string(e.document) }

func newOwner(cfg Config) *owner {
	o := &owner{node: cfg.Node, rpc: cfg.RPC, roomLog: cfg.RoomLog, problem: cfg.Problem, log: cfg.Log}
	noderpc.HandleStream(cfg.RPC, pathFollow, o.followLocal)
	noderpc.HandleStream(cfg.RPC, pathSend, o.serveSend)
	return o
}

// problemOf converts an error to the JSON object that a client receives.
func (o *owner) problemOf(err error) any {
	if remote, ok := errors.AsType[*remoteError](err); ok {
		return remote.document
	}
	return o.problem(err)
}

// follow passes a room's messages to add until the room ends or ctx is done. It follows
// the log from owner to owner.
func (o *owner) follow(ctx context.Context, room string, add func(events.MessageBatch)) {
	request, failures := followRequest{Room: room}, 0
	for {
		var err error
		stream := &logStream{add: add, lastID: request.LastID}
		receive := func(b events.MessageBatch) { failures = 0; stream.receive(b) }
		if id, remote := o.node.RemoteOwner(room); remote {
			err = noderpc.Stream(ctx, o.rpc, id, pathFollow, request, receive)
		} else {
			err = o.followLocal(ctx, request, func(b events.MessageBatch) error { receive(b); return nil })
		}
		var ended bool
		request.LastID, ended = stream.close()
		if ended || ctx.Err() != nil {
			return
		}
		o.log.Debug("following a room's messages again", "room", room, "err", err)
		failures++
		if retry.Sleep(ctx, retry.Backoff(firstRetry, maxRetry, failures)) != nil {
			return
		}
	}
}

func (o *owner) followLocal(ctx context.Context, r followRequest, send func(events.MessageBatch) error) error {
	if err := o.checkOwned(ctx, r.Room); err != nil {
		return err
	}
	return o.roomLog.Hub.FollowMessages(ctx, r.Room, r.LastID, send)
}

// checkOwned waits while a room is moving, and returns noderpc.ErrNotOwner unless this
// node then owns it.
func (o *owner) checkOwned(ctx context.Context, room string) error {
	if err := o.roomLog.WaitReleased(ctx, room); err != nil {
		return err
	}
	if !o.node.Owns(room) {
		return noderpc.ErrNotOwner
	}
	return nil
}

// send adds a message to its room's log. It tries again only if no owner has seen the
// message, so that none is posted twice.
func (o *owner) send(ctx context.Context, r sendRequest) (e events.Event, err error) {
	ctx, cancel := context.WithTimeout(ctx, noderpc.CallTimeout)
	defer cancel()
	for failures := 1; ; failures++ {
		if id, remote := o.node.RemoteOwner(r.Room); remote {
			e, err = o.sendRemote(ctx, id, r)
		} else {
			e, err = o.sendLocal(ctx, r)
		}
		if !errors.Is(err, noderpc.ErrNotOwner) {
			return e, err
		}
		if retry.Sleep(ctx, retry.Backoff(firstRetry, maxRetry, failures)) != nil {
			return e, fmt.Errorf("%w: the room has no owner", noderpc.ErrUnreachable)
		}
	}
}

func (o *owner) sendRemote(ctx context.Context, id string, r sendRequest) (events.Event, error) {
	var response sendResponse
	switch err := noderpc.Stream(ctx, o.rpc, id, pathSend, r, func(got sendResponse) { response = got }); {
	case response.Event != nil:
		return *response.Event, nil
	case response.Problem != nil:
		return events.Event{}, &remoteError{response.Problem}
	case err != nil:
		return events.Event{}, err
	}
	return events.Event{}, noderpc.ErrUnreachable
}

func (o *owner) sendLocal(ctx context.Context, r sendRequest) (events.Event, error) {
	if err := o.checkOwned(ctx, r.Room); err != nil {
		return events.Event{}, err
	}
	d := r.Draft
	d.Body, d.Identity, d.Name, d.Claimed, d.Sender = r.Body, r.Identity, r.Name, r.Claimed, r.Sender
	d.Holder = r.Holder
	return o.roomLog.Hub.Send(r.Room, d)
}

// serveSend handles pathSend.
func (o *owner) serveSend(ctx context.Context, r sendRequest, respond func(sendResponse) error) error {
	e, err := o.sendLocal(ctx, r)
	switch {
	case err == nil:
		return respond(sendResponse{Event: &e})
	case errors.Is(err, noderpc.ErrNotOwner):
		return err
	}
	document, err := json.Marshal(o.problem(err))
	if err != nil {
		return fmt.Errorf("datachannel: encode a problem: %w", err)
	}
	return respond(sendResponse{Problem: document})
}
