package restart

import (
	"errors"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

var (
	errObsolete     = errors.New("its record is obsolete")
	errExpired      = errors.New("the node was down for longer than the consent timeout")
	errOtherAddress = errors.New("the node has another name or media address")
)

// Resumer is what Resume needs to open sessions.
type Resumer struct {
	IsLocal func(sessionID string) bool // reports whether a session's ID has this node's name
	Gate    *gate.Gate
	Open    func(session.Resumption) (*session.Session, error) // see whip.Endpoint.Resume
	// KeepUnrecorded gets each result of Config.Unrecorded in the earlier process.
	KeepUnrecorded func(room string)
}

func (j *Journal) restoreRooms() {
	for name, state := range readAll[events.Moved](j.cfg.Store, roomPrefix, j.cfg.Log) {
		if j.cfg.Clustered { // the room may have another owner
			j.warn(j.cfg.Store.remove(name))
			continue
		}
		if !j.previous.Stopped {
			state.Seq += seqGap
		}
		j.savedRooms[state.Room] = true
		j.changedRooms.Add(state.Room)
		if err := j.cfg.Hub.Restore(state); err != nil {
			j.cfg.Log.Warn("a room's log is not restored", "room", state.Room, "err", err)
		}
	}
}

// Resume continues the WHIP sessions of the earlier process, and returns their rooms. On a standalone
// node, it logs the loss of all other sessions, so it must precede any new one.
func (j *Journal) Resume(r Resumer) (rooms []string) {
	j.writing.Lock()
	defer j.writing.Unlock()
	for _, room := range j.previous.Unrecorded {
		r.KeepUnrecorded(room)
	}
	packets, err := j.cfg.Store.takePackets()
	j.warn(err)
	for name, record := range readAll[sessionRecord](j.cfg.Store, sessionPrefix, j.cfg.Log) {
		id := session.PublicID(record.Session.ID)
		labels := record.Session.Labels
		log := j.cfg.Log.With("session", id, "room", labels.Room, "publication", labels.Publication)
		if err := j.resume(r, id, record, packets[id]); err != nil {
			log.Info("session not resumed", "err", err)
			j.warn(j.cfg.Store.remove(name))
			continue
		}
		log.Info("session resumed")
		rooms = append(rooms, labels.Room)
	}
	if !j.cfg.Clustered {
		j.cfg.Hub.Leave(func(id string) bool { return !j.IsResumed(id) }, string(diagnosis.CauseNodeLost))
	}
	j.previous = heartbeat{}
	j.isWritable = true
	return rooms
}

// resume opens one session. If that fails while its client may still be waiting, it tells the client.
func (j *Journal) resume(r Resumer, id string, record sessionRecord, packets transport.Cached) error {
	progress, isCurrent := j.previous.Sessions[id]
	switch {
	case !isCurrent:
		return errObsolete
	case time.Since(progress.Heard).Abs() > j.cfg.Table.ConsentTimeout():
		return errExpired
	case !r.IsLocal(id) || record.Media != j.cfg.Table.MediaAddr():
		return errOtherAddress
	}
	resumption := session.Resumption{Saved: record.Session, Progress: progress, Cached: packets}
	var reserved uint32 // so that a failed attempt and its alert use different numbers
	resumption.Reserve = func(last uint32) (number uint32, err error) {
		number, err = j.cfg.Store.reserve(record.Ranges, max(last, reserved))
		reserved = max(reserved, number)
		return number, err
	}
	err := r.Gate.Readmit(record.Admission, record.Session.Labels, func(labels session.Labels) error {
		resumption.Labels = labels
		j.cfg.Muter.RestoreMute(labels, record.Muted)
		j.setResumed(id, true) // before its first event
		s, err := r.Open(resumption)
		if err == nil {
			j.mu.Lock()
			defer j.mu.Unlock()
			j.sessions[id] = newEntry(s, record.Ranges)
		}
		return err
	})
	if err != nil {
		j.setResumed(id, false)
		return errors.Join(err, j.cfg.Table.EndPublisher(resumption))
	}
	return nil
}

// IsResumed reports whether a session is from an earlier process.
func (j *Journal) IsResumed(publicID string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.resumed[publicID]
}

func (j *Journal) setResumed(publicID string, isResumed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.resumed[publicID] = isResumed
}
