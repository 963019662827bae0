package remote

import (
	"context"
	"net/url"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/restream"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
)

// When a room moves, its new owner fetches the handovers of its destinations. It can then connect
// them although the publisher is away, so that the move does not end the reconnect window.
const (
	pathHandover = "/node/remotes/handover"

	handoverTimeout = 10 * time.Second // how long the previous owner keeps them
	handoverAtStop  = time.Second      // how long a stopping node waits for the fetch
)

// roomHandover holds the handovers of a room's destinations, by the revision of their records.
type roomHandover map[uint64]restream.Handover

// handovers keeps the roomHandover of each room that has just left this node. It is safe for
// concurrent use.
type handovers struct {
	rooms sync.Map // *roomHandover by room
}

// keep stores the handovers of tasks that have stopped.
func (h *handovers) keep(room string, tasks []*task) {
	kept := roomHandover{}
	for _, t := range tasks {
		if !t.handover.LastLive.IsZero() {
			kept[t.record.revision] = t.handover
		}
	}
	if len(kept) > 0 {
		h.rooms.Store(room, &kept)
		time.AfterFunc(handoverTimeout, func() { h.rooms.CompareAndDelete(room, &kept) })
	}
}

// serve answers fetchHandover. It gives a room's handovers only once.
func (h *handovers) serve(_ context.Context, query url.Values) (any, error) {
	kept, _ := h.rooms.LoadAndDelete(query.Get("room"))
	return kept, nil
}

// awaitFetches gives the new owners of moved rooms time to fetch their handovers.
func (h *handovers) awaitFetches() {
	deadline := time.Now().Add(handoverAtStop)
	for room := range h.rooms.Range {
		for _, kept := h.rooms.Load(room); kept && time.Now().Before(deadline); _, kept = h.rooms.Load(room) {
			time.Sleep(settleTime)
		}
	}
}

// fetchHandover returns what a room's previous owner has kept, or nil.
func (s *Service) fetchHandover(ctx context.Context, node, room string) (kept roomHandover) {
	ctx, cancel := context.WithTimeout(ctx, noderpc.CallTimeout)
	defer cancel()
	if err := s.cfg.RPC.Query(ctx, node, pathHandover, url.Values{"room": {room}}, &kept); err != nil {
		s.cfg.Log.Debug("destinations were not taken over, so they wait for a publisher", "room", room, "node", node, "err", err)
	}
	return kept
}
