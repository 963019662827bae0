package restart

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

const (
	// heartbeatInterval is how often the sessions' progress is written, and failed writes are repeated.
	heartbeatInterval = 2 * time.Second
	// After each round of writes, the journal pauses for pauseFactor times as long as it took, and at
	// least for minPause. That bounds its share of a core when large rooms keep changing.
	pauseFactor = 50
	minPause    = 20 * time.Millisecond
	// Events that do not change a room's record cause a write only every seqInterval events. After a
	// crash, the numbers skip seqGap, so that none is used twice.
	seqInterval = 250
	seqGap      = 1000
)

// Config configures a Journal.
type Config struct {
	Store     *Store
	Clustered bool
	Table     *session.Table
	Access    *access.Sessions
	Muter     *room.Muter
	Hub       *events.Hub
	// Unrecorded returns the rooms whose automatic recording a client has stopped.
	Unrecorded func() []string
	// SyncEvents returns once the events so far are safe from a crash, or that has failed.
	SyncEvents func(context.Context)
	Log        *slog.Logger
}

// Journal writes the records of sessions and rooms. It is safe for concurrent use.
type Journal struct {
	cfg             Config
	changedSessions *workset.Set // by public ID
	changedRooms    *workset.Set
	warnings        rate.Sometimes

	writing      chanlock.Mutex // held during a round of writes; guards the four fields below
	isWritable   bool           // from Resume until Close
	isSuspending bool           // from Suspend on
	previous     heartbeat      // of the earlier process, until Resume
	savedRooms   map[string]bool

	mu       sync.Mutex // guards the fields below, whose keys are public IDs
	sessions map[string]*entry
	resumed  map[string]bool
}

// entry is a WHIP session. Journal.writing guards its fields, except the first two.
type entry struct {
	session *session.Session
	file    sync.Mutex // held while its record is written or removed
	ranges  uint32     // see sessionRecord.Ranges
	isSaved bool       // its record is on disk
	hasData bool       // it has data channels, so it cannot be resumed

	packetFiles map[string]bool
}

func newEntry(s *session.Session, ranges uint32) *entry {
	return &entry{session: s, ranges: ranges, packetFiles: map[string]bool{}}
}

// NewJournal returns a Journal, and restores the rooms' logs from their records. Call it before any
// event is published. It writes nothing before Resume.
func NewJournal(cfg Config) *Journal {
	j := &Journal{
		cfg: cfg, changedSessions: workset.New(), changedRooms: workset.New(),
		warnings: rate.Sometimes{Interval: time.Minute}, savedRooms: map[string]bool{}, sessions: map[string]*entry{}, resumed: map[string]bool{},
	}
	_ = cfg.Store.read(heartbeatFile, &j.previous) // without it, no session is resumed
	j.restoreRooms()
	return j
}

// PublisherChanged is session.Config.OnPublisherChange.
func (j *Journal) PublisherChanged(s *session.Session) {
	id := session.PublicID(s.ID())
	ranges := j.cfg.Store.ranges()
	j.mu.Lock()
	if j.sessions[id] == nil {
		j.sessions[id] = newEntry(s, ranges)
	}
	j.mu.Unlock()
	j.changedSessions.Add(id)
}

// PublisherEnded is session.Config.OnPublisherEnd. It removes the record at once, so that no session
// is resumed after its client or a webhook has been told of its end.
func (j *Journal) PublisherEnded(s *session.Session) {
	id := session.PublicID(s.ID())
	if e := j.entry(id); e != nil {
		e.file.Lock()
		defer e.file.Unlock()
		j.warn(j.cfg.Store.remove(sessionFile(id)))
	}
}

// AdmissionChanged notes a change of a session's token or mute. It does not block.
func (j *Journal) AdmissionChanged(publicID string) {
	if j.entry(publicID) != nil {
		j.changedSessions.Add(publicID)
	}
}

// OnLogEvent receives the events of the local logs. It does not block.
func (j *Journal) OnLogEvent(e events.Event) {
	if j.cfg.Clustered {
		return
	}
	isPassing := e.Type == events.MessageSent || e.Type == events.LayerChanged || e.Type == events.QualityChanged
	if !isPassing || e.Seq%seqInterval == 0 {
		j.changedRooms.Add(e.Room)
	}
}

func (j *Journal) entry(publicID string) *entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.sessions[publicID]
}

func (j *Journal) entries() map[string]*entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.sessions)
}

// Run keeps the records current until ctx is done. Call Resume first.
func (j *Journal) Run(ctx context.Context) {
	var beat <-chan time.Time
	for isDue := true; ; {
		took, needsBeat := j.write(ctx, isDue)
		if isDue || beat == nil {
			beat = nil
			if needsBeat {
				beat = time.After(heartbeatInterval)
			}
		}
		if retry.Sleep(ctx, min(max(minPause, pauseFactor*took), heartbeatInterval)) != nil {
			return
		}
		isDue = false
		select {
		case <-ctx.Done():
			return
		case <-j.changedSessions.Wake():
		case <-j.changedRooms.Wake():
		case <-beat:
			isDue = true
		}
	}
}

