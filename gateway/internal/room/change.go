package room

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/whep"
)

const (
	maxRoomLimit = 1_000_000 // of max_publications and max_viewers
	maxHistory   = 1000      // messages
	maxMembers   = 1000
)

// Values of the fields conflict, record, transcode and direct.
const (
	ConflictReject  = "reject"
	ConflictReplace = "replace"
	RecordOff       = "off"
	RecordAuto      = "auto"
	TranscodeOff    = "off"
	TranscodeAuto   = "auto"
	DirectOff       = "off"
	DirectAuto      = "auto"
)

// Change is a JSON merge patch of a room's settings. Null restores a field's default.
type Change struct {
	Name            jsonbody.Field[string]   `json:"name"` // for the caller; Service ignores it
	Wait            jsonbody.Field[bool]     `json:"wait"`
	Conflict        jsonbody.Field[string]   `json:"conflict"`
	MaxPublications jsonbody.Field[int]      `json:"max_publications"`
	MaxViewers      jsonbody.Field[int]      `json:"max_viewers"`
	History         jsonbody.Field[int]      `json:"history"`
	Password        jsonbody.Field[string]   `json:"password"`
	Members         jsonbody.Field[[]string] `json:"members"`
	Record          jsonbody.Field[string]   `json:"record"`
	Program         jsonbody.Field[string]   `json:"program"`
	Locked          jsonbody.Field[bool]     `json:"locked"`
	Public          jsonbody.Field[bool]     `json:"public"`
	Guests          jsonbody.Field[[]string] `json:"guests"`
	MemberProof     jsonbody.Field[string]   `json:"member_proof"`

	Transcode    jsonbody.Field[string]    `json:"transcode"`
	HLS          jsonbody.Field[bool]      `json:"hls"`
	RTSP         jsonbody.Field[bool]      `json:"rtsp"`
	Latency      jsonbody.Field[string]    `json:"latency"`
	Backup       jsonbody.Field[string]    `json:"backup"`
	ProgramAudio jsonbody.Field[string]    `json:"program_audio"`
	Mix          jsonbody.Field[mixChange] `json:"mix"`

	DVR             jsonbody.Field[dvrChange] `json:"dvr"`
	ReconnectWindow jsonbody.Field[int]       `json:"reconnect_window"`
	Captions        jsonbody.Field[string]    `json:"captions"`

	Direct      jsonbody.Field[string] `json:"direct"`
	WaitingRoom jsonbody.Field[bool]   `json:"waiting_room"`
	E2EE        jsonbody.Field[bool]   `json:"e2ee"`

	Title  jsonbody.Field[string] `json:"title"`
	Poster jsonbody.Field[string] `json:"poster"`
	Listed jsonbody.Field[bool]   `json:"listed"`

	// Holder is the access.Principal.HolderName of the caller, for whom a changed mix counts.
	Holder string `json:"-"`
	// Author is the caller, for a change of dvr.
	Author Author `json:"-"`
	// IsMeeting lets guests publish if the change registers the room.
	IsMeeting bool `json:"-"`
}

// IsModeration reports whether the change sets nothing but the lock, the waiting room and
// what is on air. The grant moderate is enough for such a change, and for no other field.
func (c Change) IsModeration() bool {
	moderation := Change{
		Locked: c.Locked, WaitingRoom: c.WaitingRoom, Program: c.Program, Backup: c.Backup, ProgramAudio: c.ProgramAudio, Mix: c.Mix,
	}
	c.Holder, c.Author = "", Author{} // they are not settings
	return reflect.DeepEqual(c, moderation) && !reflect.DeepEqual(c, Change{})
}

