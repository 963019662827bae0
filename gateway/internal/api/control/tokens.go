package control

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Tokens issues room tokens, and describes a token to its holder.
type Tokens struct {
	Locate     *api.Locator
	Access     *access.Authority
	Passwords  *ratelimit.Passwords
	ICEServers *iceserver.List
	SFU        *sfu.Rooms
	BaseURL    string
	RTMPURL    string // "" if callers cannot publish by RTMP
	FFmpeg     *ffmpeg.Tool
}

// Routes returns the routes of tokens.
func (h *Tokens) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/me", Auth: api.Authenticated, Handler: h.me, Origin: api.AnyOrigin},
		// The credentials of a join can be in its body, so the handler checks them.
		{Method: "POST", Path: "/v1/rooms/:room/join", Location: h.Locate.RoomOwner, Auth: api.Public, Handler: h.join, Query: []string{"pass_lock"}, Origin: api.AnyOrigin, Accepts: api.JSON, Consistency: api.PreferCurrent},
	}
}

type callerView struct {
	Authentication bool         `json:"authentication"`
	Identity       string       `json:"identity"`
	Name           string       `json:"name"`
	Grants         []auth.Grant `json:"grants"`
	FFmpeg         bool         `json:"ffmpeg"`
	RTMP           string       `json:"rtmp,omitempty"`
}

// me returns the caller's grants in one room, or those that it has in any room, and what
// the node offers to encoders.
func (h *Tokens) me(w http.ResponseWriter, r *api.Request) error {
	room := r.URL.Query().Get("room")
	if room != "" && !name.Valid(room) {
		return problem.Newf("query-malformed", "room must be a valid room name, or absent.")
	}
	view := callerView{Authentication: h.Access.Enabled(), Identity: r.Caller.Identity, Name: r.Caller.Name, Grants: []auth.Grant{}}
	_, err := h.FFmpeg.Path()
	view.FFmpeg, view.RTMP = err == nil, r.Rebase(h.RTMPURL)
	for _, grant := range []auth.Grant{auth.Publish, auth.Subscribe, auth.Record, auth.Moderate, auth.Admin, auth.Call} {
		if room == "" && r.Caller.AllowsSomewhere(grant) || room != "" && r.Caller.Allows(room, grant) {
			view.Grants = append(view.Grants, grant)
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, view)
}

type joinRequest struct {
	Identity string `json:"identity"`
	Name     string `json:"name"`
	Password string `json:"password"`
	Invite   string `json:"invite"`
	Previous string `json:"previous"`
}

// joinResponse has everything that a client needs to publish and play.
type joinResponse struct {
	Token      string                   `json:"token"`
	Expires    httpx.Time               `json:"expires"`
	Identity   string                   `json:"identity"`
	Name       string                   `json:"name"`
	Grants     []auth.Grant             `json:"grants"`
	WHIP       string                   `json:"whip"`
	WHEP       []publicationURL         `json:"whep"`
	Program    string                   `json:"program"` // the WHEP URL of the room's program
	Events     string                   `json:"events"`
	Messages   string                   `json:"messages"`
	ICEServers []iceserver.RTCIceServer `json:"ice_servers"`
	callSettings
}

type publicationURL struct {
	Publication string `json:"publication"`
	URL         string `json:"url"`
}

// join issues a room token.
func (h *Tokens) join(w http.ResponseWriter, r *api.Request) error {
	var body joinRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	if err := checkNames(h.Access, r, map[string]string{"identity": body.Identity, "name": body.Name}); err != nil {
		return err
	}
	room := r.Room()
	request := access.JoinRequest{Room: room, Identity: body.Identity, Name: body.Name, Invite: body.Invite, Previous: body.Previous, Credentials: r.Credentials}
	switch r.URL.Query().Get("pass_lock") { // not in the body, where nodes of 0.6.0 would refuse it
	case "true":
		request.PassLock = true
	case "", "false":
	default:
		return problem.Newf("query-malformed", "pass_lock must be true or false.")
	}
	if body.Password != "" {
		request.Password = func(hash string) (bool, error) { return h.checkPassword(r, hash, body.Password) }
	}
	joined, err := h.Access.Join(r.Context(), request)
	if err != nil {
		return err
	}
	if joined.WaitingTicket != "" {
		return h.writeWaiting(w, r, joined)
	}
	return h.writeJoined(w, r, joined)
}

// writeJoined responds with a room token.
func (h *Tokens) writeJoined(w http.ResponseWriter, r *api.Request, joined access.Joined) error {
	room, base := r.Room(), r.Rebase(h.BaseURL)
	roomURL, whepURL := base+"/v1/rooms/"+room, base+"/whep/"+room
	response := joinResponse{
		Token: joined.Token, Expires: httpx.Time(joined.Expires), Identity: joined.Identity, Name: joined.Name, Grants: joined.Grants,
		WHIP: base + "/whip/" + room + "/" + access.PublicationOf(joined.Identity), WHEP: []publicationURL{}, Program: whepURL,
		Events: roomURL + "/events?" + url.Values{api.TicketParam: {joined.EventTicket}}.Encode(), Messages: roomURL + "/messages",
		ICEServers: h.ICEServers.ForBrowser(r.Request), callSettings: callSettingsOf(joined.Room),
	}
	info, err := h.SFU.Info(room)
	if err != nil && !errors.Is(err, sfu.ErrRoomNotFound) {
		return err
	}
	for _, pub := range info.Publications {
		if pub.Live {
			response.WHEP = append(response.WHEP, publicationURL{pub.Name, whepURL + "/" + pub.Name})
		}
	}
	return httpx.WriteJSON(w, http.StatusCreated, response)
}

// checkPassword compares a password with a hash, within the limits on wrong attempts.
func (h *Tokens) checkPassword(r *api.Request, hash, password string) (bool, error) {
	finish, err := h.Passwords.Begin(r.Context(), r.Subnet(), r.Room())
	if err != nil {
		return false, err
	}
	correct, err := auth.CheckPassword(r.Context(), hash, password)
	finish(correct || err != nil) // after an error, no hash was computed
	return correct, err
}
