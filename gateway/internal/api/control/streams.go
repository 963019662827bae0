package control

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ingest"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Streams describes rooms to their viewers.
type Streams struct {
	Locate    *api.Locator
	Playlists *access.Playlists
	Access    *access.Authority
	Gate      *gate.Gate
	Directory *room.Directory
	SFU       *sfu.Rooms
	Ingest    *ingest.Service
}

// Routes returns the routes of the public list and of one room's description.
func (h *Streams) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/streams", Auth: api.Public, Origin: api.AnyOrigin, Handler: h.list},
		{Method: "GET", Path: "/v1/rooms/:room/info", Location: h.Locate.PreferRoomOwner, Auth: h.viewerOrOccupant, Origin: api.AnyOrigin, Handler: h.get},
	}
}

// viewerOrOccupant also admits those who take part in a room, because they must learn that it is stored.
func (h *Streams) viewerOrOccupant(a *access.Authority, r *api.Request) error {
	err := playlistViewer(h.Locate.Node)(a, r)
	if err != nil && h.isOccupant(r) {
		return nil
	}
	return err
}

// isOccupant reports whether the caller's token may open a session in the room now.
func (h *Streams) isOccupant(r *api.Request) bool {
	hasGrant := r.Caller.Allows(r.Room(), auth.Publish) || r.Caller.Allows(r.Room(), auth.Subscribe)
	if r.Signed || r.Caller.Public || !hasGrant {
		return false
	}
	caller, err := h.Access.Enter(r.Context(), r.Credentials, r.Room(), auth.Publish, auth.Subscribe)
	return err == nil && h.Gate.CheckLock(r.Context(), caller, r.Room()) == nil
}

func (h *Streams) list(w http.ResponseWriter, r *api.Request) error {
	limit, after, err := httpx.ParsePage(r.Request)
	if err != nil {
		return err
	}
	rooms := h.Directory.Listed(r.Context(), after, limit+1) // one more shows whether a page follows
	return httpx.WritePage(w, r.Request, rooms, func(l room.Listing) string { return l.Name })
}

type streamView struct {
	room.Listing
	DVR      bool          `json:"dvr"`
	Captions string        `json:"captions,omitempty"`
	Faults   ingest.Faults `json:"faults,omitzero"`
}

// get describes a room that does not exist as off air, because a player may wait for it.
func (h *Streams) get(w http.ResponseWriter, r *api.Request) error {
	publication := r.URL.Query().Get("publication")
	if publication != "" && !name.Valid(publication) {
		return problem.Newf("query-malformed", "publication must be a valid publication name, or absent.")
	}
	settings, _ := h.Locate.Node.Registry.Room(r.Room())
	settings.Name = r.Room()
	if err := h.Playlists.Recheck(r.Caller, settings); err != nil && !h.isOccupant(r) {
		return err
	}
	info, _ := h.SFU.Info(r.Room())
	cacheControl := httpx.NoStore
	if h.Playlists.IsPublic(settings) {
		cacheControl = "public, max-age=2" // the audience is counted no more often
	}
	view := streamView{Listing: room.ListingOf(settings, info), DVR: settings.DVR != nil, Captions: settings.Captions, Faults: h.faults(info, publication)}
	return httpx.WriteCacheableJSON(w, http.StatusOK, cacheControl, view)
}

// faults returns those of a publication, or for "" those of the program.
func (h *Streams) faults(info sfu.RoomInfo, publication string) (faults ingest.Faults) {
	video := cmp.Or(publication, info.Program, access.MainPublication) // a stream whose only track is lost never becomes the program
	audio := cmp.Or(publication, info.ProgramAudio, video)
	for _, p := range info.Publications {
		if p.Name == audio {
			faults.Audio = h.Ingest.Faults(info.Name, p.Name, p.Session).Audio
		}
		isH265 := slices.ContainsFunc(p.Tracks, func(t sfu.TrackInfo) bool { return t.Codec == "H265" })
		if p.Name == video && !isH265 { // H265 is forwarded with its B-frames
			faults.Video = h.Ingest.Faults(info.Name, p.Name, p.Session).Video
		}
	}
	return faults
}
