package sfu

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/dispatch"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// Errors returned by Rooms, Claim and Subscription.
var (
	ErrPublicationBusy = errors.New("sfu: the publication has another live publisher")
	ErrNotLive         = errors.New("sfu: the publication is not live")
	ErrOffAir          = errors.New("sfu: the viewer may play only what is on air")
	ErrRoomNotFound    = errors.New("sfu: no such room")
	ErrRoomExists      = errors.New("sfu: the room already exists")
	ErrTooMany         = errors.New("sfu: the room is full")
	ErrTooManyRooms    = errors.New("sfu: too many rooms")
	ErrName            = errors.New("sfu: invalid name")
	ErrClosed          = errors.New("sfu: closed")
)

// Rooms is the set of rooms of this node.
type Rooms struct {
	cfg    Config
	log    *slog.Logger
	epoch  time.Time // reference time for sinceEpoch
	events dispatch.Queue[func()]
	wg     sync.WaitGroup // every goroutine that rooms, claims and tracks start

	unplayable atomic.Uint64
	serials    atomic.Uint64 // last serial number assigned to a track or to Claim.codecsID
	changes    [len(LayerCauses)]atomic.Uint64

	allowBacklog atomic.Pointer[func(bits int64) bool] // see LimitBacklogs

	mu       sync.Mutex // guards the fields below
	closed   bool       // no new rooms, claims and subscriptions
	stopped  bool       // no new goroutines
	rooms    map[string]*room
	names    []string             // sorted room names
	occupied map[*room]struct{}   // see occupiedRooms
	tracks   map[*Track]struct{}  // tracks with a running goroutine
	ended    TrackStats           // totals of the tracks that have ended
	expected map[string]time.Time // until when, by room; see ExpectPublishers
}

// NewRooms returns an empty set of rooms. The caller must Close it.
func NewRooms(cfg Config, log *slog.Logger) *Rooms {
	if cfg.Linger <= 0 {
		cfg.Linger = DefaultConfig().Linger
	}
	return &Rooms{
		cfg:      cfg,
		log:      log,
		epoch:    time.Now(),
		events:   dispatch.Queue[func()]{Handle: func(f func()) { f() }},
		rooms:    make(map[string]*room),
		occupied: make(map[*room]struct{}),
		tracks:   make(map[*Track]struct{}),
	}
}

