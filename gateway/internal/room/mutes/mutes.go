// Package mutes remembers what moderators have muted, by publication name and by
// person, so that a mute applies to later publications and survives the loss of the
// room's owner.
package mutes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	table         = "mute"
	maxRecords    = 512       // per room; the oldest are dropped
	maxBytes      = 128 << 10 // likewise; the limit of a registry entry
	saveTimeout   = 3 * time.Second
	retryInterval = 5 * time.Second
)

// record mutes one publication name or one person. A room's records are stored as a JSON array.
type record struct {
	Publication string `json:"publication,omitempty"`
	Person      string `json:"person,omitempty"`
	Audio       bool   `json:"audio,omitempty"`
	Video       bool   `json:"video,omitempty"`
}

// draft holds records that the registry does not have.
type draft struct {
	records []record
}

// Store keeps the mutes of registered rooms in the registry. Those of other rooms,
// and those that cannot be stored yet, stay in memory.
type Store struct {
	registry *cluster.Node
	log      *slog.Logger
	saving   chanlock.Mutex // orders writes to the registry; taken before mu

	mu      sync.Mutex // guards unsaved
	unsaved map[string]*draft
}

// New returns a Store.
func New(registry *cluster.Node, log *slog.Logger) *Store {
	return &Store{registry: registry, log: log, unsaved: map[string]*draft{}}
}

// Get returns what is muted when a person, which may be "", starts a publication.
func (s *Store) Get(room, publication, person string) (m sfu.Muted) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records(room) {
		if r.Publication == publication || person != "" && r.Person == person {
			m.Audio, m.Video = m.Audio || r.Audio, m.Video || r.Video
		}
	}
	return m
}

// Update applies a change to a publication name and to the person, if any, who
// publishes it. Call Save afterwards.
func (s *Store) Update(room, publication, person string, change func(sfu.Muted) sfu.Muted) {
	s.mu.Lock()
	defer s.mu.Unlock()
	records := slices.Clone(s.records(room))
	for _, r := range []record{{Publication: publication}, {Person: person}} {
		if r == (record{}) {
			continue
		}
		if i := slices.IndexFunc(records, func(o record) bool { return o.Publication == r.Publication && o.Person == r.Person }); i >= 0 {
			r = records[i]
			records = slices.Delete(records, i, i+1)
		}
		if m := change(sfu.Muted{Audio: r.Audio, Video: r.Video}); m != (sfu.Muted{}) {
			r.Audio, r.Video = m.Audio, m.Video
			records = append(records, r)
		}
	}
	s.unsaved[room] = &draft{records[max(0, len(records)-maxRecords):]}
}

// records returns a room's current records. s.mu is held.
func (s *Store) records(room string) (records []record) {
	if d := s.unsaved[room]; d != nil {
		return d.records
	}
	if entry, ok := s.registry.Entry(table, room); ok {
		if err := json.Unmarshal(entry.Value, &records); err != nil {
			s.log.Error("stored mutes cannot be read", "room", room, "err", err)
		}
	}
	return records
}

// Apply follows a registry change. Unsaved mutes must not overwrite those of a room's next owner.
func (s *Store) Apply(c cluster.Change, node string) {
	if c.Kind == cluster.OwnerChanged && c.Owner.Node != node && c.Owner.Node != "" {
		s.Forget(c.Owner.Room)
	}
}

// Forget drops the unsaved mutes of a room.
func (s *Store) Forget(room string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.unsaved, room)
}

// Save stores a room's mutes. If that fails they hold on this node, and Run retries. It does
// nothing for an unregistered room.
// stale is why the local registry may be outdated, or nil. Save returns it for a room that it
// does not find, because that may have been registered.
func (s *Store) Save(ctx context.Context, room string, stale error) error {
	if _, registered := s.registry.Room(room); !registered {
		return stale
	}
	return s.save(ctx, room)
}

func (s *Store) save(ctx context.Context, room string) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout) // includes the wait for the lock
	defer cancel()
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	d := s.unsaved[room]
	s.mu.Unlock()
	if d == nil {
		return nil
	}
	value, err := jsonbody.Marshal(d.records)
	for dropped := 1; err == nil && len(value) > maxBytes; dropped++ {
		value, err = jsonbody.Marshal(d.records[dropped:])
	}
	if err != nil {
		return fmt.Errorf("mutes: encode: %w", err)
	}
	if _, err := s.registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: table, Key: room, Room: room, Value: value}); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsaved[room] == d {
		delete(s.unsaved, room)
	}
	return nil
}

// Run retries unsaved mutes until ctx ends.
func (s *Store) Run(ctx context.Context) {
	ctx = diskspace.WithWriter(ctx, diskspace.Retries)
	ticker := time.NewTicker(retryInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		s.mu.Lock()
		rooms := slices.Collect(maps.Keys(s.unsaved))
		s.mu.Unlock()
		for _, room := range rooms {
			if err := s.Save(ctx, room, nil); err != nil && !errors.Is(err, context.Canceled) {
				s.log.Warn("mutes are not stored yet and hold only on this node", "room", room, "err", err)
			}
		}
	}
}
