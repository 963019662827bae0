package dvr

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// noteLifetime exceeds the age of the media with which a segmenter can begin.
const noteLifetime = time.Minute

// generations runs the segmenters of this node's rooms. A generation has one series and one audience,
// and ends when either changes. It is safe for concurrent use.
type generations struct {
	cfg      Config
	writers  *writers
	silenced playout.Silenced

	mu      sync.Mutex // guards the fields below
	current map[string]*generation
	since   map[string]time.Time // no earlier media may begin a room's next generation
	arrived map[string]time.Time // the rooms that have moved here, until they have had a generation
	ahead   map[string]time.Time // the latest date of each room whose video has been dated in the future
	closed  bool
}

// generation is one run of a room's segmenter.
type generation struct {
	series   series
	audience Audience
	revision atomic.Uint64             // the latest of the room that it was checked with
	epoch    uint64                    // of the ownership
	outdated atomic.Pointer[time.Time] // since when its audience has changed; the zero time if that is unknown
	stop     context.CancelCauseFunc

	done     chan struct{} // is closed once the next two are set
	handover *segmenter.Handover
	stopped  time.Time
	fetched  chan struct{} // is closed once the room's next owner has asked for the handover
	fetch    sync.Once
}

func newGenerations(cfg Config, w *writers) *generations {
	return &generations{cfg: cfg, writers: w, current: map[string]*generation{}, since: map[string]time.Time{}, arrived: map[string]time.Time{}, ahead: map[string]time.Time{}}
}

func (gs *generations) audienceOf(r cluster.Room) Audience {
	switch {
	case r.Locked:
		return Locked
	case gs.cfg.IsPublic(r):
		return Public
	}
	return Private
}

// run stores one generation of a room, and returns the error of its segmenter.
func (gs *generations) run(ctx context.Context, name string) (err error) {
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	g, since := gs.begin(name, stop)
	if g == nil {
		return nil
	}
	var warned time.Time
	g.handover, err = segmenter.Run(running, segmenter.Config{
		Room: name, Rooms: gs.cfg.Rooms, Transcoder: gs.cfg.Transcoder, Memory: gs.cfg.Memory, Log: gs.cfg.Log,
		AAC: gs.cfg.AAC, KeepsOpus: gs.cfg.KeepsOpus, Silenced: &gs.silenced,
		Settings: func() segmenter.Settings { return gs.settings(name) },
		Since:    since, IsAllowed: g.allows, Resume: gs.resumeFor(g),
		WasErased: func(arrived time.Time) bool { return gs.wasErased(name, arrived) },
		Earliest:  gs.earliestDate(name), OnAhead: func(date time.Time) { gs.noteAhead(name, date) },
		OnDropped: func(d time.Duration) {
			gs.writers.lost.add(CauseOverloaded, d)
			if time.Since(warned) >= time.Minute {
				warned = time.Now()
				gs.cfg.Log.Warn("DVR media was dropped, because the node is busy and short of memory", "room", name, "duration", d.Round(time.Millisecond).String())
			}
		},
		OpenSink: func(id string) segmenter.Sink {
			return gs.writers.openSink(g.series, stream{g.audience, id}, g.allows)
		},
	})
	g.stopped = time.Now()
	close(g.done)
	gs.awaitFetch(ctx.Done(), g, handoverTimeout)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	delete(gs.current, name)
	return err
}

// begin registers a generation for a room's present settings, or returns nil if there is to be none.
func (gs *generations) begin(name string, stop context.CancelCauseFunc) (g *generation, since time.Time) {
	registry := gs.cfg.Node.Registry
	r, _ := registry.Room(name)
	if r.DVR == nil {
		return nil, since
	}
	owner, _ := registry.Owner(name)
	g = &generation{series: seriesOf(r), audience: gs.audienceOf(r), epoch: owner.Epoch, stop: stop, done: make(chan struct{}), fetched: make(chan struct{})}
	g.revision.Store(r.Revision)
	gs.mu.Lock()
	if gs.closed {
		gs.mu.Unlock()
		return nil, since
	}
	gs.current[name], since = g, gs.since[name]
	delete(gs.arrived, name)
	gs.mu.Unlock()
	if again, _ := registry.Room(name); again.Revision != r.Revision { // apply may have missed it
		g.end(time.Time{})
	}
	return g, since
}

