package control

import (
	"cmp"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/audience"
	"github.com/sluicemedia/sluice/whep"
)

// RoomView is a room in the API's responses. The command line shows its fields in this order.
type RoomView struct {
	Name         string     `json:"name"`
	Title        string     `json:"title"`
	Poster       string     `json:"poster"`
	Created      httpx.Time `json:"created"`
	Live         bool       `json:"live"`
	Health       *string    `json:"health"`
	OnAir        onAirView  `json:"on_air"`
	Publications int        `json:"publications"`
	Viewers      int        `json:"viewers"`
	Audience     int        `json:"audience"`

	Protected       bool         `json:"protected"` // the room has a password
	Public          bool         `json:"public"`
	Listed          bool         `json:"listed"`
	Locked          bool         `json:"locked"`
	Guests          []auth.Grant `json:"guests"`
	Members         []string     `json:"members"`
	MemberProof     string       `json:"member_proof"`
	Wait            bool         `json:"wait"`
	Conflict        string       `json:"conflict"`
	Program         *string      `json:"program"`
	ProgramAudio    *string      `json:"program_audio"`
	Backup          *string      `json:"backup"`
	Mix             *mixView     `json:"mix"`
	Transcode       string       `json:"transcode"`
	HLS             bool         `json:"hls"`
	DVR             *dvrView     `json:"dvr"`
	ReconnectWindow int          `json:"reconnect_window"` // seconds
	Captions        *string      `json:"captions"`
	RTSP            bool         `json:"rtsp"`
	Latency         whep.Latency `json:"latency"`
	callSettings
	Record          string `json:"record"`
	MaxPublications int    `json:"max_publications"`
	MaxViewers      int    `json:"max_viewers"`
	History         int    `json:"history"`

	Warnings []string `json:"warnings"`
	URLs     roomURLs `json:"urls"`
}

// callSettings holds the settings that a client needs to take part in a call.
type callSettings struct {
	Direct      string `json:"direct"`
	WaitingRoom bool   `json:"waiting_room"`
	E2EE        bool   `json:"e2ee"`
}

func callSettingsOf(r cluster.Room) callSettings {
	s := callSettings{Direct: room.DirectOff, WaitingRoom: r.WaitingRoom, E2EE: r.E2EE}
	if r.Direct {
		s.Direct = room.DirectAuto
	}
	return s
}

type roomURLs struct {
	WHIP    string `json:"whip"`
	WHEP    string `json:"whep"`
	Events  string `json:"events"`
	Play    string `json:"play"`
	Publish string `json:"publish"`
	Meet    string `json:"meet"`
	Embed   string `json:"embed"`
	HLS     string `json:"hls"`
	DVR     string `json:"dvr"`
	RTMP    string `json:"rtmp,omitempty"`
	SRT     string `json:"srt,omitempty"`
	RTSP    string `json:"rtsp,omitempty"`
}

// streamURL returns "" for a protocol that is off.
func streamURL(base, rest string) string {
	if base == "" {
		return ""
	}
	return base + rest
}

// onAirView names what viewers of the program receive now.
type onAirView struct {
	Video  *string `json:"video"`
	Audio  *string `json:"audio"`
	Backup bool    `json:"backup"`
}

type mixView struct {
	Name    string   `json:"name"`
	Layout  string   `json:"layout"`
	Sources []string `json:"sources"`
	Height  int      `json:"height"`
}

type dvrView struct {
	Keep    int  `json:"keep"` // seconds
	Viewers bool `json:"viewers"`
}

// view combines a room's settings with its state in the SFU.
func (h *Rooms) view(r cluster.Room, state room.State, urls roomURLs) RoomView {
	info := state.RoomInfo
	v := RoomView{
		Name:            r.Name,
		Title:           r.Title,
		Poster:          r.Poster,
		Listed:          r.Listed,
		Wait:            r.Wait,
		Conflict:        room.ConflictReject,
		Members:         append([]string{}, r.Members...),
		MaxPublications: r.MaxPublications,
		MaxViewers:      r.MaxViewers,
		History:         r.History,
		Record:          room.RecordOff,
		Program:         httpx.StringOrNil(cmp.Or(r.Program, info.Program)), // a selected program need not be live
		Locked:          r.Locked,
		Protected:       r.PasswordHash != "",
		Public:          h.Access.Policy.IsPublic(r),
		Guests:          h.Access.GuestGrants(r),
		MemberProof:     h.Access.Policy.ProofOf(r),
		Transcode:       room.TranscodeOff,
		HLS:             r.HLS,
		RTSP:            r.RTSP,
		Latency:         cmp.Or(whep.Latency(r.Latency), whep.LatencyAuto),
		Backup:          httpx.StringOrNil(r.Backup),
		ProgramAudio:    httpx.StringOrNil(r.ProgramAudio),
		ReconnectWindow: int(room.ReconnectWindow(r).Seconds()),
		Captions:        httpx.StringOrNil(r.Captions),
		callSettings:    callSettingsOf(r),
		Warnings:        append(h.Service.Warnings(r), room.HLSWarnings(r, info, h.Transcoder)...),
		Created:         httpx.Time(r.Created),
		OnAir:           onAirView{httpx.StringOrNil(info.Program), httpx.StringOrNil(info.ProgramAudio), info.OnBackup},
		Live:            info.Live,
		Health:          httpx.StringOrNil(state.Health),
		Publications:    len(info.Publications),
		Viewers:         info.ClusterViewers(),
		Audience:        audience.Of(info),
		URLs:            urls,
	}
	if r.Replace {
		v.Conflict = room.ConflictReplace
	}
	if r.Record {
		v.Record = room.RecordAuto
	}
	if r.Transcode {
		v.Transcode = room.TranscodeAuto
	}
	if m := r.Mix; m != nil {
		v.Mix = &mixView{m.Name, m.Layout, append([]string{}, m.Sources...), m.Height}
	}
	if d := r.DVR; d != nil {
		v.DVR = &dvrView{d.Keep, d.Viewers}
	}
	return v
}

// urlsFor returns a function that gives the URLs of a room for the client of a request.
func (h *Rooms) urlsFor(r *api.Request) func(room string) roomURLs {
	base := r.Rebase(h.BaseURL)
	rtmp := r.Rebase(h.RTMPURL)
	srt := r.Rebase(h.SRTURL)
	rtsp := r.Rebase(h.RTSPURL)
	return func(room string) roomURLs {
		return roomURLs{
			WHIP:    base + "/whip/" + room,
			WHEP:    base + "/whep/" + room,
			Events:  base + "/v1/rooms/" + room + "/events",
			Play:    base + "/play/" + room,
			Publish: base + "/publish/" + room,
			Meet:    base + "/meet/" + room,
			Embed:   base + "/embed/" + room,
			HLS:     base + "/hls/" + room + "/index.m3u8",
			DVR:     base + "/dvr/" + room + "/index.m3u8",
			RTMP:    streamURL(rtmp, "/"+room),
			SRT:     streamURL(srt, "?streamid=publish:"+room),
			RTSP:    streamURL(rtsp, "/"+room),
		}
	}
}
