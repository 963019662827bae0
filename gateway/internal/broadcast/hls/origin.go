package hls

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls/packager"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// idleTimeout is how long a packager runs after the last request for a playlist.
	idleTimeout = time.Minute
	// protectedAbsence is how long a packager without a program keeps its place from a live room.
	protectedAbsence = 30 * time.Second
)

var (
	errStalled       = problem.New("hls-stalled")
	errTooManyRooms  = problem.Newf("overloaded", "The room's node packages as many rooms as --hls-max-rooms allows.")
	errShortOfMemory = problem.Newf("overloaded", "The room's node is short of memory, and the room or its publisher holds the most.")
	errTooFarAhead   = problem.Newf("query-malformed", "_HLS_msn and _HLS_part are too far ahead of the playlist.")
)

// origin runs the packagers of the rooms that this node owns.
type origin struct {
	cfg       Config
	changed   *workset.Set // rooms whose settings or owner have changed
	packagers atomic.Int64
	silence   playout.Silenced
	adopting  sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and stream.used; never held with a stream's lock
	streams map[string]*stream
	closed  bool
}

// stream is the HLS state of one room on its owner.
type stream struct {
	room     string
	created  int64 // as in Request
	audience audience
	outdated atomic.Bool   // its audience has changed, or may have
	revision atomic.Uint64 // the latest of the room that its audience was checked with
	used     time.Time
	erased   atomic.Pointer[time.Time] // the end of the latest erasure that its media may be older than

	mu       chanlock.Mutex     // guards the fields below; held while a handover is fetched
	packager *packager.Packager // nil before the first playlist
	ended    *packager.Packager // of the previous generation, whose players read its end
	endedAt  time.Time
	epoch    uint64    // of the ownership that was last checked for a handover
	lost     time.Time // when the room was found on another node
	removed  bool
}

func newOrigin(cfg Config) *origin {
	o := &origin{cfg: cfg, changed: workset.New(), streams: map[string]*stream{}}
	cfg.RPC.HandleGet(pathHandover, o.serveHandover)
	return o
}

// get asks the room's packager. It returns noderpc.ErrNotOwner if the room has moved.
func (o *origin) get(ctx context.Context, r Request) (*Response, error) {
	before, err := o.audienceFor(r)
	if err != nil {
		return nil, err
	}
	if r.isPlaylist() { // requests for media are not authorized
		o.cfg.Demand(ctx, r.room, "")
	}
	response, err := o.ask(ctx, r)
	if err != nil && r.mayStart() {
		if after, _ := o.audienceFor(r); after != before { // that ended the packager, and the next one can serve r
			return o.ask(ctx, r)
		}
	}
	return response, err
}

func (o *origin) ask(ctx context.Context, r Request) (*Response, error) {
	revision := o.checkedRevision(r.room)
	p, err := o.packagerFor(ctx, r)
	if err != nil {
		return nil, err
	}
	response := &Response{Generation: p.Generation(), revision: revision}
	switch {
	case r.generation == "":
		room, _ := o.cfg.Node.Registry.Room(r.room)
		p.SetCaptions(room.Captions)
		response.Body, err = p.Multivariant(ctx)
	case r.generation != response.Generation:
		_, err = p.Multivariant(ctx) // the client is sent to playlists that exist
	case r.isPlaylist():
		response.Body, err = p.Playlist(ctx, r.file, r.msn, r.part)
	default:
		response.Body, err = p.Object(ctx, r.file)
	}
	if err != nil {
		return nil, o.explain(err, r)
	}
	return response, nil
}

// explain turns the error of a packager into a problem.
func (o *origin) explain(err error, r Request) error {
	switch {
	case !o.cfg.Node.Owns(r.room):
		return noderpc.ErrNotOwner
	case errors.Is(err, packager.ErrNotFound):
		return ErrNotFound
	case errors.Is(err, packager.ErrUnsupported):
		return problem.Newf("hls-unavailable", "%v.", err)
	case errors.Is(err, packager.ErrTooFarAhead):
		return errTooFarAhead
	case errors.Is(err, packager.ErrTimeout):
		return errStalled
	case errors.Is(err, packager.ErrTooManyWaiters):
		return errTooManyWaiters
	case errors.Is(err, memory.ErrShort):
		return errShortOfMemory
	default: // not live, or the packager was stopped
		return r.ended()
	}
}

