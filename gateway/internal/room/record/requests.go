package record

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
)

const (
	requestTable = "recording-requests" // by room/series
	// resumeWindow is the minimum time that a request outlives its recording. Without a
	// limit, a use of the room weeks later would be recorded.
	resumeWindow  = time.Hour
	renewInterval = 10 * time.Minute
	// writeWait is how long a caller waits for the registry. Service.Run completes the write.
	writeWait = time.Second
)

// request is the registry's entry for a series of manual recordings.
type request struct {
	First  recording.Manifest `json:"first"`
	Latest recording.Manifest `json:"latest"`
	// Stopped requests stay until they expire, so that a node that was cut off learns of the stop.
	Stopped bool `json:"stopped,omitempty"`

	entry cluster.Entry
}

func keyOf(m *recording.Manifest) string { return m.Room + "/" + m.SeriesID() }

// isEndedBy reports whether the end of m is also the end of the request.
func (r *request) isEndedBy(m *recording.Manifest) bool {
	switch m.Cause {
	case recorder.Stopped, recorder.RoomEnded:
		return true
	case recorder.OffAir, recorder.Disk: // unless another node has resumed the series
		return r.Latest.Resumes != m.ID && (m.Resumes == r.Latest.ID || !m.Started.Before(r.Latest.Started.Time))
	default:
		return false
	}
}

// Requests starts and stops manual recordings, and resumes those whose node has stopped or was lost.
type Requests struct {
	registry *cluster.Node
	archive  *recording.Archive
	owns     func(room string) bool
	window   time.Duration
	syncing  chan struct{} // capacity 1: a lock whose wait can time out
	changed  *workset.Set  // rooms whose requests or recordings have changed; "" for all

	mu      sync.Mutex                    // guards the fields below
	ended   map[string]recording.Manifest // by key: ends that sync has yet to process
	claimed map[string]bool               // ids of resumed recordings that Start has returned
}

func newRequests(cfg *recording.Config, registry *cluster.Node) *Requests {
	return &Requests{
		registry: registry, owns: cfg.Owns, window: max(resumeWindow, cfg.Rejoin), syncing: make(chan struct{}, 1),
		ended: make(map[string]recording.Manifest), claimed: make(map[string]bool), changed: workset.New(),
	}
}

// Start is like [recording.Archive.Start] and also stores the request. A client that restarts its
// recording after a failover gets the resumed one instead of ErrRunning.
func (q *Requests) Start(ctx context.Context, o recording.Options) (recording.Manifest, error) {
	if err := q.Resume(o.Room); err != nil {
		return recording.Manifest{}, err
	}
	m, err := q.archive.Start(o)
	if errors.Is(err, recording.ErrRunning) {
		if running, ok := q.running(o); ok && running.Resumes != "" && q.claim(running.ID) {
			m, err = running, nil
		}
	}
	if err == nil {
		q.flush(ctx, o.Room)
	}
	return m, err
}

// Stop ends the request for the series of m. It reports whether there is one, and whether the
// registry has the stop already, in which case every node will follow it.
func (q *Requests) Stop(ctx context.Context, m recording.Manifest) (exists, committed bool) {
	m.Cause = recorder.Stopped
	q.noteEnd(m)
	q.flush(ctx, m.Room)
	r, exists := q.load(m.Room)[keyOf(&m)]
	return exists, exists && r.Stopped
}

// stopDeleted ends the request whose latest recording, m, a client has deleted.
func (q *Requests) stopDeleted(ctx context.Context, m recording.Manifest) {
	if _, continued := q.running(m.Options); continued || m.Cause == recorder.Rotated {
		return // the registry may not have the next recording yet
	}
	if r := q.load(m.Room)[keyOf(&m)]; r != nil && !r.Stopped && r.Latest.ID == cmp.Or(m.Recovers, m.ID) {
		q.Stop(ctx, m)
	}
}

// StopWaiting ends the requests of a room that wait to be resumed, and reports whether there were any.
func (q *Requests) StopWaiting(ctx context.Context, room string) (stopped bool) {
	for _, r := range q.load(room) {
		if _, isRunning := q.running(r.Latest.Options); !isRunning && !r.Stopped {
			q.Stop(ctx, r.Latest)
			stopped = true
		}
	}
	return stopped
}

