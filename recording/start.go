package recording

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/internal/base/errno"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/spool"
)

// Start starts recording a room, as recorder.Config.Announced describes. It returns ErrNotLive,
// ErrRunning, ErrNoSpace, ErrDisk or ErrClosed if it cannot. It does not check Options.Compose;
// see [Archive.CanCompose].
func (a *Archive) Start(o Options) (Manifest, error) { return a.StartLate(o, 0) }

// StartLate is like Start for an automatic recording whose publisher began some time ago. That
// publisher is recorded from its beginning.
func (a *Archive) StartLate(o Options, delay time.Duration) (Manifest, error) {
	o.Layers = cmp.Or(o.Layers, BestLayer)
	return a.start(a.newRecord(o), delay)
}

func (a *Archive) start(r record, delay time.Duration) (Manifest, error) {
	room, err := a.cfg.Rooms.Info(r.Room)
	if err != nil || !slices.ContainsFunc(room.Publications, func(p sfu.PublicationInfo) bool {
		return p.Live && (r.Publication == "" || p.Name == r.Publication)
	}) {
		return Manifest{}, ErrNotLive
	}
	_, err = a.startRecorder(r, nil, delay)
	return r.Manifest, err
}

func (a *Archive) newRecord(o Options) record {
	return record{
		ID: newID(), State: Recording, Options: o, Started: Time{time.Now().Truncate(time.Millisecond)},
		Parts: []Part{}, Store: localStore, Nodes: []string{a.cfg.Node},
	}
}

const idLength = 26

func newID() string { return strings.ToLower(rand.Text())[:idLength] }

