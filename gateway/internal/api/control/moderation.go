package control

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Moderation serves a moderator's actions on a whole call and on its participants.
type Moderation struct {
	Locate       *api.Locator
	Rooms        *room.Service
	Muter        *room.Muter
	Participants *room.Participants
	Recordings   *record.Requests
}

// Routes returns the routes of moderation.
func (h *Moderation) Routes() []api.Route {
	const path = "/v1/rooms/:room"
	moderator := api.InRoom(auth.Moderate)
	return []api.Route{
		{Method: "POST", Path: path + "/mute", Location: h.Locate.RoomOwner, Auth: moderator, Handler: h.mute, Accepts: api.JSON, Consistency: api.PreferCurrent},
		{Method: "DELETE", Path: path + "/participants/:participant", Location: h.Locate.RoomOwner, Auth: moderator, Handler: h.remove, Consistency: api.PreferCurrent},
		{Method: "POST", Path: path + "/end", Location: h.Locate.PreferRoomOwner, Auth: api.InRoom(auth.Moderate, auth.Admin), Handler: h.end, Destructive: true},
	}
}

type muteAllRequest struct {
	mutedChange
	Except []string `json:"except"`
}

// mute mutes or unmutes the live publications of all identities but the excepted ones.
func (h *Moderation) mute(w http.ResponseWriter, r *api.Request) error {
	var body muteAllRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	if !body.Audio.Set && !body.Video.Set {
		return problem.InvalidField("Set audio, video or both: true mutes, and false lifts the mute.")
	}
	err := h.Muter.MuteAll(r.Context(), r.Caller.Participant(), r.Room(), body.Except, func(m sfu.Muted) sfu.Muted {
		body.Audio.Apply(&m.Audio)
		body.Video.Apply(&m.Video)
		return m
	})
	return noContent(w, cmp.Or(err, h.Muter.Save(r.Context(), r.Room(), r.Stale)))
}

func (h *Moderation) remove(w http.ResponseWriter, r *api.Request) error {
	return noContent(w, h.Participants.Kick(r.Context(), r.Caller, r.Room(), r.Param("participant")))
}

func (h *Moderation) end(w http.ResponseWriter, r *api.Request) error {
	err := h.Rooms.EndCall(r.Context(), r.Room())
	stopped := h.Recordings.StopWaiting(r.Context(), r.Room())
	if stopped && errors.Is(err, sfu.ErrRoomNotFound) { // a restart has removed the temporary room
		err = nil
	}
	return noContent(w, err)
}