// find returns the first or the latest recording of a request, as it was while in progress.
func (q *Requests) find(id string) (recording.Manifest, bool) {
	for _, r := range q.load("") {
		for _, m := range []recording.Manifest{r.Latest, r.First} {
			if m.ID == id {
				return m, true
			}
		}
	}
	return recording.Manifest{}, false
}

// Resume starts a recording for each open request of a room that is live on this node and has
// none. It does not wait for the registry.
func (q *Requests) Resume(room string) error {
	if recordable := q.CheckRoom(room) == nil; !recordable || !q.owns(room) {
		return nil
	}
	ended := q.pendingEnds() // first, because sync removes an end once the registry has it
	for _, r := range q.load(room) {
		if r.Stopped {
			continue
		}
		if other, ok := q.running(r.Latest.Options); ok {
			if other.SeriesID() != r.Latest.SeriesID() { // it replaces the request
				r.Latest.Cause = recorder.Stopped
				q.noteEnd(r.Latest)
			}
			continue
		}
		if q.hasEnded(r, ended) || q.isOfFormerRoom(r) {
			continue
		}
		if _, err := q.archive.Resume(r.Latest); err != nil && !errors.Is(err, recording.ErrNotLive) && !errors.Is(err, recording.ErrRunning) {
			return err
		}
	}
	return nil
}

// Publications returns what a room's manual recordings record, with "" for the whole room. It
// includes those that wait to be resumed.
func (q *Requests) Publications(room string) (names []string) {
	for _, m := range q.archive.Running(room) {
		if !m.Auto {
			names = append(names, m.Publication)
		}
	}
	for _, r := range q.load(room) {
		if !r.Stopped {
			names = append(names, r.Latest.Publication)
		}
	}
	return names
}

// CheckRoom returns an error if the room's settings rule out a recording.
func (q *Requests) CheckRoom(room string) error {
	if settings, _ := q.registry.Room(room); settings.E2EE {
		return problem.Encrypted("a recording")
	}
	return nil
}

// running returns the recording in progress that records what o describes.
func (q *Requests) running(o recording.Options) (recording.Manifest, bool) {
	for _, m := range q.archive.Running(o.Room) {
		if m.Publication == o.Publication && m.Layers == cmp.Or(o.Layers, recording.BestLayer) {
			return m, true
		}
	}
	return recording.Manifest{}, false
}

// claim reports whether this is the first call with id.
func (q *Requests) claim(id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := !q.claimed[id]
	q.claimed[id] = true
	return first
}

// noteEnd remembers the end of a recording, which may be deleted before sync sees it.
func (q *Requests) noteEnd(m recording.Manifest) {
	if m.Auto {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.claimed, m.ID)
	if key := keyOf(&m); q.ended[key].Cause != recorder.Stopped {
		q.ended[key] = m
	}
}

func (q *Requests) pendingEnds() map[string]recording.Manifest {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.ended)
}

// hasEnded reports whether this node knows that a request is over. The archive still knows it
// after a restart.
func (q *Requests) hasEnded(r *request, ended map[string]recording.Manifest) bool {
	pending := ended[keyOf(&r.Latest)]
	latest, _ := q.archive.Latest(r.Latest.Room, r.Latest.SeriesID())
	return r.isEndedBy(&pending) || r.isEndedBy(&latest)
}

// isOfFormerRoom reports whether a request is for a temporary room, and a room of that name was
// created after its last recording had ended.
func (q *Requests) isOfFormerRoom(r *request) bool {
	settings, _ := q.registry.Room(r.Latest.Room)
	latest, _ := q.archive.Latest(r.Latest.Room, r.Latest.SeriesID())
	hasEnded := latest.ID == r.Latest.ID && !latest.Ended.IsZero()
	return r.entry.Room == "" && hasEnded && settings.Created.After(latest.Ended.Time)
}

func (q *Requests) flush(ctx context.Context, room string) {
	ctx, cancel := context.WithTimeout(ctx, writeWait)
	defer cancel()
	_ = q.sync(ctx, room) // Service.Run retries, and logs the error
}

