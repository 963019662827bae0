package control

import (
	"net/http"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/audience"
)

const (
	// maxSearch limits the query parameter "search", in bytes. It holds 64 characters of any script.
	maxSearch = 256
	// maxNamedByHealth limits the rooms that the totals name for each verdict.
	maxNamedByHealth = 10
)

type roomPage struct {
	httpx.Page[RoomView]
	Totals *roomTotals `json:"totals,omitempty"`
}

// roomTotals sums up the rooms of all pages.
type roomTotals struct {
	Rooms        int                     `json:"rooms"`
	Live         int                     `json:"live"`
	Publications int                     `json:"publications"`
	Audience     int                     `json:"audience"`
	Health       map[string]*healthTotal `json:"health"` // by verdict
}

type healthTotal struct {
	Rooms int         `json:"rooms"`
	First []roomTitle `json:"first"`
}

type roomTitle struct {
	Name  string `json:"name"`
	Title string `json:"title"`
}

// list returns the rooms that the caller administers and that match the query.
func (h *Rooms) list(w http.ResponseWriter, r *api.Request) error {
	span, err := parseSpan(r)
	if err != nil {
		return err
	}
	search := r.URL.Query().Get("search")
	if len(search) > maxSearch {
		return problem.Newf("query-malformed", "search must have at most %d bytes.", maxSearch)
	}
	onlyLive, err := r.BoolParam("live")
	if err != nil {
		return err
	}
	withTotals, err := r.BoolParam("totals")
	if err != nil {
		return err
	}
	if onlyLive || withTotals {
		span = noderpc.Span{}
	}
	rooms, unreachable := h.Service.List(r.Context(), span, search, func(name string) bool { return r.Caller.Allows(name, auth.Admin) })
	if onlyLive {
		rooms = slices.DeleteFunc(rooms, func(s room.State) bool { return !s.Live })
	}
	var totals *roomTotals
	if withTotals {
		totals = h.totalsOf(rooms)
	}
	urls := h.urlsFor(r)
	return httpx.WritePageIn(w, r.Request, rooms, func(s room.State) string { return s.Name },
		func(s room.State) RoomView { return h.view(h.Service.SettingsOf(s.RoomInfo), s, urls(s.Name)) },
		func(page httpx.Page[RoomView]) any {
			page.Unreachable = unreachable
			return roomPage{page, totals}
		})
}

// totalsOf sums up rooms that are sorted by name.
func (h *Rooms) totalsOf(rooms []room.State) *roomTotals {
	t := &roomTotals{Rooms: len(rooms), Health: map[string]*healthTotal{}}
	for _, s := range rooms {
		t.Publications += len(s.Publications)
		t.Audience += audience.Of(s.RoomInfo)
		if s.Live {
			t.Live++
		}
		if s.Health == "" {
			continue
		}
		alike := t.Health[s.Health]
		if alike == nil {
			alike = &healthTotal{}
			t.Health[s.Health] = alike
		}
		alike.Rooms++
		if len(alike.First) < maxNamedByHealth {
			alike.First = append(alike.First, roomTitle{s.Name, h.Service.SettingsOf(s.RoomInfo).Title})
		}
	}
	return t
}