func (gs *generations) settings(name string) segmenter.Settings {
	r, _ := gs.cfg.Node.Registry.Room(name)
	s := segmenter.Settings{Transcode: r.Transcode, ReconnectWindow: room.ReconnectWindow(r)}
	if r.DVR != nil {
		s.Erased = r.DVR.Erased
	}
	return s
}

// allows reports whether the generation's audience held at a time, as far as this node knows.
func (g *generation) allows(at time.Time) bool {
	since := g.outdated.Load()
	return since == nil || at.Before(*since)
}

// end stops the generation, which must not store what has arrived since a time.
func (g *generation) end(since time.Time) {
	g.outdated.CompareAndSwap(nil, &since)
	g.stop(nil)
}

// apply receives a registry change. It does not block.
func (gs *generations) apply(c cluster.Change) {
	switch c.Kind {
	case cluster.RoomCreated, cluster.RoomUpdated, cluster.RoomDeleted:
		gs.applySettings(*cmp.Or(c.Before, new(cluster.Room)), *cmp.Or(c.Room, new(cluster.Room)))
	case cluster.OwnerChanged:
		gs.applyOwner(c.Owner.Room)
	case cluster.Reloaded: // a snapshot hides the changes that led to it
		for _, g := range gs.list() {
			if r, _ := gs.cfg.Node.Registry.Room(g.series.room); r.Revision != g.revision.Load() {
				gs.cfg.Rooms.DropKeyframes(g.series.room)
				gs.noteChange(g.series.room)
				g.end(time.Time{})
			}
			gs.applyOwner(g.series.room)
		}
	default:
	}
}

// applySettings follows a change of a room. Settings are zero if it does not exist.
func (gs *generations) applySettings(before, after cluster.Room) {
	if before.DVR == nil && after.DVR == nil {
		return
	}
	name := cmp.Or(before.Name, after.Name)
	isSame := before.DVR != nil && after.DVR != nil && seriesOf(before) == seriesOf(after) && gs.audienceOf(before) == gs.audienceOf(after)
	if !isSame || !after.DVR.Erased.Equal(before.DVR.Erased) {
		gs.noteChange(name)
	}
	switch g := gs.lookup(name); {
	case g == nil:
	case isSame:
		g.revision.Store(max(g.revision.Load(), after.Revision))
	case before.Revision < g.revision.Load(): // it has begun with the new settings, and perhaps with a keyframe from before
		g.end(time.Time{})
	default:
		g.end(time.Now())
	}
}

func (gs *generations) noteChange(name string) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.since[name] = time.Now()
}

// wasErased reports whether a recent erasure has covered what arrived at a time. An erasure may reach
// into the future, but does not cover what arrives after it.
func (gs *generations) wasErased(name string, arrived time.Time) bool {
	erased := gs.settings(name).Erased
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return arrived.Before(erased) && arrived.Before(gs.since[name])
}

// expire forgets the notes that have no effect any more.
func (gs *generations) expire() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	for _, notes := range []map[string]time.Time{gs.since, gs.arrived, gs.ahead} {
		maps.DeleteFunc(notes, func(_ string, at time.Time) bool { return time.Since(at) > noteLifetime })
	}
}

func (gs *generations) lookup(name string) *generation {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return gs.current[name]
}

func (gs *generations) list() []*generation {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return slices.Collect(maps.Values(gs.current))
}

func (gs *generations) isClosed() bool {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return gs.closed
}

// close ends all generations, after giving the new owners of moved rooms time to continue them.
func (gs *generations) close() {
	gs.mu.Lock()
	gs.closed = true
	gs.mu.Unlock()
	var closing sync.WaitGroup
	for _, g := range gs.list() {
		closing.Go(func() {
			gs.awaitFetch(nil, g, handoverAtStop)
			g.stop(nil)
			<-g.done
		})
	}
	closing.Wait()
}
