package control

import (
	"net/http"
	"strconv"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/thumbnail"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// Thumbnails serves pictures of publications.
type Thumbnails struct {
	Locate     *api.Locator
	Thumbnails *thumbnail.Service
	Rooms      *room.Service
}

// Routes returns the route of a publication's thumbnail.
func (h *Thumbnails) Routes() []api.Route {
	const path = "/v1/rooms/:room/publications/:publication/thumbnail"
	return []api.Route{{Method: "GET", Path: path, Location: h.Locate.RoomOwner, Auth: api.InRoom(auth.Moderate, auth.Admin), Handler: h.get}}
}

func (h *Thumbnails) get(w http.ResponseWriter, r *api.Request) error {
	if settings, _ := h.Rooms.Find(r.Room()); settings.E2EE {
		return problem.Encrypted("a thumbnail")
	}
	jpeg, err := h.Thumbnails.Get(r.Context(), r.Room(), r.Param("publication"))
	if err != nil {
		return err
	}
	header := w.Header()
	header.Set("Content-Type", "image/jpeg")
	header.Set("Content-Length", strconv.Itoa(len(jpeg)))
	// Without authentication, another site could otherwise show it in an img element.
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	w.Write(jpeg)
	return nil
}
