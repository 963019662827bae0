package control

import (
	"net/http"

	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/node/access"
	"github.com/sluicemedia/sluice/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/room"
	"github.com/sluicemedia/sluice/sfu"
)

// Streams describes rooms to their viewers.
type Streams struct {
	Locate    *api.Locator
	Playlists *access.Playlists
	Directory *room.Directory
	SFU       *sfu.Rooms
}

// Routes returns the routes of the public list and of one room's description.
func (h *Streams) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/streams", Auth: api.Public, Origin: api.AnyOrigin, Handler: h.list},
		{Method: "GET", Path: "/v1/rooms/:room/info", Location: h.Locate.PreferRoomOwner, Auth: playlistViewer(h.Locate.Node), Origin: api.AnyOrigin, Handler: h.get},
	}
}

func (h *Streams) list(w http.ResponseWriter, r *api.Request) error {
	limit, after, err := httpx.ParsePage(r.Request)
	if err != nil {
		return err
	}
	rooms := h.Directory.Listed(r.Context(), after, limit+1) // one more shows whether a page follows
	return httpx.WritePage(w, r.Request, rooms, func(l room.Listing) string { return l.Name })
}

// get describes a room that does not exist as off air, because a player may wait for it.
func (h *Streams) get(w http.ResponseWriter, r *api.Request) error {
	settings, _ := h.Locate.Node.Registry.Room(r.Room())
	settings.Name = r.Room()
	if err := h.Playlists.Recheck(r.Caller, settings); err != nil {
		return err
	}
	info, _ := h.SFU.Info(r.Room())
	cacheControl := httpx.NoStore
	if h.Playlists.IsPublic(settings) {
		cacheControl = "public, max-age=2" // the audience is counted no more often
	}
	return httpx.WriteCacheableJSON(w, http.StatusOK, cacheControl, room.ListingOf(settings, info))
}
