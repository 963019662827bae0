package control

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Clients often GET a resource, edit it and send all of it back. Such a copy is
// recognized by its creation time. Its read-only fields must be unchanged, except
// for those that may have changed by themselves since the GET.

// roomReadOnly holds the fields of a room that only the node sets.
type roomReadOnly struct {
	Protected    jsonbody.Field[bool]              `json:"protected"`
	Warnings     jsonbody.Field[[]string]          `json:"warnings"`
	Created      jsonbody.Field[time.Time]         `json:"created"`
	OnAir        jsonbody.Field[onAirView]         `json:"on_air"`
	Live         jsonbody.Field[bool]              `json:"live"`
	Health       jsonbody.Field[string]            `json:"health"`
	Publications jsonbody.Field[int]               `json:"publications"`
	Viewers      jsonbody.Field[int]               `json:"viewers"`
	Audience     jsonbody.Field[int]               `json:"audience"`
	URLs         jsonbody.Field[map[string]string] `json:"urls"`
}

func (c roomReadOnly) hasReadOnly() bool {
	return c.Protected.Set || c.Warnings.Set || c.Created.Set || c.OnAir.Set || c.Live.Set || c.Health.Set ||
		c.Publications.Set || c.Viewers.Set || c.Audience.Set || c.URLs.Set
}

// checkNew refuses read-only fields that a new room would not have. A copy
// of another room may keep them, unless it claims a password that it lacks.
func (h *Rooms) checkNew(r *api.Request, name string, c roomRequest) error {
	if c.Created.Set {
		c.roomReadOnly = roomReadOnly{Protected: c.Protected}
	}
	return c.checkReadOnly(h.view(cluster.Room{Name: name}, h.Service.StateOf(sfu.RoomInfo{}), h.urlsFor(r)(name)), r.Rebase(h.BaseURL))
}

// reconcile refuses changed read-only fields. If the body has any, it also
// drops unchanged values that the room may only inherit, so that they are not stored.
func (h *Rooms) reconcile(r *api.Request, name string, c *roomRequest) error {
	if !c.hasReadOnly() {
		return nil
	}
	settings, err := h.Service.Find(name)
	if err != nil {
		return err
	}
	info, _ := h.SFU.Info(name) // a room that is not on this node is idle here
	current := h.view(settings, h.Service.StateOf(info), h.urlsFor(r)(name))
	c.Public.Set = differs(c.Public, current.Public)
	c.MemberProof.Set = differs(c.MemberProof, current.MemberProof)
	c.Program.Set = c.Program.Set && (current.Program == nil || c.Program.Value != *current.Program)
	c.Guests.Set = c.Guests.Set && !slices.EqualFunc(c.Guests.Value, current.Guests, func(a string, b auth.Grant) bool { return a == string(b) })
	return c.checkReadOnly(current, r.Rebase(h.BaseURL))
}

// checkReadOnly compares the read-only fields with a room whose URLs begin with base.
func (c roomRequest) checkReadOnly(current RoomView, base string) error {
	isCopy := c.Created.Set
	mayBeOutdated := isCopy && (current.Publications > 0 || current.Viewers > 0)
	switch {
	case differs(c.Protected, current.Protected) && !c.Password.Set:
		return problem.InvalidField("The field `protected` is read-only. Set `password` instead.")
	case timeDiffers(c.Created, current.Created):
		return readOnly("created")
	case urlsDiffer(c.URLs.Value, current.URLs, base):
		return readOnly("urls")
	case c.Warnings.Set && !isCopy && !slices.Equal(c.Warnings.Value, current.Warnings):
		return readOnly("warnings")
	case c.OnAir.Set && !isCopy && !reflect.DeepEqual(c.OnAir.Value, current.OnAir):
		return readOnly("on_air")
	case !isCopy && differs(c.Audience, current.Audience):
		return readOnly("audience")
	case !isCopy && current.Health != nil && differs(c.Health, *current.Health):
		return readOnly("health")
	case mayBeOutdated:
	case differs(c.Live, current.Live):
		return readOnly("live")
	case differs(c.Publications, current.Publications):
		return readOnly("publications")
	case differs(c.Viewers, current.Viewers):
		return readOnly("viewers")
	}
	return nil
}

// urlsDiffer compares paths only, because another node may have answered the GET.
func urlsDiffer(sent map[string]string, current roomURLs, base string) bool {
	for name, url := range current.byName() {
		if value, ok := sent[name]; ok && !strings.HasSuffix(value, strings.TrimPrefix(url, base)) {
			return true
		}
	}
	return false
}

func (u roomURLs) byName() map[string]string {
	return map[string]string{"whip": u.WHIP, "whep": u.WHEP, "events": u.Events, "play": u.Play, "publish": u.Publish, "meet": u.Meet, "embed": u.Embed, "hls": u.HLS, "dvr": u.DVR}
}

// publicationReadOnly holds the fields of a publication that only the node sets.
type publicationReadOnly struct {
	Name     jsonbody.Field[string]            `json:"name"`
	Session  jsonbody.Field[string]            `json:"session"`
	Identity jsonbody.Field[string]            `json:"identity"`
	Live     jsonbody.Field[bool]              `json:"live"`
	Standby  jsonbody.Field[bool]              `json:"standby"`
	Tracks   jsonbody.Field[[]json.RawMessage] `json:"tracks"`
	Since    jsonbody.Field[time.Time]         `json:"since"`
}

// reconcile is like Rooms.reconcile for a publication.
func (c *publicationRequest) reconcile(current publicationView) error {
	isCopy := c.Since.Set
	if isCopy {
		c.Program.Set = differs(c.Program, current.Program)
	}
	switch {
	case differs(c.Name, current.Name):
		return readOnly("name")
	case differs(c.Session, current.Session):
		return readOnly("session")
	case differs(c.Identity, current.Identity):
		return readOnly("identity")
	case timeDiffers(c.Since, current.Since):
		return readOnly("since")
	case isCopy:
	case differs(c.Live, current.Live):
		return readOnly("live")
	case differs(c.Standby, current.Standby):
		return readOnly("standby")
	case c.Tracks.Set:
		return readOnly("tracks")
	}
	return nil
}

func differs[T comparable](f jsonbody.Field[T], current T) bool {
	return f.Set && (f.Null || f.Value != current)
}

func timeDiffers(f jsonbody.Field[time.Time], current httpx.Time) bool {
	return f.Set && f.Value.UnixMilli() != time.Time(current).UnixMilli()
}

func readOnly(name string) error {
	return problem.InvalidField("The field `%s` is read-only. Leave it out, or send its current value.", name)
}