// packagerFor returns the room's packager, which it takes over or starts if necessary.
func (o *origin) packagerFor(ctx context.Context, r Request) (*packager.Packager, error) {
	for reclaimed := false; ; {
		a, err := o.audienceFor(r)
		if err != nil {
			return nil, err
		}
		st, err := o.streamFor(r, a)
		if err != nil {
			return nil, err
		}
		if st.outdated.Load() || !st.audience.covers(a) {
			o.remove(st)
			continue
		}
		switch p, err := o.open(ctx, st, r); {
		case errors.Is(err, errTooManyRooms) && !reclaimed:
			o.freePlace()
			reclaimed = true
		case p != nil || err != nil:
			return p, err
		}
	}
}

// freePlace retires the packagers that have ended. If that frees no place, it stops the one that has
// waited longest for a publisher, unless that is within protectedAbsence.
func (o *origin) freePlace() {
	var absent *stream
	longest := protectedAbsence
	for _, st := range o.list() {
		if st.mu.TryLock() {
			o.retire(st)
			if st.packager != nil && st.packager.Absence() > longest {
				absent, longest = st, st.packager.Absence()
			}
			st.mu.Unlock()
		}
	}
	if absent != nil && o.packagers.Load() >= int64(o.cfg.MaxRooms) {
		o.remove(absent)
	}
}

// retire makes room for a new generation if the current one has ended. st.mu is held.
func (o *origin) retire(st *stream) {
	if st.packager != nil && st.packager.Ended() {
		st.dropEnded()
		st.ended, st.endedAt, st.packager = st.packager, time.Now(), nil
		o.packagers.Add(-1)
	}
}

func (o *origin) streamFor(r Request, a audience) (*stream, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, errStopping
	}
	st := o.streams[r.room]
	if st == nil {
		st = &stream{room: r.room, created: r.created, audience: a, used: time.Now()}
		room, _ := o.cfg.Node.Registry.Room(r.room) // with o.mu held, so that the stream gets every later change
		st.revision.Store(room.Revision)
		o.streams[r.room] = st
	} else if r.isPlaylist() { // requests for media are not authorized
		st.used = time.Now()
	}
	return st, nil
}

