package control

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Rooms serves /v1/rooms.
type Rooms struct {
	Locate  *api.Locator
	Access  *access.Authority
	Service *room.Service
	SFU     *sfu.Rooms
	BaseURL string
	// The base URLs of the other protocols, such as rtmp://host:1935; "" if off.
	RTMPURL, SRTURL, RTSPURL string
	// Transcoder decides the warnings about HLS.
	Transcoder room.Transcoder
}

// Routes returns the routes of rooms.
func (h *Rooms) Routes() []api.Route {
	const path = "/v1/rooms/:room"
	owner := h.Locate.PreferRoomOwner
	return []api.Route{
		{Method: "GET", Path: "/v1/rooms", Auth: api.InSomeRoom(auth.Admin), Handler: h.list},
		{Method: "POST", Path: "/v1/rooms", Auth: api.InSomeRoom(auth.Admin), Handler: h.create},
		{Method: "GET", Path: path, Location: owner, Auth: api.InRoom(auth.Admin), Handler: h.get},
		{Method: "PATCH", Path: path, Location: owner, Auth: api.InRoom(auth.Admin, auth.Moderate), Handler: h.update},
		{Method: "DELETE", Path: path, Location: owner, Auth: api.InRoom(auth.Admin), Handler: h.delete},
	}
}

// roomRequest is the body of a POST or PATCH.
type roomRequest struct {
	room.Change
	roomReadOnly
}

// parseSpan returns the span of the requested page and one more item, which shows
// whether there is a next page.
func parseSpan(r *api.Request) (noderpc.Span, error) {
	limit, after, err := httpx.ParsePage(r.Request)
	return noderpc.Span{After: after, Count: limit + 1}, err
}

func (h *Rooms) create(w http.ResponseWriter, r *api.Request) error {
	var body roomRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	roomName := strings.ToLower(rand.Text()[:10])
	if body.Name.Set && !body.Name.Null {
		roomName = body.Name.Value
	}
	if !name.Valid(roomName) {
		return problem.InvalidField("name must be 1 to 64 of A-Z a-z 0-9 . _ - and must not begin with a dot.")
	}
	if h.Access.IsSecretRoom(r.Context(), roomName, r.Credentials.Token) {
		return problem.InvalidField("name must not be a key, because viewers see it.")
	}
	if !r.Caller.Allows(roomName, auth.Admin) {
		return access.MissingGrant(roomName, auth.Admin)
	}
	if err := checkNames(h.Access, r, body.publicationNames()); err != nil {
		return err
	}
	if err := h.checkNew(r, roomName, body); err != nil {
		return err
	}
	request, err := idempotentRequest(w, r)
	if err != nil {
		return err
	}
	if err := h.Access.Storage.CheckNewRoom(r.Caller, roomName, request); err != nil {
		return err
	}
	body.Holder, body.Author = r.Caller.HolderName(roomName), authorOf(r)
	created, replayed, err := h.Service.Create(r.Context(), creatorOf(r), request, roomName, body.Change)
	h.Access.Storage.ChargeRoomRequest(roomName, request)
	if err != nil {
		return err
	}
	h.Access.NoteTenant(r.Caller, roomName)
	w.Header().Set("Location", h.BaseURL+"/v1/rooms/"+created.Name)
	if replayed {
		w.Header().Set("Idempotency-Replayed", "true")
	}
	return h.write(w, r, http.StatusCreated, created)
}

func creatorOf(r *api.Request) room.Creator {
	return room.Creator{Subnet: r.Subnet(), Identity: r.Caller.Identity}
}

func authorOf(r *api.Request) room.Author {
	return room.Author{Identity: r.Caller.Identity, Subnet: r.Subnet()}
}

func (h *Rooms) get(w http.ResponseWriter, r *api.Request) error {
	settings, err := h.Service.Find(r.Room())
	if err != nil {
		return err
	}
	return h.write(w, r, http.StatusOK, settings)
}

// update needs the grant admin, except for a change of only the lock and what is on air.
func (h *Rooms) update(w http.ResponseWriter, r *api.Request) error {
	var body roomRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	if err := checkNames(h.Access, r, body.publicationNames()); err != nil {
		return err
	}
	if !r.Caller.Allows(r.Room(), auth.Admin) && (!body.IsModeration() || body.hasReadOnly()) {
		return access.MissingGrant(r.Room(), auth.Admin)
	}
	if body.Name.Set && body.Name.Value != r.Room() {
		return problem.InvalidField("A room cannot be renamed.")
	}
	if err := h.reconcile(r, r.Room(), &body); err != nil {
		return err
	}
	if err := h.Access.Storage.CheckMembers(r.Caller, r.Room(), body.Members.Value); err != nil {
		return err
	}
	if body.DVR.Set && !body.DVR.Null {
		if err := h.Access.Storage.CheckDVR(r.Caller, r.Room()); err != nil {
			return err
		}
	}
	locks := body.Locked.Value || body.WaitingRoom.Value || body.Password.Value != ""
	if err := checkRegistering(r, h.Service, h.Access.Storage, locks); err != nil {
		return err
	}
	body.Holder, body.Author = r.Caller.HolderName(r.Room()), authorOf(r)
	updated, err := h.Service.Update(r.Context(), r.Room(), body.Change, preconditions(r.Header))
	if err != nil {
		return err
	}
	h.Access.NoteTenant(r.Caller, r.Room()) // it may have turned dvr on
	return h.write(w, r, http.StatusOK, updated)
}

// checkRegistering applies the quota of rooms to a change that would register an implicit room.
func checkRegistering(r *api.Request, rooms *room.Service, storage *access.Storage, locks bool) error {
	switch settings, _ := rooms.Find(r.Room()); { // the change reports a missing room
	case settings.Name == "" || settings.Revision != 0:
		return nil
	case locks:
		return storage.CheckLockOfImplicit(r.Caller, r.Room())
	default:
		return storage.CheckNewRoom(r.Caller, r.Room(), cluster.Request{})
	}
}

func (h *Rooms) delete(w http.ResponseWriter, r *api.Request) error {
	return noContent(w, h.Service.Delete(r.Context(), authorOf(r), r.Room(), preconditions(r.Header)))
}

// noContent responds with 204 if err is nil, and returns err.
func noContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// write responds with a room and its ETag, or with 304 if the client has that version.
func (h *Rooms) write(w http.ResponseWriter, r *api.Request, status int, settings cluster.Room) error {
	info, _ := h.SFU.Info(settings.Name) // zero if the room has ended since
	body, err := json.Marshal(h.view(settings, h.Service.StateOf(info), h.urlsFor(r)(settings.Name)))
	if err != nil {
		return fmt.Errorf("encode room: %w", err)
	}
	etag := entityTag(settings.Revision, body)
	w.Header().Set("ETag", etag)
	if (r.Method == http.MethodGet || r.Method == http.MethodHead) && preconditions(r.Header).notModified(etag) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	return httpx.WriteJSON(w, status, json.RawMessage(body))
}
