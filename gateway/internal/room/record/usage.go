package record

import (
	"context"
	"maps"
	"net/url"

	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const pathUsage = "/node/recording-usage" // a wire format, as is nodeUsage

// Usage is the recordings of all nodes and of the store.
type Usage struct {
	Rooms       map[string]RoomUsage
	Free        map[string]*int64 // bytes on the disk of each node's --record-dir; nil if unknown
	Unreachable []string
}

// RoomUsage sums up the recordings of a room.
type RoomUsage struct {
	Count int   `json:"count"`
	Bytes int64 `json:"bytes"`
}

// sizes has the bytes of recordings by room and ID, so that one in two places counts once.
type sizes map[string]map[string]int64

func (s sizes) add(id, room string, bytes int64) {
	if s[room] == nil {
		s[room] = map[string]int64{}
	}
	s[room][id] = bytes
}

type nodeUsage struct {
	Free  *int64 `json:"free"`
	Sizes sizes  `json:"sizes"`
}

// Usage asks all nodes and the store for their recordings.
func (s *Service) Usage(ctx context.Context) Usage {
	nodes, silent := noderpc.Gather[nodeUsage](ctx, s.rpc, pathUsage, nil)
	u := Usage{Rooms: map[string]RoomUsage{}, Free: map[string]*int64{}, Unreachable: s.Roster.Unreachable(ctx, silent)}
	if s.Archive.Catalog().Refresh(ctx, scanWait) != nil {
		u.Unreachable = append(u.Unreachable, unreachableStore)
	}
	nodes[s.node.ID] = s.ownUsage()
	all := sizes{}
	s.Archive.Catalog().Sizes(all.add)
	for node, reported := range nodes {
		u.Free[node] = reported.Free
		for room, recordings := range reported.Sizes {
			for id, bytes := range recordings {
				all.add(id, room, bytes)
			}
		}
	}
	for room, recordings := range all {
		sum := RoomUsage{Count: len(recordings)}
		for bytes := range maps.Values(recordings) {
			sum.Bytes += bytes
		}
		u.Rooms[room] = sum
	}
	return u
}

// serveUsage answers Usage.
func (s *Service) serveUsage(context.Context, url.Values) (any, error) { return s.ownUsage(), nil }

func (s *Service) ownUsage() nodeUsage {
	u := nodeUsage{Sizes: sizes{}}
	if free, known := diskspace.Free(s.dir); known {
		u.Free = &free
	}
	for _, m := range s.Archive.List("") {
		u.Sizes.add(m.ID, m.Room, m.Bytes)
	}
	return u
}
