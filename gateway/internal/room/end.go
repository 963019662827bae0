package room

import (
	"context"
	"errors"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// EndCall ends a room's sessions, event streams and recording on all nodes, as Delete
// does. A registered room keeps its settings and invites.
func (s *Service) EndCall(ctx context.Context, name string) error {
	if _, err := s.findToChange(name); err != nil && !errors.Is(err, sfu.ErrRoomNotFound) {
		return err
	}
	implicit, err := s.reconciler.deleteImplicit(name)
	if hub := s.reconciler.hub; errors.Is(err, sfu.ErrRoomNotFound) && hub.Occupied(name) { // a call without media
		hub.End(name)
		return nil
	}
	if implicit {
		return err
	}
	if err := access.EndCall(ctx, s.node.Registry, name); err != nil {
		return err
	}
	return s.reconciler.sync(name)
}