// open returns the stream's packager, or nil and no error if the stream was removed or is outdated.
func (o *origin) open(ctx context.Context, st *stream, r Request) (*packager.Packager, error) {
	if st.created > r.created { // the request is for a room that has been deleted
		return nil, r.ended()
	} else if st.created < r.created {
		o.remove(st)
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.removed {
		return nil, nil
	}
	if err := o.takeOver(ctx, st); err != nil {
		return nil, err
	}
	st.obeyErasure()
	if st.outdated.Load() {
		return nil, nil
	}
	for _, p := range []*packager.Packager{st.packager, st.ended} {
		if p != nil && p.Generation() == r.generation {
			return p, nil
		}
	}
	if !r.mayStart() {
		return nil, ErrNotFound
	}
	o.retire(st)
	if st.packager != nil {
		return st.packager, nil
	}
	err := o.start(st, nil) //nolint:contextcheck // a packager outlives the request
	return st.packager, err
}

// start starts the stream's packager. st.mu is held.
func (o *origin) start(st *stream, resume *packager.Handover) error {
	if o.packagers.Add(1) > int64(o.cfg.MaxRooms) {
		o.packagers.Add(-1)
		return errTooManyRooms
	}
	if st.audience.public && !st.audience.publicHere { // this node has not seen the room open
		o.cfg.Rooms.DropKeyframes(st.room)
	}
	p, err := packager.Start(packager.Config{
		Room: st.room, Rooms: o.cfg.Rooms, AAC: o.cfg.AAC, Resume: resume, Silence: &o.silence, Memory: o.cfg.Memory, Log: o.cfg.Log,
		Hold: func(publication string, w transcode.Want) func() {
			return o.cfg.Transcoder.Hold(st.room, publication, w)
		},
		Status:       func(publication string) transcode.Status { return o.cfg.Transcoder.Status(st.room, publication) },
		CanTranscode: func(publication string) bool { return o.cfg.Transcoder.CanTranscode(st.room, publication) },

		ReconnectWindow: func() time.Duration { return o.cfg.ReconnectWindow(st.room) },
	})
	if err != nil {
		o.packagers.Add(-1)
		if errors.Is(err, packager.ErrNotLive) || errors.Is(err, sfu.ErrRoomNotFound) {
			return errNotLive
		}
		if errors.Is(err, memory.ErrShort) {
			return errShortOfMemory
		}
		return fmt.Errorf("hls: start the packager: %w", err)
	}
	st.packager = p
	if st.ended == nil { // a stream that HLS cannot carry ends at every request
		o.cfg.Log.Info("HLS started", "room", st.room, "resumed", resume != nil)
	}
	return nil
}

// stop stops the stream's packager, if it has one. st.mu is held.
func (o *origin) stop(st *stream) {
	if st.packager != nil {
		st.packager.Close()
		st.packager = nil
		o.packagers.Add(-1)
		o.cfg.Log.Info("HLS stopped", "room", st.room)
	}
}

// remove stops a stream and forgets it.
func (o *origin) remove(st *stream) {
	o.mu.Lock()
	if o.streams[st.room] == st {
		delete(o.streams, st.room)
	}
	o.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	st.removed = true
	st.dropEnded()
	o.stop(st)
}

// dropEnded frees the previous generation. st.mu is held.
func (st *stream) dropEnded() {
	if st.ended != nil {
		st.ended.Close()
		st.ended = nil
	}
}

func (o *origin) apply(c cluster.Change) {
	switch c.Kind {
	case cluster.RoomUpdated, cluster.RoomDeleted:
		if c.Room != nil {
			o.noteAudience(*c.Before, *c.Room)
		}
		if c.Before.HLS {
			o.changed.Add(c.Before.Name)
		}
	case cluster.Reloaded: // a snapshot hides the changes that led to it
		for _, st := range o.list() {
			if room, _ := o.cfg.Node.Registry.Room(st.room); room.Revision != st.revision.Load() {
				st.outdated.Store(true)
				o.cfg.Rooms.DropKeyframes(st.room)
			}
		}
	case cluster.OwnerChanged:
		if c.Owner.Node == o.cfg.Node.ID && c.Owner.Previous != "" {
			o.changed.Add(c.Owner.Room)
		}
	default: // the sweep notices the rest
	}
}

// reconcile follows a change of a room's settings or owner.
func (o *origin) reconcile(ctx context.Context, name string) {
	if st := o.lookup(name); st != nil {
		if st.mu.TryLock() { // otherwise the next request does it
			st.obeyErasure()
			st.mu.Unlock()
		}
		if !o.isWanted(st) {
			o.remove(st)
		}
	}
	room, _ := o.cfg.Node.Registry.Room(name)
	if !room.HLS || !o.cfg.Node.Clustered() || !o.cfg.Node.Owns(name) {
		return
	}
	// The previous owner may be about to stop, so the handover cannot wait for a request.
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.closed {
		o.adopting.Go(func() {
			_, _ = o.packagerFor(ctx, Request{room: name, created: room.Created.UnixNano(), revision: room.Revision}) // fails if there is nothing to take over
		})
	}
}

// isWanted reports whether the stream's room still exists, with HLS and the same audience.
func (o *origin) isWanted(st *stream) bool {
	room, _ := o.cfg.Node.Registry.Room(st.room)
	return room.HLS && room.Created.UnixNano() == st.created && o.cfg.IsPublic(room) == st.audience.publicHere &&
		storageOf(room) == st.audience.storage && !st.outdated.Load()
}

// sweep removes the streams that are idle or unwanted, or that a new owner has not fetched.
func (o *origin) sweep(now time.Time) {
	for _, st := range o.list() {
		o.mu.Lock()
		idle := now.Sub(st.used) >= idleTimeout
		o.mu.Unlock()
		if idle || !o.isWanted(st) || o.isAbandoned(st, now) {
			o.remove(st)
		} else if st.mu.TryLock() { // a handover must not delay the other rooms
			o.retire(st)
			if now.Sub(st.endedAt) >= idleTimeout {
				st.dropEnded()
			}
			st.mu.Unlock()
		}
	}
}

func (o *origin) lookup(room string) *stream {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.streams[room]
}

func (o *origin) list() []*stream {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Values(o.streams))
}

func (o *origin) close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	for _, st := range o.list() {
		o.remove(st)
	}
	o.adopting.Wait()
}
