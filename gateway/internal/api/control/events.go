package control

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
)

// Events serves a room's events and messages.
type Events struct {
	Locate       *api.Locator
	Node         *node.Node
	Access       *access.Authority
	Placer       *placement.Placer
	Hub          *events.Hub
	Participants *room.Participants
	RoomRate     *ratelimit.Rooms
	Streams      *ratelimit.Streams
}

// Routes returns the routes of events and messages.
func (h *Events) Routes() []api.Route {
	routes := []api.Route{
		{Method: "GET", Path: "/v1/rooms/:room/events", Auth: h.occupant, Handler: h.stream},
		{Method: "GET", Path: "/v1/rooms/:room/messages", Auth: h.occupant, Handler: h.listMessages},
		{Method: "POST", Path: "/v1/rooms/:room/messages", Auth: h.occupant, Handler: h.postMessage, Query: participantQuery(), Accepts: api.JSON, Consistency: api.Local},
	}
	for i := range routes {
		routes[i].Location, routes[i].Place, routes[i].Origin = h.Locate.RoomOwner, h.claimRoom, api.MarkedOrigins
	}
	return append(routes, h.participantRoutes()...)
}

// participant accepts a caller with any part in the room. An event ticket can stand in
// for a room token.
func participant(a *access.Authority, r *api.Request) (err error) {
	r.Credentials.EventTicket = r.URL.Query().Get(api.TicketParam)
	r.Caller, err = a.Enter(r.Context(), r.Credentials, r.Room(), auth.Subscribe, auth.Publish, auth.Moderate, auth.Admin)
	return err
}

// claimRoom gives an ownerless room an owner and serves the request there. Otherwise
// each node would keep its own log for the room.
func (h *Events) claimRoom(w http.ResponseWriter, r *api.Request) (served bool, err error) {
	if h.Node.Owns(r.Room()) || r.Method == http.MethodHead {
		return false, nil
	}
	identity := r.Caller.Identity
	if r.Caller.Claimed { // a guest must not use up the rate of the identity that it claims
		identity = ""
	}
	if err := h.RoomRate.Take(r.Subnet(), identity); err != nil { // a claim is a registry write, too
		return false, err
	}
	owner, err := h.Placer.Claim(r.Context(), r.Room())
	if err != nil || owner.Node == h.Node.ID {
		return false, err
	}
	return h.Locate.Forward(w, r, owner.Node)
}

// stream sends a room's events as server-sent events or over a WebSocket.
func (h *Events) stream(w http.ResponseWriter, r *api.Request) error {
	if r.Method == http.MethodHead {
		events.WriteSSEHeader(w)
		return nil
	}
	release, err := h.Streams.Open(r.Subnet(), r.Room())
	if err != nil {
		return err
	}
	defer release()
	options, err := h.listenOptions(r)
	if err != nil {
		return err
	}
	listener, releasePlace, err := h.listen(r, options)
	if err != nil {
		return err
	}
	defer releasePlace()
	revoked, stopWatching := h.Access.WatchRoom(r.Caller, r.Room(), options.Join != nil)
	defer stopWatching()
	if !events.IsWebSocket(r.Request) {
		events.ServeSSE(w, r.Request, listener, revoked)
		return nil
	}
	events.ServeWebSocket(w, r.Request, listener, events.Socket{
		Over: revoked,
		Send: func(d events.Draft) (events.Event, error) {
			return h.send(r, d)
		},
		SetState: func(patch json.RawMessage) error {
			_, err := h.setState(r, patch)
			return err
		},
		Problem: func(err error) any { return api.DocumentOf(err) },
	})
	return nil
}

// listenOptions reads the parameters of a stream.
func (h *Events) listenOptions(r *api.Request) (o events.ListenOptions, err error) {
	query := r.URL.Query()
	// A browser that reconnects repeats the original URL, so the header is newer.
	o.LastID = cmp.Or(r.Header.Get("Last-Event-ID"), query.Get("last_event_id"))
	o.Moderator = r.Caller.Allows(r.Room(), auth.Moderate)
	o.Owner = r.Caller.Participant().Key
	o.Viewer = viewerOf(r)
	o.Holder = r.Caller.Holder(r.Room(), r.Subnet())
	switch query.Get("transient") {
	case "true":
		o.Transient = true
	case "", "false":
	default:
		return o, &events.DraftError{Detail: "transient is true or false"}
	}
	if query.Has(participantKeyParam) {
		o.Join, err = h.join(r)
	}
	return o, err
}

// listMessages returns the room's message history, oldest first.
func (h *Events) listMessages(w http.ResponseWriter, r *api.Request) error {
	state, _ := h.Hub.State(r.Room())
	return httpx.WritePage(w, r.Request, state.Messages, func(e events.Event) string { return fmt.Sprintf("%020d", e.Seq) })
}

func (h *Events) postMessage(w http.ResponseWriter, r *api.Request) error {
	var draft events.Draft
	if err := r.ReadJSON(w, &draft); err != nil {
		return err
	}
	e, err := h.send(r, draft)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, struct {
		Seq uint64 `json:"seq,omitempty"` // an addressed message has none
		events.Event
	}{e.Seq, e})
}

// send sends the caller's message.
func (h *Events) send(r *api.Request, d events.Draft) (e events.Event, err error) {
	d.From, err = participantOf(r)
	if err != nil {
		return e, err
	}
	d.Identity, d.Name, d.Claimed, d.Sender = r.Caller.Identity, r.Caller.Name, r.Caller.Claimed, senderOf(r)
	d.Holder = r.Caller.Holder(r.Room(), r.Subnet())
	return h.Hub.Send(r.Room(), d)
}

// senderOf returns the caller's key for the rate limit of messages.
func senderOf(r *api.Request) string { return r.Caller.Sender(r.Subnet()) }
