package room

import (
	"context"
	"maps"
	"net/url"
	"slices"

	"github.com/sluicemedia/sluice/internal/noderpc"
	"github.com/sluicemedia/sluice/session"
	"github.com/sluicemedia/sluice/sfu"
)

const pathRooms = "/node/rooms" // lists a node's active rooms

// List returns at least the visible rooms of all nodes in span, each as its owner
// sees it, in no order. It also returns the nodes that did not respond.
func (s *Service) List(ctx context.Context, span noderpc.Span, visible func(name string) bool) (_ []sfu.RoomInfo, unreachable []string) {
	rooms := map[string]sfu.RoomInfo{}
	for name := range s.sfu.Names(span.After) {
		if !visible(name) {
			continue
		}
		if info, err := s.sfu.Info(name); err == nil {
			rooms[name] = info
		}
		if len(rooms) == span.Count {
			span.Last = name // later rooms cannot be on the page
			break
		}
	}
	if !s.node.Clustered() {
		return slices.Collect(maps.Values(rooms)), nil
	}
	byNode, unreachable := noderpc.Gather[[]sfu.RoomInfo](ctx, s.rpc, pathRooms, span.Query())
	hidden := func(info sfu.RoomInfo) bool { return !visible(info.Name) }
	for _, remote := range byNode {
		if len(remote) == span.Count && slices.ContainsFunc(remote, hidden) {
			span.Count = 0 // hidden rooms may have displaced visible ones
			byNode, unreachable = noderpc.Gather[[]sfu.RoomInfo](ctx, s.rpc, pathRooms, span.Query())
			break
		}
	}
	for node, remote := range byNode {
		for _, info := range slices.DeleteFunc(remote, hidden) {
			_, known := rooms[info.Name]
			if owner, owned := s.node.Registry.Owner(info.Name); !known || owned && owner.Node == node {
				rooms[info.Name] = info
			}
		}
	}
	return slices.Collect(maps.Values(rooms)), unreachable
}

// serveActiveRooms returns this node's rooms in a span, without their tracks. It
// leaves out idle registered rooms, which every node has.
func (s *Service) serveActiveRooms(_ context.Context, query url.Values) (any, error) {
	span := noderpc.ParseSpan(query)
	var list []sfu.RoomInfo
	for name := range s.sfu.Names(span.After) {
		if span.Last != "" && name > span.Last {
			break
		}
		info, err := s.sfu.Info(name)
		if err != nil || info.Explicit && len(info.Publications) == 0 && info.Viewers == 0 {
			continue
		}
		for i := range info.Publications {
			info.Publications[i].Tracks = nil
		}
		if list = append(list, info); len(list) == span.Count {
			break
		}
	}
	return list, nil
}

// FindPublication returns a publication of a room in the SFU, and that room.
func FindPublication(rooms *sfu.Rooms, room, name string) (pub sfu.PublicationInfo, info sfu.RoomInfo, err error) {
	if info, err = rooms.Info(room); err != nil {
		return pub, info, err
	}
	i := slices.IndexFunc(info.Publications, func(p sfu.PublicationInfo) bool { return p.Name == name })
	if i < 0 {
		return pub, info, sfu.ErrPublicationNotFound
	}
	return info.Publications[i], info, nil
}

// Publishers returns the publisher sessions of a room on this node.
func Publishers(table *session.Table, room string) []*session.Session {
	return slices.DeleteFunc(table.List(), func(s *session.Session) bool {
		return s.Labels().Room != room || s.Info().Role != session.RolePublisher
	})
}
