package transcode

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// allRooms stands for every room in Service.changed. It is not a valid name.
const allRooms = ""

// Encoders starts jobs. It is a *workers.Pool.
type Encoders interface {
	Start(ctx context.Context, room, publication string, s encoder.Spec) (encoder.Job, error)
}

// Config configures a Service.
type Config struct {
	Rooms     *sfu.Rooms
	Enabled   func(room string) bool // reports whether a room has transcode auto
	Encoders  Encoders
	Ladder    Ladder
	MaxPixels int // of a source
	Memory    *memory.Ledger
	Log       *slog.Logger
	// LacksFFmpeg reports whether it is certain that no node has ffmpeg. It may be nil.
	LacksFFmpeg func() bool
}

// limits holds the constants that tests with a real encoder change.
type limits struct {
	lag    time.Duration // beyond which frames are dropped
	stall  time.Duration // of input without output, after which the encoder is restarted
	drift  time.Duration // for which the source's rates must differ before a job is replaced
	origin int64         // see the constant
}

// Service transcodes the publications of this node. It is safe for concurrent use.
type Service struct {
	cfg      Config
	limits   limits
	changed  *workset.Set
	counters counters

	mu      sync.Mutex // guards the fields below; a leaf lock
	rooms   map[string]*room
	holds   map[key]map[*Want]struct{}
	repairs map[string][]string // publications by room, once for each call of Repair
}

// key names a publication.
type key struct{ room, publication string }

// New returns a Service. It does nothing until Run.
func New(cfg Config) *Service {
	return &Service{
		cfg: cfg, limits: limits{lag: time.Second, stall: 5 * time.Second, drift: 3 * time.Second, origin: origin}, changed: workset.New(),
		rooms: make(map[string]*room), holds: make(map[key]map[*Want]struct{}), repairs: make(map[string][]string),
	}
}

// Apply follows a change of the registry. It does not block.
func (s *Service) Apply(c cluster.Change) {
	switch {
	case c.Room != nil && c.Room.Transcode:
		s.changed.Add(c.Room.Name)
	case c.Kind == cluster.Reloaded:
		s.changed.Add(allRooms)
	}
}

// OnRoomEvent follows an event of the SFU. It does not block.
func (s *Service) OnRoomEvent(e sfu.Event) {
	if e.Type == sfu.PublicationStarted && !e.Relayed {
		s.changed.Add(e.Room)
	}
}

// Run transcodes until ctx is done. It returns when all jobs have ended.
func (s *Service) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	s.changed.Run(ctx, func(name string) {
		if name != allRooms {
			s.follow(ctx, name, &running)
			return
		}
		for name := range s.cfg.Rooms.Names("") {
			s.follow(ctx, name, &running)
		}
	})
}

// follow starts a room's goroutine if it is needed and does not run yet.
func (s *Service) follow(ctx context.Context, name string, running *sync.WaitGroup) {
	if !s.covers(name, "") {
		return
	}
	info, err := s.cfg.Rooms.Info(name)
	if err != nil || !slices.ContainsFunc(info.Publications, func(p sfu.PublicationInfo) bool { return len(p.Path) == 0 }) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.rooms[name]; r != nil {
		r.recheck = true
		return
	}
	r := &room{service: s, name: name, changed: make(chan struct{}, 1), publications: make(map[string]*publication)}
	s.rooms[name] = r
	running.Go(func() {
		r.run(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.rooms, name)
		if r.recheck {
			s.changed.Add(name)
		}
	})
}

// Hold adds demand for the H264 rungs of a publication until release is called. It has no
// effect while the publication's status is Off.
func (s *Service) Hold(room, publication string, w Want) (release func()) {
	k := key{room, publication}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holds[k] == nil {
		s.holds[k] = make(map[*Want]struct{})
	}
	s.holds[k][&w] = struct{}{}
	if r := s.rooms[room]; r != nil {
		r.wake()
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.holds[k], &w)
		if len(s.holds[k]) == 0 {
			delete(s.holds, k)
		}
	}
}

// held returns what the holders of a publication want together, or false if it has none.
func (s *Service) held(k key) (all Want, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.holds[k] {
		all.Repair, all.Keyframes = all.Repair || w.Repair, all.Keyframes || w.Keyframes
	}
	return all, len(s.holds[k]) > 0
}

// Status returns the state of a publication's transcoding. A publication whose publisher
// is on another node is Idle here.
func (s *Service) Status(room, publication string) Status {
	if !s.covers(room, publication) {
		return newStatus(Off, "")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.rooms[room]; r != nil {
		if status, ok := r.statuses[publication]; ok {
			return status
		}
	}
	return newStatus(Idle, "")
}

// CanTranscode reports whether a publication may get rungs, now or later. A missing encoder or
// decoder is known only while there is demand.
func (s *Service) CanTranscode(room, publication string) bool {
	return !s.Status(room, publication).Impossible() && (s.cfg.LacksFFmpeg == nil || !s.cfg.LacksFFmpeg())
}

func (s *Service) isTooLarge(source size) bool { return source.width*source.height > s.cfg.MaxPixels }
