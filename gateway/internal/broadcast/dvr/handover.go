package dvr

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
)

// When a room moves, its old owner goes on storing until the new one reads the tracks too, and asks
// for the handover. That is given only once, so no piece number gets two contents. Without it, a new
// generation begins.
const (
	pathHandover = "/node/dvr/handover"

	handoverTimeout = 5 * time.Second // for the new owner to ask
	handoverAtStop  = time.Second     // how long a stopping node waits for that
)

// applyOwner follows a change of a room's owner.
func (gs *generations) applyOwner(name string) {
	n := gs.cfg.Node
	if r, _ := n.Registry.Room(name); r.DVR == nil || !n.Clustered() {
		return
	}
	owner, _ := n.Registry.Owner(name)
	g := gs.lookup(name)
	switch {
	case g != nil && g.epoch == owner.Epoch && owner.Node == n.ID:
	case owner.Node == n.ID && owner.Previous != "" && owner.Previous != n.ID:
		gs.mu.Lock()
		gs.arrived[name] = time.Now()
		gs.mu.Unlock()
		if g != nil { // left from an earlier ownership
			g.stop(nil)
			g.fetch.Do(func() { close(g.fetched) })
		}
	case g != nil && owner.Node != n.ID:
		time.AfterFunc(handoverTimeout, func() { g.stop(nil) })
	}
}

// hasArrived reports whether a room has just moved here. Its generation continues even without a program.
func (gs *generations) hasArrived(name string) bool {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return !gs.arrived[name].IsZero()
}

// resumeFor returns the segmenter.Config.Resume of a generation.
func (gs *generations) resumeFor(g *generation) func(context.Context) *segmenter.Handover {
	n := gs.cfg.Node
	owner, _ := n.Registry.Owner(g.series.room)
	if owner.Previous == "" || owner.Previous == n.ID || !n.Alive(owner.Previous) {
		return nil
	}
	query := url.Values{"series": {g.series.seriesName()}, "audience": {string(g.audience)}, "epoch": {strconv.FormatUint(g.epoch, 10)}}
	return func(ctx context.Context) (h *segmenter.Handover) {
		if err := gs.cfg.RPC.Query(ctx, owner.Previous, pathHandover, query, &h); err != nil {
			gs.cfg.Log.Info("the room's DVR video begins a new continuous range", "room", g.series.room, "node", owner.Previous, "err", err)
			return nil
		}
		if h != nil {
			if _, ok := parseStream(stream{g.audience, h.Generation}.streamName()); !ok { // it becomes a part of file names
				return nil
			}
		}
		return h
	}
}

// serveHandover stops a generation from before an epoch, and returns its state or nil.
func (gs *generations) serveHandover(ctx context.Context, query url.Values) (any, error) {
	var h *segmenter.Handover
	s, _ := parseSeries(query.Get("series"))                  // no generation has a malformed one
	epoch, _ := strconv.ParseUint(query.Get("epoch"), 10, 64) // none is before 0
	g := gs.lookup(s.room)
	if g == nil || g.epoch >= epoch {
		return h, nil
	}
	// This node must know of the move first, or it would begin another generation.
	if owner, _ := gs.cfg.Node.Registry.Owner(s.room); owner.Epoch < epoch {
		if err := gs.cfg.Node.Registry.Sync(ctx); err != nil {
			return nil, err
		}
	}
	g.stop(segmenter.ErrHandover)
	<-g.done
	g.fetch.Do(func() {
		close(g.fetched)
		if g.handover != nil && g.series == s && string(g.audience) == query.Get("audience") && g.outdated.Load() == nil {
			h = g.handover
			h.Present += time.Since(g.stopped)
		}
	})
	return h, nil
}

// awaitFetch waits until the new owner of a moved room has asked for the handover.
func (gs *generations) awaitFetch(cancel <-chan struct{}, g *generation, timeout time.Duration) {
	if _, hasMoved := gs.cfg.Node.RemoteOwner(g.series.room); !hasMoved {
		return
	}
	select {
	case <-g.fetched:
	case <-time.After(timeout):
	case <-cancel:
	}
}
