package calls

import (
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
)

// roomPage is the number of rooms that reload reads at a time.
const roomPage = 256

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) {
	switch c.Kind {
	case cluster.EntryPut:
		if c.Entry.Table == table {
			s.applyEntry(*c.Entry)
		} else if access.IsCallEnd(c) {
			s.endWithRoom(c.Entry.Room)
		}
	case cluster.EntryDeleted:
		if c.Entry.Table == table {
			s.finished.remove(c.Entry.Key)
		}
	case cluster.RoomCreated: // possibly by a slow node, after the call's end
		if id, ok := access.CallOf(c.Room.Name); ok {
			s.timers.set(id, takeoverDelay)
		}
	case cluster.RoomDeleted:
		s.endWithRoom(c.Before.Name)
	case cluster.Reloaded:
		s.reload()
	default:
	}
}

// endWithRoom ends the call, if any, whose room an operator has ended or deleted.
func (s *Service) endWithRoom(room string) {
	if id, ok := access.CallOf(room); ok {
		if r := s.index.get(id); r != nil && r.State == Accepted {
			s.timers.markRoomEnded(id)
		}
	}
}

func (s *Service) applyEntry(e cluster.Entry) {
	r, err := decode(e)
	if err != nil {
		s.cfg.Log.Error("call skipped", "call", e.Key, "err", err)
		return
	}
	// The rates hold for the cluster, because each node counts the calls of the others.
	if r.Version == 1 && r.Node != s.cfg.Node && time.Since(r.Created) < defaultTimeout {
		s.rate.Count(r.caller(), r.view(r.State).To)
	}
	if !r.State.isActive() {
		s.retain(r, e)
	}
	s.follow(r)
}

func (s *Service) follow(r *record) {
	s.index.put(r)
	s.timers.set(r.ID, min(s.untilTimeout(r), takeoverDelay))
}

// reload catches up with a registry whose changes this node has not seen one by one.
func (s *Service) reload() {
	missing := s.index.all()
	for _, e := range s.cfg.Registry.Entries(table, "", "", 0) {
		r, err := decode(e)
		if err != nil {
			continue
		}
		if !r.State.isActive() {
			s.retain(r, e)
		}
		if r.State.isActive() || missing[r.ID] != nil {
			delete(missing, r.ID)
			s.follow(r)
		}
	}
	for _, old := range missing {
		r := old.clone()
		r.Version++
		r.finish(Ended)
		s.follow(r)
	}
	for after := access.CallRoom(""); ; {
		rooms := s.cfg.Registry.Rooms(after, roomPage)
		for _, room := range rooms {
			if id, ok := access.CallOf(room.Name); ok {
				s.timers.set(id, takeoverDelay)
			}
			after = room.Name
		}
		if len(rooms) < roomPage || !strings.HasPrefix(after, access.CallRoom("")) {
			return
		}
	}
}
