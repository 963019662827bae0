package gateway

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// openDVR creates the storage of the rooms' past. It comes before HLS, so that both find the cached
// keyframes dropped when they begin for a new audience.
func openDVR(g *Gateway) (_ feature, err error) {
	cfg := dvr.Config{
		Node: g.node, RPC: g.rpc, Rooms: g.sfu, Publish: g.roomLog.Publish, Memory: g.memory, Log: g.log,
		AAC: g.aac, KeepsOpus: g.cfg.DVRAudio != "aac", Transcoder: g.transcoder, IsPublic: g.access.Playlists.IsPublic,
		Dir: g.cfg.dvrDir(), Size: int64(g.cfg.DVRSize), MinFree: g.cfg.minFreeIn(g.cfg.dvrDir()),
		OrphanFile: g.cfg.orphanFile(), RoomFile: filepath.Join(g.cfg.Data, "dvr-rooms.txt"),
	}
	// The directory must exist to be locked. If it cannot be created, the first chunk reports why.
	_ = os.MkdirAll(cfg.Dir, 0o700)
	cfg.Recordings = describeRecordings(g.record.Archive, sharesDisk(cfg.Dir, g.cfg.archive().Dir))
	if g.cfg.DVRStore != "" {
		bucket := g.cfg.dvrStore()
		bucket.Log = g.log
		cfg.Store, err = objectstore.Open(bucket)
		if err != nil {
			return feature{}, settingError("dvr-store", err)
		}
	}
	s, err := dvr.New(cfg)
	if err != nil {
		return feature{}, settingError("dvr-dir", err)
	}
	g.dvr, g.access.OnTenant = s, s.OnTenant
	g.recordingSpace.dvr.Store(s)
	warnings := func(r cluster.Room) []string {
		list := s.Warnings(r)
		if r.DVR != nil && !r.DVR.Viewers && !g.access.Enabled() {
			list = append(list, "dvr.viewers does not hide DVR video: without authentication, every client that can use the control API sees all of it.")
		}
		if r.DVR != nil && room.HasOnDemandSource(g.node.Registry, r.Name) {
			list = append(list, room.OnDemandDVRWarning)
		}
		return list
	}
	apply := func(c cluster.Change) {
		if g.hidesEarlierPictures(c) || g.endsBackstage(c) {
			g.sfu.DropKeyframes(c.Room.Name)
		}
		s.Apply(c)
	}
	return feature{
		run: s.Run, close: s.Flush, flush: s.FinishUploads, apply: apply, onRoomEvent: s.OnRoomEvent, collect: s.Collect, warnings: warnings,
		routes: func(locate *api.Locator) []api.Route {
			return slices.Concat(
				(&control.DVR{Locate: locate, Rooms: g.rooms, DatedUntil: s.DatedUntil}).Routes(),
				(&control.Orphans{Locate: locate, Rooms: g.rooms, DVR: s}).Routes(),
				control.NewStorage(g.node.Registry, s, g.record).Routes())
		},
	}, nil
}

// hidesRecentMedia reports whether a change of a room keeps its cached keyframes from being stored
// with what follows: it has got dvr, was unlocked, or was erased.
func hidesRecentMedia(before, after cluster.Room) bool {
	if after.DVR == nil || before.DVR == nil {
		return after.DVR != nil
	}
	return before.Locked && !after.Locked || after.DVR.Erased.After(before.DVR.Erased)
}
