package room

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const pathRooms = "/node/rooms" // lists a node's active rooms

// State is a room as one node sees it. It is a wire format.
type State struct {
	sfu.RoomInfo

	Health string // the verdict about its stream
}

// StateOf adds to what the SFU of this node knows about a room.
func (s *Service) StateOf(info sfu.RoomInfo) State {
	if s.health == nil {
		return State{RoomInfo: info}
	}
	return State{info, s.health(info)}
}

// List returns at least the rooms of all nodes that are in span, match search and are
// allowed, each as its owner sees it, sorted by name. It also returns the nodes that did not
// respond.
func (s *Service) List(ctx context.Context, span noderpc.Span, search string, allowed func(name string) bool) (_ []State, unreachable []string) {
	return s.list(ctx, span, url.Values{"search": {search}}, func(name string) bool { return s.matches(name, search) && allowed(name) })
}

// list is List with a filter for serveActiveRooms. visible must apply it too.
func (s *Service) list(ctx context.Context, span noderpc.Span, filter url.Values, visible func(name string) bool) (_ []State, unreachable []string) {
	var local []State
	for name := range s.sfu.Names(span.After) {
		if !visible(name) {
			continue
		}
		if s.reconciler.hasPendingEnd(name) {
			s.Reconcile(name)
		}
		if info, err := s.sfu.Info(name); err == nil {
			local = append(local, s.StateOf(info))
		}
		if span.Count > 0 && len(local) == span.Count {
			span.Last = name // later rooms cannot be on the page
			break
		}
	}
	if !s.node.Clustered() {
		return local, nil
	}
	gather := func() (map[string][]State, []string) {
		query := span.Query()
		maps.Copy(query, filter)
		return noderpc.Gather[[]State](ctx, s.rpc, pathRooms, query)
	}
	byNode, unreachable := gather()
	hidden := func(info State) bool { return !visible(info.Name) }
	for _, remote := range byNode {
		if len(remote) == span.Count && slices.ContainsFunc(remote, hidden) {
			span.Count = 0 // hidden rooms may have displaced visible ones
			byNode, unreachable = gather()
			break
		}
	}
	added := map[string]State{}
	for node, remote := range byNode {
		for _, info := range slices.DeleteFunc(remote, hidden) {
			owner, _ := s.node.Registry.Owner(info.Name)
			_, isAdded := added[info.Name]
			i, isLocal := slices.BinarySearchFunc(local, info, compareStates)
			switch isOwner := owner.Node == node; {
			case isLocal && isOwner:
				local[i] = info
			case !isLocal && (isOwner || !isAdded):
				added[info.Name] = info
			}
		}
	}
	all := slices.AppendSeq(local, maps.Values(added))
	slices.SortFunc(all, compareStates)
	return all, unreachable
}

func compareStates(a, b State) int { return strings.Compare(a.Name, b.Name) }

// matches reports whether a room's name or title contains search, in any case.
func (s *Service) matches(name, search string) bool {
	if search == "" {
		return true
	}
	settings, _ := s.node.Registry.Room(name)
	return strings.Contains(strings.ToLower(name+"\n"+settings.Title), strings.ToLower(search))
}

// serveActiveRooms returns this node's rooms in a span, without their tracks. It
// leaves out idle registered rooms, which every node has.
func (s *Service) serveActiveRooms(_ context.Context, query url.Values) (any, error) {
	span, search := noderpc.ParseSpan(query), query.Get("search")
	var listed map[string]bool // nil for all rooms
	if query.Has("listed") {
		listed = s.reconciler.listedNames()
	}
	var list []State
	for name := range s.sfu.Names(span.After) {
		if span.Last != "" && name > span.Last {
			break
		}
		if !s.matches(name, search) || listed != nil && !listed[name] {
			continue
		}
		info, err := s.sfu.Info(name)
		if err != nil || info.Explicit && len(info.Publications) == 0 && info.Viewers == 0 {
			continue
		}
		for i := range info.Publications {
			info.Publications[i].Tracks = nil
		}
		list = append(list, s.StateOf(info))
		if len(list) == span.Count {
			break
		}
	}
	return list, nil
}

// InfoOn returns a room as another node sees it, without tracks. A room that is idle there has no publications.
func InfoOn(ctx context.Context, rpc *noderpc.RPC, node, name string) (sfu.RoomInfo, error) {
	query := noderpc.Span{Last: name}.Query()
	query.Set("search", name)
	var list []sfu.RoomInfo
	err := rpc.Query(ctx, node, pathRooms, query, &list)
	if i := slices.IndexFunc(list, func(info sfu.RoomInfo) bool { return info.Name == name }); i >= 0 {
		return list[i], err
	}
	return sfu.RoomInfo{}, err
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
