// Package mix composes a room's publications into one, with the video in a grid or as
// picture-in-picture and the audio added up.
//
// An ffmpeg filter graph waits for all of its inputs, and cannot change while it runs. So
// ffmpeg only decodes and encodes, with one process for each track:
//
//	track → decoder → source (pictures and samples, by capture time)
//	                     ↓ read on the output's own clock
//	                  encoder → track of the mix
//
// A source that has nothing to offer repeats its picture and is silent. No process gets an
// argument other than numbers and constants.
package mix

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// allRooms stands for every room in a work set. It is not a valid room name.
const allRooms = "*"

// Config configures a Service.
type Config struct {
	Node     string // this node's ID
	Settings func(room string) (cluster.Room, bool)
	Owns     func(room string) bool
	Rooms    *sfu.Rooms
	FFmpeg   *ffmpeg.Tool
	Encoder  *encoder.Local
	// Reserve takes transcoding capacity on this node, as workers.Pool.Reserve does.
	Reserve func(ctx context.Context, s encoder.Spec, displace func(error)) (release func(), err error)
	Gate    *gate.Gate // may be nil
	Log     *slog.Logger
}

// Service runs the mixes of the rooms that this node owns. It is safe for concurrent use.
type Service struct {
	cfg          Config
	stallTimeout time.Duration
	due          *workset.Set // rooms to check
	failures     atomic.Uint64
	skipped      atomic.Uint64 // video frames

	mu     sync.Mutex // guards mixers
	mixers map[string]*mixer
}

// New returns a Service. It does nothing until Run.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, stallTimeout: stallTimeout, due: workset.New(), mixers: map[string]*mixer{}}
}

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) {
	switch {
	case c.Room != nil && c.Room.Mix != nil:
		s.due.Add(c.Room.Name)
	case c.Before != nil && c.Before.Mix != nil:
		s.due.Add(c.Before.Name)
	case c.Kind == cluster.OwnerChanged:
		s.due.Add(c.Owner.Room)
	case c.Kind == cluster.Reloaded:
		s.due.Add(allRooms)
	}
}

// DropStillPictures empties the tiles of a room's stalled sources until they resume.
func (s *Service) DropStillPictures(room string) {
	if m := s.mixer(room); m != nil {
		for _, source := range m.scene.Load().tiles {
			source.dropStillPicture()
		}
	}
}

// OnRoomEvent receives an event of the SFU. It does not block.
func (s *Service) OnRoomEvent(e sfu.Event) {
	if e.Type == sfu.PublicationStarted {
		s.due.Add(e.Room)
	}
}

// Run starts mixes until ctx is done, and then waits for them to stop.
func (s *Service) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	s.due.Run(ctx, func(name string) {
		if name != allRooms {
			s.follow(ctx, name, &running)
			return
		}
		for name := range s.cfg.Rooms.Names("") {
			s.follow(ctx, name, &running)
		}
	})
}

// follow wakes a room's mixer, or starts one if it is needed.
func (s *Service) follow(ctx context.Context, room string, running *sync.WaitGroup) {
	if m := s.mixer(room); m != nil {
		m.wake()
	} else if s.isWanted(room) {
		m = newMixer(s, room)
		s.setMixer(room, m)
		running.Go(func() {
			m.run(ctx)
			s.setMixer(room, nil)
			s.due.Add(room) // a source may have started while it stopped
		})
	}
}

func (s *Service) mixer(room string) *mixer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mixers[room]
}

func (s *Service) setMixer(room string, m *mixer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m == nil {
		delete(s.mixers, room)
	} else {
		s.mixers[room] = m
	}
}

// isWanted reports whether the room's mix has to run here now.
func (s *Service) isWanted(room string) bool {
	r, _ := s.cfg.Settings(room)
	if r.Mix == nil || !s.cfg.Owns(room) {
		return false
	}
	info, _ := s.cfg.Rooms.Info(room) // a room that has ended has no publications
	return slices.ContainsFunc(info.Publications, func(p sfu.PublicationInfo) bool { return p.Live && isSource(r.Mix, p.Name, p.Session) })
}

// Status returns the state of a room's mix. Only the room's owner knows more than that it
// is off or idle.
func (s *Service) Status(room string) Status {
	r, _ := s.cfg.Settings(room)
	if r.Mix == nil {
		return Status{State: Off}
	}
	if m := s.mixer(room); m != nil {
		return *m.status.Load()
	}
	status := Status{State: Idle}
	for _, name := range r.Mix.Sources {
		status.Sources = append(status.Sources, uniform(name, Condition{State: Idle}))
	}
	return status
}

// Warnings returns the reasons why this node could not run the room's mix.
func (s *Service) Warnings(r cluster.Room) []string {
	if r.Mix == nil {
		return nil
	}
	if _, err := s.cfg.FFmpeg.Path(); err != nil {
		return []string{"The room has a mix, but " + ReasonFFmpegMissing.Detail()}
	}
	return nil
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	states := map[State]int{Starting: 0, Running: 0, Unavailable: 0}
	s.mu.Lock()
	for _, m := range s.mixers {
		states[m.status.Load().State]++
	}
	s.mu.Unlock()
	metrics.GaugeBy(out, "sluice_mixes", "Mixes on this node that have a live source.", "state", states)
	metrics.Counter(out, "sluice_mix_failures_total", "Decoders and encoders of mixes that failed or stalled.", s.failures.Load())
	metrics.Counter(out, "sluice_mix_skipped_frames_total", "Video frames that mixes left out because their encoder was behind.", s.skipped.Load())
}
