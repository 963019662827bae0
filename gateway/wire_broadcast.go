package gateway

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	hlsapi "github.com/sluicemedia/sluice/gateway/internal/api/hls"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/mix"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/thumbnail"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/workers"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// openWorkers creates the components that run ffmpeg. None of them starts it yet.
func openWorkers(g *Gateway) (_ feature, err error) {
	g.ffmpeg = ffmpeg.New(g.cfg.FFmpeg, g.log).WithMaxPixels(g.cfg.TranscodeMaxPixels).WithLedger(g.memory)
	g.aac = playout.NewAACPool(g.ffmpeg, g.log)
	g.admission.CountChildren(g.ffmpeg.WorkCPU)
	g.encoder, err = encoder.New(g.ffmpeg, g.cfg.encoder(g.node.ID, g.log))
	if err != nil {
		return feature{}, err
	}
	g.transcodePool = workers.New(workers.Config{
		Node: g.node, RPC: g.rpc, FFmpeg: g.ffmpeg, Encoder: g.encoder, Slots: g.cfg.TranscodeSlots, Load: g.admission.Status, Memory: g.memory, Log: g.log,
		Holder: g.publisherOf,
	})
	return feature{close: g.transcodePool.Close, collect: g.transcodePool.Collect}, nil
}

// lacksFFmpeg reports whether it is certain that no node can transcode.
func (g *Gateway) lacksFFmpeg() bool {
	_, err := g.ffmpeg.Path()
	return err != nil && !g.node.Clustered()
}

// publisherOf is a workers.Config.Holder.
func (g *Gateway) publisherOf(room, publication string) fairshare.Holder {
	if r, _ := g.node.Registry.Room(room); r.Mix != nil && (publication == "" || publication == r.Mix.Name) {
		return access.Stored(r.Mix.Holder).Holder(room, netip.Addr{})
	}
	info, _ := g.sfu.Info(room) // a room that has ended has no publications
	i := slices.IndexFunc(info.Publications, func(p sfu.PublicationInfo) bool { return p.Name == publication })
	if i < 0 {
		return fairshare.Holder{}
	}
	for _, s := range g.media.Sessions.List() {
		if session.PublicID(s.ID()) == info.Publications[i].Session {
			return access.AdmissionOf(s.Info().Labels).Holder()
		}
	}
	return fairshare.Holder{}
}

// openTranscode creates the ladder.
func openTranscode(g *Gateway) (feature, error) {
	ladder, err := transcode.ParseLadder(g.cfg.TranscodeLadder)
	if err != nil {
		return feature{}, settingError("transcode-ladder", err)
	}
	s := transcode.New(transcode.Config{
		Rooms: g.sfu, Encoders: g.transcodePool, Ladder: ladder, MaxPixels: g.encoder.MaxPixels(), Memory: g.memory, Log: g.log,
		Enabled: func(name string) bool {
			r, _ := g.node.Registry.Room(name)
			return r.Transcode
		},
		LacksFFmpeg: g.lacksFFmpeg,
	})
	g.transcoder = s
	warnings := func(r cluster.Room) []string { return transcode.Warnings(r, g.ffmpeg, g.node.Clustered()) }
	return feature{run: s.Run, collect: s.Collect, apply: s.Apply, onRoomEvent: s.OnRoomEvent, warnings: warnings}, nil
}

// openHLS creates the packagers, the cache and their routes.
func openHLS(g *Gateway) (feature, error) {
	service := hls.New(hls.Config{
		Node: g.node, RPC: g.rpc, Rooms: g.sfu, AAC: g.aac, Transcoder: g.transcoder,
		IsPublic: g.access.Playlists.IsPublic, Demand: g.demand, ReconnectWindow: g.reconnectWindow,
		CacheSize: int64(g.cfg.HLSCache), MaxRooms: g.cfg.HLSMaxRooms, InFlight: g.inFlight, Memory: g.memory, Log: g.log,
	})
	g.hls = service
	handlers := &hlsapi.Handlers{Node: g.node, Playlists: g.access.Playlists, Service: service, BaseURL: g.url, OnSent: g.uplink.CountDownload}
	handlers.OnViewer = func(room string, client netip.Addr) { g.audience.AddAddress(room, client) } // openReports runs later
	past := &hlsapi.Past{Live: handlers, Access: g.access, Service: g.dvr, Memory: g.memory}
	return feature{
		run: service.Run, close: service.Close, apply: service.Apply, collect: handlers.Collect, sentBytes: handlers.SentBytes,
		routes: func(*api.Locator) []api.Route { return append(handlers.Routes(), past.Routes()...) },
	}, nil
}

// hidesEarlierPictures reports whether a picture that is kept from before a change must not be shown
// after it: the room has opened to new viewers, or its stored past must not have that picture.
func (g *Gateway) hidesEarlierPictures(c cluster.Change) bool {
	if c.Room == nil {
		return false
	}
	isPublic, before := g.access.Playlists.IsPublic, cmp.Or(c.Before, &cluster.Room{Name: c.Room.Name})
	return isPublic(*c.Room) && !isPublic(*before) || c.Before != nil && hidesRecentMedia(*before, *c.Room)
}

// endsBackstage reports whether a change puts on air what the room's anonymous viewers could not play.
func (g *Gateway) endsBackstage(c cluster.Change) bool {
	if c.Room == nil || c.Before == nil {
		return false
	}
	isCut := c.Before.Program != "" && c.Room.Program != c.Before.Program
	return isCut && g.access.Policy.IsPublic(*c.Room)
}

// openMix creates the mixes and the thumbnails.
func openMix(g *Gateway) (feature, error) {
	mixes := mix.New(mix.Config{
		Node: g.node.ID, Settings: g.node.Registry.Room, Owns: g.node.Owns, Rooms: g.sfu,
		FFmpeg: g.ffmpeg, Encoder: g.encoder, Reserve: g.transcodePool.Reserve, Gate: g.gate(), Log: g.log,
	})
	thumbnails := thumbnail.New(g.sfu, g.ffmpeg, g.encoder, g.memory, g.log)
	apply := func(c cluster.Change) {
		if g.hidesEarlierPictures(c) {
			mixes.DropStillPictures(c.Room.Name)
		}
		mixes.Apply(c)
	}
	return feature{
		run: mixes.Run, apply: apply, onRoomEvent: mixes.OnRoomEvent, collect: mixes.Collect, warnings: mixes.Warnings,
		routes: func(locate *api.Locator) []api.Route {
			return append(
				(&control.Mixes{Locate: locate, Rooms: g.rooms, Mixes: mixes}).Routes(),
				(&control.Thumbnails{Locate: locate, Thumbnails: thumbnails, Rooms: g.rooms}).Routes()...)
		},
	}, nil
}