func (c Change) validate() error {
	for _, n := range []struct {
		name     string
		value    int
		min, max int
	}{
		{"max_publications", c.MaxPublications.Value, 0, maxRoomLimit},
		{"max_viewers", c.MaxViewers.Value, 0, maxRoomLimit},
		{"history", c.History.Value, -1, maxHistory},
	} {
		if n.value < n.min || n.value > n.max {
			return problem.InvalidField("%s must be %d to %d; 0 is the node's default.", n.name, n.min, n.max)
		}
	}
	for _, p := range [][2]string{{"program", c.Program.Value}, {"backup", c.Backup.Value}, {"program_audio", c.ProgramAudio.Value}} {
		if p[1] != "" && !name.Valid(p[1]) {
			return problem.InvalidField("%s must be the name of a publication, or null.", p[0])
		}
	}
	switch {
	case c.Conflict.Set && !c.Conflict.Null && c.Conflict.Value != ConflictReject && c.Conflict.Value != ConflictReplace:
		return problem.InvalidField("conflict must be reject or replace.")
	case !slices.Contains([]string{"", RecordOff, RecordAuto}, c.Record.Value):
		return problem.InvalidField("record must be off or auto.")
	case !slices.Contains([]string{"", TranscodeOff, TranscodeAuto}, c.Transcode.Value):
		return problem.InvalidField("transcode must be off or auto.")
	case !slices.Contains([]string{"", DirectOff, DirectAuto}, c.Direct.Value):
		return problem.InvalidField("direct must be off or auto.")
	case c.Latency.Value != "" && !whep.Latency(c.Latency.Value).Valid():
		return problem.InvalidField("latency must be auto, lowest or smooth.")
	case len(c.Password.Value) > auth.MaxPassword:
		return problem.InvalidField("password must have at most %d bytes.", auth.MaxPassword)
	case !access.ValidProof(c.MemberProof.Value):
		return problem.InvalidField("member_proof must be token or name, or null for the node's default.")
	case c.Guests.Set && !c.Guests.Null && len(c.Guests.Value) == 0,
		slices.ContainsFunc(c.Guests.Value, func(g string) bool { return !slices.Contains(access.RoomGrants(), auth.Grant(g)) }):
		return problem.InvalidField("guests must be one or both of publish and subscribe.")
	case len(c.Members.Value) > maxMembers:
		return problem.InvalidField("members must have at most %d items.", maxMembers)
	case slices.ContainsFunc(c.Members.Value, func(m string) bool { return !access.ValidIdentity(m) }):
		return problem.InvalidField("members must be identities of 1 to %d bytes, without control characters and without spaces around them.", access.MaxIdentity)
	}
	return cmp.Or(access.CheckDisplayed("title", c.Title.Value), checkPoster(c.Poster.Value), c.Mix.Value.validate(),
		c.DVR.Value.validate(), checkReconnectWindow(c.ReconnectWindow), checkCaptions(c.Captions.Value))
}

// edit is a validated Change. It can be applied repeatedly without hashing the
// password again.
type edit struct {
	change       Change
	hash         string // of the new password
	sameHash     string // an existing hash of the same password
	clearProgram string // the program is cleared if it is this publication
	storesGuests bool   // the room is written even if the change is empty
	video        dvrseries.Intent
	minKeep      int // if not 0, dvr is turned on, and keeps at least so many seconds
}

// prepare validates the change and hashes its password.
func (c Change) prepare(ctx context.Context) (e edit, err error) {
	e.change = c
	if err = c.validate(); err == nil && c.Password.Value != "" {
		e.hash, err = auth.HashPassword(ctx, c.Password.Value)
	}
	return e, err
}

func (e edit) apply(r cluster.Room) cluster.Room {
	c := e.change
	c.Wait.Apply(&r.Wait)
	c.MaxPublications.Apply(&r.MaxPublications)
	c.MaxViewers.Apply(&r.MaxViewers)
	c.History.Apply(&r.History)
	c.Program.Apply(&r.Program)
	c.Locked.Apply(&r.Locked)
	c.Public.Apply(&r.Public)
	c.MemberProof.Apply(&r.MemberProof)
	c.HLS.Apply(&r.HLS)
	c.RTSP.Apply(&r.RTSP)
	c.Backup.Apply(&r.Backup)
	c.ProgramAudio.Apply(&r.ProgramAudio)
	c.WaitingRoom.Apply(&r.WaitingRoom)
	c.E2EE.Apply(&r.E2EE)
	c.Title.Apply(&r.Title)
	c.Poster.Apply(&r.Poster)
	c.Listed.Apply(&r.Listed)
	c.Latency.Apply(&r.Latency)
	if r.Latency == string(whep.LatencyAuto) {
		r.Latency = "" // the default needs no upgrade of the registry
	}
	c.Captions.Apply(&r.Captions)
	c.ReconnectWindow.Apply(&r.ReconnectWindow)
	if r.ReconnectWindow == minReconnectWindow {
		r.ReconnectWindow = 0 // likewise
	}
	r.DVR = e.applyDVR(r.DVR)
	if c.Direct.Set {
		r.Direct = c.Direct.Value == DirectAuto
	}
	if c.Transcode.Set {
		r.Transcode = c.Transcode.Value == TranscodeAuto
	}
	if c.Mix.Null {
		r.Mix = nil
	} else if c.Mix.Set {
		r.Mix = c.Mix.Value.apply(r.Mix, c.Holder)
	}
	if c.IsMeeting && r.Revision == 0 {
		r.Guests = []string{string(auth.Publish), string(auth.Subscribe)}
	}
	if c.Guests.Null {
		r.Guests = []string{string(access.DefaultGuestGrant)}
	} else if c.Guests.Set {
		r.Guests = slices.Compact(slices.Sorted(slices.Values(c.Guests.Value)))
	}
	if e.clearProgram != "" && r.Program == e.clearProgram {
		r.Program = ""
	}
	if c.Conflict.Set {
		r.Replace = c.Conflict.Value == ConflictReplace
	}
	if c.Record.Set {
		r.Record = c.Record.Value == RecordAuto
	}
	if c.Password.Set && (e.sameHash == "" || r.PasswordHash != e.sameHash) {
		r.PasswordHash = e.hash
	}
	if c.Members.Set {
		r.Members = slices.Compact(slices.Sorted(slices.Values(c.Members.Value)))
	}
	return r
}
