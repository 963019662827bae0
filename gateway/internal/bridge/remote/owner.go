package remote

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	// pathRelease returns when a node has closed the connections of a room that it has lost.
	pathRelease = "/node/remotes/release"
	// restrictAfter is how long a node drains, or has no leader, before it runs only what
	// its own clients need. It outlasts an election and the move of a room.
	restrictAfter = 3 * time.Second
)

type releaseRequest struct {
	Room string `json:"room"`
}

// awaitRelease waits for the room's previous owner, because platforms and cameras refuse a
// second connection. It returns that node's handovers, if any.
func (s *Service) awaitRelease(ctx context.Context, room string) roomHandover {
	n := s.cfg.Node
	owner, _ := n.Registry.Owner(room)
	if owner.Previous == n.ID || !n.Alive(owner.Previous) {
		return nil
	}
	if err := s.cfg.RPC.CallWithin(ctx, noderpc.CallTimeout, owner.Previous, pathRelease, releaseRequest{room}); err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Warn("the previous owner may still run sources and destinations", "room", room, "node", owner.Previous, "err", err)
		}
		return nil
	}
	return s.fetchHandover(ctx, owner.Previous, room)
}

// serveRelease only waits: the supervisor stops when this node's registry has the move.
func (s *Service) serveRelease(ctx context.Context, r releaseRequest) error {
	if v := s.supervisor(r.Room); v != nil {
		select {
		case <-v.done:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// watchNode follows the leader and this node's drain, which the registry does not announce.
// A node without a leader may have lost its rooms, and would not learn of it.
func (s *Service) watchNode(ctx context.Context) {
	n, leader, healthy := s.cfg.Node, "", time.Now()
	for retry.Sleep(ctx, checkInterval) == nil {
		if current := n.Registry.Status().Leader; current != leader {
			leader = current
			s.unowned.Add(allRooms)
		}
		cause := ""
		switch cutOff := n.Clustered() && leader == ""; {
		case !cutOff && n.Accepting():
			healthy = time.Now()
		case time.Since(healthy) < restrictAfter:
		case cutOff:
			cause = causeCutOff
		default:
			cause = causeDraining
		}
		if before := s.restricted.Load(); before != cause && (before != causeCutOff || n.CatchUp(ctx) == nil) {
			s.restricted.Store(cause)
			s.changed.Add(allRooms)
		}
	}
}

// findOwner gives a room an owner if one of its sources should run. The leader does that,
// and so does a node whose viewers have lost the owner.
func (s *Service) findOwner(ctx context.Context, room string) {
	n := s.cfg.Node
	if !n.Clustered() || ctx.Err() != nil {
		return
	}
	if room == allRooms {
		for _, r := range s.records("", Source) {
			s.unowned.Add(r.id.Room)
		}
		return
	}
	leader := n.Registry.Status().Leader
	if _, owned := n.Registry.Owner(room); owned || leader == "" || len(s.records(room, Source)) == 0 {
		return
	}
	var err error
	isPermanent := func(r record) bool { return !r.OnDemand && !r.Disabled }
	if info, _ := s.cfg.Rooms.Info(room); info.Viewers > 0 {
		_, err = s.cfg.Placer.Claim(ctx, room)
	} else if leader == n.ID && (slices.ContainsFunc(s.records(room, Source, Destination), isPermanent) || len(s.cfg.Recorded(room)) > 0) {
		err = s.cfg.Placer.Assign(ctx, room)
	}
	if err != nil {
		s.cfg.Log.Debug("a room with sources has no owner yet", "room", room, "err", err)
		_ = retry.Sleep(ctx, checkInterval) // the next call checks ctx
		s.unowned.Add(room)
	}
}
