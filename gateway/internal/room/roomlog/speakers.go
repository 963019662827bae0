package roomlog

import (
	"context"
	"log/slog"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const speakersChanged events.Type = "speakers.changed"

// speakersEvent is the data of speakersChanged.
type speakersEvent struct {
	Publications []string `json:"publications"`
	Unmeasured   []string `json:"unmeasured"`
}

// Speakers tells the listeners of a room who is speaking. Only a room whose log is on this
// node and has such listeners is watched, so the task follows the log when the room moves.
type Speakers struct {
	hub     *events.Hub
	rooms   *sfu.Rooms
	log     *slog.Logger
	changed *workset.Set
	feeds   map[string]*speakerFeed // by room; used only by Run
}

// NewSpeakers returns a Speakers. The caller runs it.
func NewSpeakers(hub *events.Hub, rooms *sfu.Rooms, log *slog.Logger) *Speakers {
	s := &Speakers{hub: hub, rooms: rooms, log: log, changed: workset.New(), feeds: map[string]*speakerFeed{}}
	hub.Observe(s.changed.Add)
	return s
}

// Run watches the rooms that have listeners, until ctx is done.
func (s *Speakers) Run(ctx context.Context) { s.changed.Run(ctx, s.update) }

func (s *Speakers) update(room string) {
	feed := s.feeds[room]
	if s.hub.HasTransientListeners(room) {
		if feed == nil {
			feed = &speakerFeed{Speakers: s, room: room}
		}
		// Without a publisher the SFU has no room yet. The first one changes the log again.
		if s.rooms.WatchSpeakers(room, feed.send) == nil {
			s.feeds[room] = feed
			return
		}
	}
	if feed != nil {
		_ = s.rooms.WatchSpeakers(room, nil) // the room may be gone
		feed.close()
		delete(s.feeds, room)
	}
}

// speakerFeed passes one room's speakers to the hub.
type speakerFeed struct {
	*Speakers
	room string

	mu           sync.Mutex // guards the fields below; taken before the locks of the hub
	sent, closed bool
}

// send notifies the listeners. It sends nothing until there is something to list.
func (f *speakerFeed) send(now sfu.Speakers) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed && (f.sent || len(now.Publications)+len(now.Unmeasured) > 0) {
		f.notify(now)
	}
}

// close clears the lists that the hub keeps. The SFU may still call send afterwards.
func (f *speakerFeed) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	if f.sent {
		f.notify(sfu.Speakers{})
	}
}

func (f *speakerFeed) notify(now sfu.Speakers) {
	f.sent = true
	data := speakersEvent{append([]string{}, now.Publications...), append([]string{}, now.Unmeasured...)}
	if err := f.hub.Notify(f.room, events.Notice{Type: speakersChanged, Data: data, Field: "speakers", Value: data.Publications}); err != nil {
		f.log.Error("speakers were not reported", "room", f.room, "err", err)
	}
}