// Config configures Rooms.
type Config struct {
	// Adapt enables bandwidth adaptation for each viewer. Without it, viewers receive
	// the best layer.
	Adapt bool
	// Trace, if not nil, is called for each adaptation step, like an egress.Trace.
	Trace func(session string, in adapt.Input, d adapt.Decision)

	MaxRooms        int // 0 means no limit
	MaxPublications int // default limit per room; 0 means no limit
	MaxViewers      int // default limit per room; 0 means no limit

	// Linger is how long viewers stay subscribed without a publisher, unless
	// Settings.Wait is set. 0 means the value in DefaultConfig.
	Linger time.Duration

	// OnEvent, if not nil, is called for each event in order. It is called without
	// locks and must not block.
	OnEvent func(Event)
	// OnLayer, if not nil, is called like OnEvent for each change of a viewer's layer after
	// its first. Unlike LayerChanged, it does not merge changes that follow each other quickly.
	OnLayer func(session string, before, after Layer)

	// Memory is set by a gateway, which charges the packets of all tracks to it.
	Memory *memory.Ledger
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config { return Config{Linger: time.Minute} }

// Settings holds the settings of one room.
type Settings struct {
	Wait            bool // viewers may subscribe before a publisher is live
	Replace         bool // a new publisher may replace a live one
	MaxPublications int  // 0 means the node's default
	MaxViewers      int  // 0 means the node's default
	// Program is the publication for viewers that name none. Only Backup replaces it. If it is "",
	// they receive "main", or else the publication that went live first, for as long as it is live.
	Program string
	// Mix is the publication that they receive without a Program if "main" is not live.
	Mix string
	// Transcode says that a transcoder adds derived layers on demand. A viewer that
	// lacks the publisher's codec but accepts H264 or VP8 then waits for them.
	Transcode bool
	// ProgramAudio, while it is live, supplies the audio for those viewers.
	ProgramAudio string
	// Backup replaces the program after a second without media, until the program has
	// sent steadily for ten seconds.
	Backup string
}

// Create creates a room that exists until Delete. It returns ErrRoomExists, ErrName,
// ErrTooManyRooms or ErrClosed on failure.
func (rs *Rooms) Create(name string, s Settings) (RoomInfo, error) {
	if !validName(name) {
		return RoomInfo{}, ErrName
	}
	rs.mu.Lock()
	r, err := rs.createLocked(name)
	if err != nil {
		rs.mu.Unlock()
		return RoomInfo{}, err
	}
	r.explicit, r.settings = true, s // no other goroutine can see r yet
	rs.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.info(), nil
}

// Update changes the settings of a room, or returns ErrRoomNotFound. It does not make
// an implicit room explicit.
func (rs *Rooms) Update(name string, s Settings) (RoomInfo, error) {
	r, err := rs.lockRoom(name)
	if err != nil {
		return RoomInfo{}, err
	}
	defer r.unlockAndNotify()
	r.applySettings(s, time.Now())
	return r.info(), nil
}

// applySettings replaces the room's settings and refreshes it.
func (r *room) applySettings(s Settings, now time.Time) {
	if r.settings.Wait && !s.Wait {
		r.restartLinger(now)
	}
	r.settings = s
	r.refresh(now)
}

// Delete removes a room and ends its claims and subscriptions, or returns
// ErrRoomNotFound.
func (rs *Rooms) Delete(name string) error {
	r, err := rs.lockRoom(name)
	if err != nil {
		return err
	}
	defer r.unlockAndNotify()
	r.end(true)
	return nil
}

// Info returns a snapshot of a room, or ErrRoomNotFound.
func (rs *Rooms) Info(name string) (RoomInfo, error) {
	r, err := rs.lockRoom(name)
	if err != nil {
		return RoomInfo{}, err
	}
	defer r.mu.Unlock()
	return r.info(), nil
}

// List returns snapshots of all rooms, sorted by name.
func (rs *Rooms) List() []RoomInfo {
	rooms := rs.all()
	list := make([]RoomInfo, 0, len(rooms))
	for _, r := range rooms {
		r.mu.Lock()
		if !r.removed {
			list = append(list, r.info())
		}
		r.mu.Unlock()
	}
	slices.SortFunc(list, func(a, b RoomInfo) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Close ends all rooms and waits for their goroutines, including callbacks. Tracks end
// when their Source does, so publishers' sessions must already have ended or must end
// on ClaimConfig.Ended.
func (rs *Rooms) Close() {
	rs.mu.Lock()
	rs.closed = true
	rs.names = nil // deleting them one by one would be quadratic
	rs.mu.Unlock()
	for _, r := range rs.all() {
		r.mu.Lock()
		r.end(false)
		r.unlockAndNotify()
	}
	rs.mu.Lock()
	rs.stopped = true
	rs.mu.Unlock()
	rs.wg.Wait()
}

// lockRoom returns the named room with its lock held, or ErrRoomNotFound.
func (rs *Rooms) lockRoom(name string) (*room, error) {
	for {
		rs.mu.Lock()
		r, ok := rs.rooms[name]
		rs.mu.Unlock()
		if !ok {
			return nil, ErrRoomNotFound
		}
		r.mu.Lock()
		if !r.removed {
			return r, nil
		}
		r.mu.Unlock()
	}
}

// lockOrCreateRoom is like lockRoom but creates an implicit room if none exists.
func (rs *Rooms) lockOrCreateRoom(name string) (*room, error) {
	for {
		rs.mu.Lock()
		r, ok := rs.rooms[name]
		if !ok {
			var err error
			if r, err = rs.createLocked(name); err != nil {
				rs.mu.Unlock()
				return nil, err
			}
		}
		rs.mu.Unlock()
		r.mu.Lock()
		if !r.removed {
			return r, nil
		}
		r.mu.Unlock()
	}
}

func (rs *Rooms) createLocked(name string) (*room, error) {
	switch {
	case rs.closed:
		return nil, ErrClosed
	case rs.rooms[name] != nil:
		return nil, ErrRoomExists
	case rs.cfg.MaxRooms > 0 && len(rs.rooms) >= rs.cfg.MaxRooms:
		return nil, ErrTooManyRooms
	}
	r := newRoom(rs, name)
	rs.addLocked(r)
	return r, nil
}

// remove removes r from the set. The room's lock must be held.
func (rs *Rooms) remove(r *room) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.rooms[r.name] == r {
		rs.deleteLocked(r.name)
	}
}

func (rs *Rooms) all() []*room {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rooms := make([]*room, 0, len(rs.rooms))
	for _, r := range rs.rooms {
		rooms = append(rooms, r)
	}
	return rooms
}

// spawn runs f on a goroutine that Close waits for. It returns false after Close.
func (rs *Rooms) spawn(f func()) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.stopped {
		return false
	}
	rs.wg.Go(f)
	return true
}

// validName reports whether name is a valid room or publication name: 1 to 64 letters,
// digits, dots, underscores or hyphens, not starting with a dot.
func validName(name string) bool {
	if name == "" || len(name) > 64 || name[0] == '.' {
		return false
	}
	for _, c := range []byte(name) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}

// sinceEpoch returns now as nanoseconds since rs.epoch.
func (rs *Rooms) sinceEpoch(now time.Time) int64 { return int64(now.Sub(rs.epoch)) }

// register adds a running track to the statistics, which count what publishers send.
func (rs *Rooms) register(t *Track) {
	if t.cfg.Derived {
		return
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.tracks[t] = struct{}{}
}

// unregister adds the counters of an ended track to the totals.
func (rs *Rooms) unregister(t *Track) {
	if t.cfg.Derived {
		return
	}
	s := t.recv.stats(time.Now())
	s.Bitrate = 0
	rs.mu.Lock()
	defer rs.mu.Unlock()
	delete(rs.tracks, t)
	rs.ended.add(s)
}

// Put creates or updates a room and makes it explicit, so that it exists until Delete.
// It does not enforce Config.MaxRooms; that is up to the caller. It returns ErrName for
// an invalid name and ErrClosed after Close.
func (rs *Rooms) Put(name string, s Settings) error {
	if !validName(name) {
		return ErrName
	}
	r, err := rs.lockOrForceRoom(name)
	if err != nil {
		return err
	}
	defer r.unlockAndNotify()
	r.explicit = true
	r.applySettings(s, time.Now())
	return nil
}

// lockOrForceRoom is like lockOrCreateRoom but ignores Config.MaxRooms.
func (rs *Rooms) lockOrForceRoom(name string) (*room, error) {
	for {
		rs.mu.Lock()
		r, ok := rs.rooms[name]
		if !ok {
			if rs.closed {
				rs.mu.Unlock()
				return nil, ErrClosed
			}
			r = newRoom(rs, name)
			rs.addLocked(r)
		}
		rs.mu.Unlock()
		r.mu.Lock()
		if !r.removed {
			return r, nil
		}
		r.mu.Unlock()
	}
}

// Len returns the number of rooms.
func (rs *Rooms) Len() int {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return len(rs.rooms)
}