// isValidID reports whether id has the format of newID, and so is safe as a directory
// name.
func isValidID(id string) bool {
	return len(id) == idLength && !strings.ContainsFunc(id, func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') })
}

// lookBack is how much earlier audio an automatic or resumed recording includes. The
// archive learns of a publisher slightly after its first packets.
const lookBack = time.Second

// startRecorder creates an entry for r and starts its recorder. It returns ErrRunning
// if an entry other than replaces is recording the same media. delay is as in StartLate.
func (a *Archive) startRecorder(r record, replaces *entry, delay time.Duration) (rec *recorder.Recorder, err error) {
	r.HasBackup = a.cfg.backsUp()
	e := &entry{dir: filepath.Join(a.cfg.Dir, r.ID), record: r, since: time.Now(), holds: 1}
	cfg := recorder.Config{
		Rooms: a.cfg.Rooms, Room: r.Room, Publication: r.Publication, AllLayers: r.Layers == AllLayers, Since: e.since,
		Rejoin: a.cfg.Rejoin, Dir: spoolDir(e.dir), Node: a.cfg.Node, Leg: len(r.Nodes) - 1, Memory: a.cfg.Memory,
		OriginalAudio:   a.cfg.OriginalAudio != nil && a.cfg.OriginalAudio(),
		ReconnectWindow: func() time.Duration { return a.cfg.rejoinIn(r.Room) },
	}
	if a.cfg.Owns != nil {
		cfg.HasRoomLeft = func() bool {
			current := a.table.recordOf(e)
			return !current.Tentative && !a.cfg.Owns(current.Room)
		}
	}
	if r.Compose != "" {
		cfg.KeyframeInterval = composeKeyframeInterval
	}
	if r.Auto || r.Resumes != "" {
		cfg.Since = e.since.Add(-lookBack - delay)
	}
	if isFirst := r.Series == "" && len(r.Nodes) == 1; isFirst { // others overlap the media that they continue
		cfg.Announced = e.since
	}
	if err := a.admit(e, replaces); err != nil {
		return nil, err
	}
	defer a.wg.Done()
	if err := a.lockDir(); err != nil {
		a.table.forget(e)
		return nil, err
	}
	if err = a.prepare(e); err == nil {
		rec, err = recorder.Start(cfg)
	}
	if err != nil {
		a.table.forget(e)
		e.spool.close()
		_ = os.RemoveAll(e.dir) // may fail on a faulty disk; the next start cleans up
		return nil, err
	}
	a.cfg.Log.Info("recording started", "recording", r.ID, "room", r.Room)
	if !r.Tentative {
		a.cfg.OnChange(r.Manifest)
	}
	a.table.change(func() {
		e.recorder, e.holds = rec, e.holds-1
		if a.table.closed {
			rec.Stop(recorder.NodeStopped)
		}
	})
	a.wg.Go(func() { a.awaitRecorder(e, rec) })
	return rec, nil
}

// Refresh returns once the running recordings of a room receive the tracks that are live
// now, or when ctx is done.
func (a *Archive) Refresh(ctx context.Context, room string) {
	for _, r := range a.recordersOf(room) {
		r.Refresh(ctx)
	}
}

// MarkAudioLoss calls [recorder.Recorder.MarkAudioLoss] for the running recordings of a room.
func (a *Archive) MarkAudioLoss(room, publication, session string, intact *sfu.Track) {
	for _, r := range a.recordersOf(room) {
		r.MarkAudioLoss(publication, session, intact)
	}
}

// MarkDroppedTrack calls [recorder.Recorder.MarkDroppedTrack] for the running recordings of a room.
func (a *Archive) MarkDroppedTrack(room, publication, session, kind string) {
	for _, r := range a.recordersOf(room) {
		r.MarkDroppedTrack(publication, session, kind)
	}
}

func (a *Archive) recordersOf(room string) (recorders []*recorder.Recorder) {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for e := range a.table.active {
		if e.Room == room && e.recorder != nil {
			recorders = append(recorders, e.recorder)
		}
	}
	return recorders
}

// lockDir creates and locks the archive's directory, which may not have existed at Open.
func (a *Archive) lockDir() error {
	if os.MkdirAll(a.cfg.Dir, 0o700) == nil { // otherwise prepare reports the cause
		if err := a.lock.Acquire(a.cfg.Dir, a.cfg.Log); err != nil {
			return fmt.Errorf("%w: %w", ErrDisk, err)
		}
	}
	return nil
}

// admit inserts a new entry. On success Close waits until the caller calls a.wg.Done.
func (a *Archive) admit(e, replaces *entry) error {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	switch {
	case a.table.closed:
		return ErrClosed
	case a.table.entries[e.ID] != nil, !e.Adopted && a.table.anyActive(func(o *entry) bool { return o != replaces && o.State == Recording && o.sameTarget(e.Options) }):
		return ErrRunning
	}
	a.table.insert(e)
	a.wg.Add(1)
	return nil
}

// prepare creates the directory and the manifest of a recording.
func (a *Archive) prepare(e *entry) error {
	err := os.MkdirAll(spoolDir(e.dir), 0o700)
	if full := cmp.Or(a.space.checkStartSpace(), a.space.checkRestartSpace(e)); full != nil {
		return full
	}
	if err == nil {
		_, err = a.table.update(e, func() {})
	}
	if err == nil {
		err = spool.SyncDir(a.cfg.Dir)
	}
	if err == nil {
		e.spool, err = openSpool(e.dir)
	}
	if errno.Is(err, syscall.ENOSPC) {
		return ErrNoSpace
	}
	if err != nil {
		a.cfg.Log.Error("a recording cannot be written", "room", e.Room, "err", err)
		return ErrDisk
	}
	return nil
}

// Space returns the bytes that can be written before new recordings are refused. It
// returns false if the system does not report free space.
func (a *Archive) Space() (left int64, known bool) {
	free, known := a.space.freeWhileFinishing()
	return max(0, free-a.space.startReserve()), known
}

// awaitRecorder waits for a recorder to end, saves its result and announces it.
func (a *Archive) awaitRecorder(e *entry, rec *recorder.Recorder) {
	res := rec.Wait()
	loss := a.releaseSpool(e)
	r := a.table.updateOrWarn(e, func() {
		e.Manifest, e.recorder, e.since, e.retryAt, e.failures = e.info(), nil, time.Now(), time.Time{}, 0
		e.Cause, e.Ended = res.Cause, Time{res.Ended}
		e.holds++ // no job may announce a later state first
		if e.State == Recording {
			e.State, e.Unannounced = Finishing, true
		}
		if res.Err != nil {
			e.omit(publicMessage(res.Err))
		}
		if loss != "" {
			e.omit(loss)
		}
	})
	defer a.table.release(e)
	if res.Err != nil {
		a.cfg.Log.Error("a recording is incomplete", "recording", r.ID, "room", r.Room, "err", res.Err)
	}
	a.cfg.Log.Info("recording ended", "recording", r.ID, "room", r.Room, "cause", res.Cause, "bytes", r.Bytes)
	if r.State == Finishing && !r.Tentative {
		a.cfg.OnChange(r.Manifest)
	}
}

// publicMessage returns the text of err for the API, without local file paths or the store's address.
func publicMessage(err error) string {
	if path, ok := errors.AsType[*os.PathError](err); ok {
		return "the disk refused: " + path.Err.Error()
	}
	if errors.Is(err, ErrStore) {
		return storeMessage(err)
	}
	return err.Error()
}

// Stop stops a recording and returns its manifest. The playable files are created
// afterwards. Stopping a recording that has ended has no effect. Stop returns
// ErrNotFound if the recording does not exist or has moved to another node.
func (a *Archive) Stop(ctx context.Context, id string) (Manifest, error) {
	if err := a.stop(ctx, func(e *entry) bool { return e.ID == id && e.isVisible() || e.Series == id }); err != nil {
		return Manifest{}, err
	}
	return a.Info(id)
}

// StopSeries stops the running recording of the series that began with the recording
// whose ID is first.
func (a *Archive) StopSeries(ctx context.Context, first string) error {
	return a.stop(ctx, func(e *entry) bool { return first != "" && e.Series == first })
}

// StopAuto stops the recordings of a room that its auto-record setting started.
func (a *Archive) StopAuto(ctx context.Context, room string) error {
	return a.stop(ctx, func(e *entry) bool { return e.Room == room && e.Auto })
}

// stop stops the matching recordings and waits for them to end. It lets a handover in
// progress complete first.
func (a *Archive) stop(ctx context.Context, match func(*entry) bool) error {
	a.confirm()
	return a.table.await(ctx, func() (stopped bool) {
		stopped = true
		for e := range a.table.active {
			if e.State != Recording || !match(e) {
				continue
			}
			if e.job == jobRotate {
				e.abort() // do not wait for the next recorder's keyframes
			}
			stopped = false
			if e.recorder != nil && e.Successor == "" && e.job == jobNone {
				e.stopping = true
				e.recorder.Stop(recorder.Stopped)
			}
		}
		return stopped
	})
}

// rotateTimeout limits how long a recorder keeps running while its replacement waits
// for keyframes.
const rotateTimeout = 15 * time.Second

// rotate starts the next recording of a series and then stops e. The two overlap by the
// media since the last keyframe.
func (a *Archive) rotate(ctx context.Context, e *entry) error {
	old := a.table.recordOf(e)
	r := a.newRecord(old.Options)
	r.Series = old.SeriesID()
	next, err := a.startRecorder(r, e, 0)
	if err != nil {
		return err
	}
	select {
	case <-next.Rolling():
	case <-time.After(rotateTimeout):
	case <-ctx.Done():
	}
	a.table.stopRecorder(e, recorder.Rotated)
	return nil
}