// apply receives a registry change. It does not block.
func (q *Requests) apply(c cluster.Change) {
	if c.Kind == cluster.Reloaded {
		q.noteChange("")
	} else if c.Kind == cluster.EntryPut && c.Entry.Table == requestTable {
		room, _, _ := strings.Cut(c.Entry.Key, "/")
		q.noteChange(room)
	}
}

// noteChange includes a room, or all rooms for "", in the next syncChanged.
func (q *Requests) noteChange(room string) { q.changed.Add(room) }

// syncChanged is sync for the rooms that have changed or are recorded here. Reading every
// request would make each node's work grow with the cluster.
func (q *Requests) syncChanged(ctx context.Context) (err error) {
	for _, m := range slices.AppendSeq(q.archive.Running(""), maps.Values(q.pendingEnds())) {
		q.noteChange(m.Room)
	}
	for room := range q.changed.Take() {
		if err == nil {
			err = q.sync(ctx, room)
		}
		if err != nil {
			q.noteChange(room)
		}
	}
	return err
}

// sync reconciles the requests of a room, or of all rooms for "", with this node's recordings.
func (q *Requests) sync(ctx context.Context, room string) error {
	select {
	case q.syncing <- struct{}{}:
		defer func() { <-q.syncing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ended, requests := q.pendingEnds(), q.load(room)
	for _, r := range requests {
		if !r.Stopped && q.hasEnded(r, ended) {
			r.Stopped = true
			if err := q.save(ctx, r); err != nil {
				return err
			}
		}
	}
	q.mu.Lock()
	maps.DeleteFunc(q.ended, func(key string, m recording.Manifest) bool {
		return (room == "" || m.Room == room) && ended[key].ID == m.ID && ended[key].Cause == m.Cause
	})
	q.mu.Unlock()

	running := q.archive.Running(room)
	slices.SortFunc(running, func(a, b recording.Manifest) int { return b.Started.Compare(a.Started.Time) })
	done := make(map[string]bool) // a series has two recordings while it rotates
	for _, m := range running {
		if key := keyOf(&m); !m.Auto && !done[key] {
			done[key] = true
			m.SharedWith = nil // a resumed recording has its own participants
			if err := q.syncRunning(ctx, m, cmp.Or(requests[key], &request{First: m})); err != nil {
				return err
			}
		}
	}
	return nil
}

// syncRunning stops a recording whose request was stopped, or else keeps the request current.
func (q *Requests) syncRunning(ctx context.Context, m recording.Manifest, r *request) error {
	switch {
	case r.Stopped:
		ctx, cancel := context.WithTimeout(ctx, writeWait)
		defer cancel()
		_, _ = q.archive.Stop(ctx, m.SeriesID()) // the next sync tries again if it is still running
	case !q.owns(m.Room):
	case r.Latest.ID != m.ID || len(r.Latest.Nodes) != len(m.Nodes) || time.Until(r.entry.Expires) < q.window:
		r.Latest = m
		return q.save(ctx, r)
	}
	return nil
}

// load returns the requests of a room by key, or those of all rooms if room is "".
func (q *Requests) load(room string) map[string]*request {
	if room != "" {
		room += "/"
	}
	requests := make(map[string]*request)
	for _, e := range q.registry.Entries(requestTable, room, "", 0) {
		if r := (&request{entry: e}); json.Unmarshal(e.Value, r) == nil {
			requests[e.Key] = r
		}
	}
	return requests
}

// save writes a request unless another node has changed it since load.
func (q *Requests) save(ctx context.Context, r *request) (err error) {
	e := cluster.Entry{Table: requestTable, Key: keyOf(&r.Latest), Revision: r.entry.Revision, Expires: time.Now().Add(q.window + renewInterval)}
	if _, created := q.registry.Room(r.Latest.Room); created {
		e.Room = r.Latest.Room
	}
	e.Value, err = json.Marshal(r)
	if err == nil {
		_, err = q.registry.PutEntry(ctx, cluster.Request{}, e)
	}
	if err != nil {
		return fmt.Errorf("store the request for recording %s: %w", r.Latest.ID, err)
	}
	return nil
}