// write is one round of Run. It writes the heartbeat if that is due or a session has changed. It
// returns the time that it spent on files, and whether the node has WHIP sessions.
func (j *Journal) write(ctx context.Context, isDue bool) (took time.Duration, hasSessions bool) {
	j.writing.Lock()
	defer j.writing.Unlock()
	if !j.isWritable {
		return 0, false
	}
	start := time.Now()
	changed := j.changedSessions.Take()
	if isDue || len(changed) > 0 {
		j.warn(j.writeSessions(changed, false))
	}
	rooms := j.snapshotRooms(j.changedRooms.Take())
	took = time.Since(start)
	if len(rooms) > 0 {
		j.cfg.SyncEvents(ctx) // or a crash could lose both an event and the record from which to repeat it
	}
	start = time.Now()
	j.writeRooms(rooms)
	return took + time.Since(start), len(j.entries()) > 0
}

// writeSessions writes the records of the changed sessions and of those that lack one, and then the heartbeat.
// It returns the error of that last write.
func (j *Journal) writeSessions(changed map[string]struct{}, hasStopped bool) error {
	if j.cfg.Store.recreate() {
		for _, e := range j.entries() {
			e.isSaved = false
		}
		for name := range j.savedRooms {
			j.changedRooms.Add(name)
		}
	}
	beat := heartbeat{Sessions: map[string]transport.Progress{}, Unrecorded: j.cfg.Unrecorded(), Stopped: hasStopped}
	for id, e := range j.entries() {
		if _, isChanged := changed[id]; isChanged || !e.isSaved {
			j.warn(j.writeSession(id, e))
		}
		if e.isSaved {
			beat.Sessions[id] = e.session.Progress()
		}
	}
	return j.cfg.Store.write(heartbeatFile, beat)
}

// writeSession writes a session's record, or removes it if the session cannot be saved.
func (j *Journal) writeSession(id string, e *entry) error {
	e.file.Lock()
	defer e.file.Unlock()
	saved, isLive := e.session.Save()
	admission, isAdmitted := j.cfg.Access.Save(id, saved.Labels)
	if e.session.IsSuspended() {
		return nil
	}
	var err error
	if isLive && isAdmitted {
		err = j.cfg.Store.write(sessionFile(id), sessionRecord{
			Session: saved, Admission: admission, Muted: j.cfg.Muter.MutedOf(saved.Labels), Media: j.cfg.Table.MediaAddr(), Ranges: e.ranges,
		})
		e.isSaved = err == nil
		e.hasData = saved.Transport.HasData
		if e.isSaved {
			return nil
		}
	}
	e.isSaved = false
	j.removePackets(e)
	if _, notFound := j.cfg.Table.Find(e.session.ID()); notFound != nil {
		j.mu.Lock()
		delete(j.sessions, id)
		j.mu.Unlock()
	}
	return errors.Join(err, j.cfg.Store.remove(sessionFile(id)))
}

// snapshotRooms returns the state of each room, or nil for one whose record is to be removed.
func (j *Journal) snapshotRooms(names map[string]struct{}) map[string]*events.Moved {
	rooms := map[string]*events.Moved{}
	for name := range names {
		if state, isOccupied := j.cfg.Hub.Save(name); isOccupied {
			rooms[name] = &state
		} else if j.savedRooms[name] {
			rooms[name] = nil
		}
	}
	return rooms
}

func (j *Journal) writeRooms(rooms map[string]*events.Moved) {
	for name, state := range rooms {
		if state == nil {
			delete(j.savedRooms, name)
			j.warn(j.cfg.Store.remove(roomFile(name)))
			continue
		}
		j.savedRooms[name] = true
		j.warn(j.cfg.Store.write(roomFile(name), state))
	}
}

func (j *Journal) warn(err error) {
	if err != nil {
		j.warnings.Do(func() { j.cfg.Log.Warn("sessions may not be resumed after a restart", "err", err) })
	}
}

// Suspend makes the session table leave the saved sessions to the next process when it closes, unless
// that would not find them.
func (j *Journal) Suspend() {
	j.writing.Lock()
	defer j.writing.Unlock()
	if !j.isWritable {
		return
	}
	j.isSuspending = true
	if err := j.writeSessions(j.changedSessions.Take(), false); err != nil {
		j.cfg.Log.Warn("sessions are closed, because they cannot be saved", "err", err)
		return
	}
	for _, e := range j.entries() {
		if e.isSaved && !e.hasData {
			e.session.Suspend(len(e.packetFiles) > 0)
		}
	}
}

// IsSuspended reports whether a session is left to the next process, so that its end is no event.
func (j *Journal) IsSuspended(publicID string) bool {
	e := j.entry(publicID)
	return e != nil && e.session.IsSuspended()
}

// Close writes the last changes. Call it after the sessions and the rooms' logs have closed.
func (j *Journal) Close() {
	j.writing.Lock()
	defer j.writing.Unlock()
	rooms := j.changedRooms.Take()
	for name := range j.savedRooms {
		rooms[name] = struct{}{} // for its last event number
	}
	j.writeRooms(j.snapshotRooms(rooms))
	if !j.isWritable { // a start that failed may have used event numbers, but has left the sessions alone
		return
	}
	j.isWritable = false
	j.warn(j.writeSessions(j.changedSessions.Take(), true))
	for id, e := range j.entries() {
		if e.session.IsSuspended() {
			j.writePackets(id, e, e.session.ReadCache())
		}
	}
}
