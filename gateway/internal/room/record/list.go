package record

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/recording"
)

// List merges up to limit recordings of a room, after a cursor, from each node and from
// the store. It also returns the nodes whose recordings are missing.
func (s *Service) List(ctx context.Context, room, after string, limit int) (_ []recording.Manifest, unreachable []string) {
	return s.merge(ctx, listing{
		path:  pathList,
		query: url.Values{"room": {room}, "after": {after}, "limit": {strconv.Itoa(limit)}},
		local: func() []recording.Manifest { return s.Archive.Page(room, after, limit) },
		withStored: func(known map[string]recording.Manifest) ([]recording.Manifest, error) {
			return s.Archive.Catalog().Page(ctx, room, after, limit, known)
		},
	})
}

func (s *Service) serveList(ctx context.Context, q url.Values) (any, error) {
	_ = s.Archive.Catalog().Refresh(ctx, scanWait) // see FindLocal
	limit, err := strconv.Atoi(q.Get("limit"))
	if err != nil {
		return nil, fmt.Errorf("list recordings for a node: %w", err)
	}
	return s.Archive.Page(q.Get("room"), q.Get("after"), limit), nil
}

// Newest is List for a set of rooms, with the newest recording first.
func (s *Service) Newest(ctx context.Context, rooms access.Scope, before string, limit int) (_ []recording.Manifest, unreachable []string) {
	scope, _ := json.Marshal(rooms) // it has only strings
	q := recording.NewestQuery{InRoom: rooms.Contains, Before: before, Limit: limit}
	return s.merge(ctx, listing{
		path:  pathNewest,
		query: url.Values{"scope": {string(scope)}, "before": {before}, "limit": {strconv.Itoa(limit)}},
		local: func() []recording.Manifest { return s.Archive.Newest(q) },
		withStored: func(known map[string]recording.Manifest) ([]recording.Manifest, error) {
			return s.Archive.Catalog().Newest(ctx, q, known)
		},
	})
}

func (s *Service) serveNewest(ctx context.Context, q url.Values) (any, error) {
	var rooms access.Scope
	limit, err := strconv.Atoi(q.Get("limit"))
	if err := errors.Join(err, json.Unmarshal([]byte(q.Get("scope")), &rooms)); err != nil {
		return nil, fmt.Errorf("read the query for recordings: %w", err)
	}
	_ = s.Archive.Catalog().Refresh(ctx, scanWait) // see FindLocal
	return s.Archive.Newest(recording.NewestQuery{InRoom: rooms.Contains, Before: q.Get("before"), Limit: limit}), nil
}

// listing says how to get one page from each place that has recordings.
type listing struct {
	path       string // with query, asks another node
	query      url.Values
	local      func() []recording.Manifest
	withStored func(known map[string]recording.Manifest) ([]recording.Manifest, error)
}

func (s *Service) merge(ctx context.Context, l listing) (_ []recording.Manifest, unreachable []string) {
	pages, silent := noderpc.Gather[[]recording.Manifest](ctx, s.rpc, l.path, l.query)
	unreachable = s.Roster.Unreachable(ctx, silent)
	scanErr := s.Archive.Catalog().Refresh(ctx, scanWait)
	pages[s.node.ID] = l.local()
	known := make(map[string]recording.Manifest)
	for _, page := range pages {
		for _, m := range page {
			// Two nodes report a recording that is moving between them. The later one wins.
			if cursor := m.Cursor(); len(m.Nodes) >= len(known[cursor].Nodes) {
				known[cursor] = m
			}
		}
	}
	items, err := l.withStored(known)
	if err := errors.Join(scanErr, err); err != nil {
		s.log.Debug("the store's part of a list is missing", "room", l.query.Get("room"), "err", err)
		unreachable = append(unreachable, unreachableStore)
	}
	return items, unreachable
}
