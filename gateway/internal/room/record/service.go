// Package record connects a node's recordings to its cluster. It starts and stops the
// recordings of rooms that ask for it, hands recordings over when a room moves, and finds
// recordings on other nodes and in the object store.
//
// It keeps two things in the registry: the manual recordings in progress, so that they resume after a
// restart or on a room's next owner, and the nodes that hold recordings, so that these are not reported as gone.
// Recording never depends on the registry. A write that fails for lack of a leader is repeated by Run.
package record

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
	"github.com/sluicemedia/sluice/recording"
)

const syncInterval = 3 * time.Second

// eventTypes maps the state of a recording to the event that announces it.
var eventTypes = map[recording.State]events.Type{
	recording.Recording: events.RecordingStarted,
	recording.Finishing: events.RecordingStopped,
	recording.Ready:     events.RecordingReady,
	recording.Uploading: events.RecordingReady,
	recording.Stored:    events.RecordingStored,
	recording.Failed:    events.RecordingFailed,
	recording.Deleted:   events.RecordingDeleted,
}

// compositeEventTypes is like eventTypes for a composite.
var compositeEventTypes = map[recording.CompositeState]events.Type{
	recording.CompositeRunning: events.RecordingComposing,
	recording.CompositeReady:   events.RecordingComposed,
	recording.CompositeFailed:  events.RecordingComposeFailed,
}

// Config configures a Service.
type Config struct {
	// Archive configures the archive. Open sets its node and its callbacks.
	Archive recording.Config
	Node    *node.Node
	RPC     *noderpc.RPC
	BaseURL func() string
	// Publish adds an event to a room's log.
	Publish func(room string, t events.Type, data any)
	// Share is the default of recording.Options.Share.
	Share bool
	// OnSharedStart is called when a shared recording of a room has started.
	OnSharedStart func(room string)
}

// Service is a node's archive together with its state in the registry.
type Service struct {
	Archive  *recording.Archive
	Requests *Requests
	Roster   *Roster
	Notifier *share.Notifier // the caller runs it

	node           *node.Node
	rpc            *noderpc.RPC
	baseURL        func() string
	dir            string // of the archive
	publish        func(room string, t events.Type, data any)
	onSharedStart  func(room string)
	shareByDefault bool
	auto           *autoRecorder
	log            *slog.Logger
	wake           chan struct{} // capacity 1
}

// Open opens the archive and registers the RPC handlers. The caller closes the archive.
func Open(cfg Config) (_ *Service, err error) {
	archive := cfg.Archive
	archive.Node, archive.Owns = cfg.Node.ID, cfg.Node.Owns
	archive.ReconnectWindow = func(room string) time.Duration {
		settings, _ := cfg.Node.Registry.Room(room)
		return time.Duration(settings.ReconnectWindow) * time.Second // 0 by default, so that a shorter Rejoin applies
	}
	s := &Service{
		Requests: newRequests(&archive, cfg.Node.Registry), Roster: newRoster(&archive, cfg.Node.Registry),
		node: cfg.Node, rpc: cfg.RPC, baseURL: cfg.BaseURL, dir: archive.Dir, publish: cfg.Publish, log: archive.Log, wake: make(chan struct{}, 1),
		Notifier: share.NewNotifier(cfg.Node.Registry, archive.Dir, archive.Log), onSharedStart: cfg.OnSharedStart, shareByDefault: cfg.Share,
	}
	s.auto = newAutoRecorder(cfg, s.Requests, s.SharesByDefault)
	archive.OnChange, archive.Membership, archive.ActsFor = s.recordingChanged, s.Roster.membership, s.Roster.actsFor
	archive.OnComposite, archive.HeldElsewhere = s.compositeChanged, s.isHeldElsewhere
	archive.Reach = func(node string) recording.Successor { return successor{cfg.RPC, node} }
	s.Archive, err = recording.Open(archive)
	if err != nil {
		return nil, err
	}
	s.Requests.archive, s.auto.archive = s.Archive, s.Archive
	serveHandOver(cfg.Node, cfg.RPC, s.Archive)
	s.serveLookups()
	return s, nil
}

// URL returns the API's URL for a recording.
func (s *Service) URL(id string) string { return s.baseURL() + "/v1/recordings/" + id }

// CompositeURL returns the API's URL for the composite of a recording.
func (s *Service) CompositeURL(id string) string { return s.URL(id) + "/composite" }

// SharesByDefault reports whether a new recording is shared unless its request says otherwise.
func (s *Service) SharesByDefault() bool { return s.shareByDefault }

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) {
	s.auto.apply(c)
	s.Requests.apply(c)
}

// PublicationStarted starts the room's automatic or interrupted recording, if it has one.
// It does not block.
func (s *Service) PublicationStarted(room string) {
	s.auto.stopped.remove(room)
	s.auto.publicationStarted(room)
}

// PublicationResumed is PublicationStarted for a publisher of an earlier process.
func (s *Service) PublicationResumed(room string) { s.auto.publicationStarted(room) }

// Stopped returns the rooms whose automatic recording a client has stopped.
func (s *Service) Stopped() *StoppedRooms { return &s.auto.stopped }

// AwaitRecorders returns once the room's recordings receive its live tracks, or when ctx is done.
// If a publication has just started, that includes the automatic recording that it causes.
func (s *Service) AwaitRecorders(ctx context.Context, room string, started bool) {
	if settings, _ := s.node.Registry.Room(room); started && settings.Record {
		s.auto.await(ctx, room)
	}
	s.Archive.Refresh(ctx, room)
}

func (s *Service) recordingChanged(m recording.Manifest) {
	if m.State == recording.Finishing {
		s.Requests.noteEnd(m)
	}
	s.Requests.noteChange(m.Room)
	select {
	case s.wake <- struct{}{}:
	default:
	}
	s.publish(m.Room, eventTypes[m.State], events.Recording{
		Recording: m.ID, Publication: m.Publication, State: string(m.State), URL: s.URL(m.ID), Cause: string(m.Cause),
		Duration: m.Duration, Bytes: m.Bytes, Complete: m.Complete, Share: m.Share, Error: m.Error,
	})
	if m.State == recording.Recording && m.Share {
		s.onSharedStart(m.Room)
	}
	s.Notifier.OnChange(m)
	if m.State == recording.Finishing {
		s.auto.recordingEnded(m)
	}
}

func (s *Service) compositeChanged(m recording.Manifest) {
	c := m.Composite
	s.publish(m.Room, compositeEventTypes[c.State], events.Composite{
		Recording: m.ID, Layout: string(c.Layout), Attempt: c.Attempt, URL: s.CompositeURL(m.ID), Duration: c.Duration, Bytes: c.Bytes, Share: m.Share, Error: c.Error,
	})
	s.Notifier.OnChange(m)
}

// Run records rooms automatically and keeps the registry up to date, until ctx is done.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.auto.run(ctx) })
	s.Requests.noteChange("")
	for failing := false; ; {
		err := s.Requests.syncChanged(ctx)
		if s.node.Clustered() {
			err = errors.Join(err, s.Roster.sync(ctx, s.Archive.Stats()))
		}
		if err != nil && !failing && ctx.Err() == nil {
			s.log.Warn("the state of recordings is not in the registry yet", "err", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-time.After(syncInterval):
		}
	}
}

func isClustered(registry *cluster.Node) bool { return registry.Media() != nil }

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	stats := s.Archive.Stats()
	for state := range eventTypes {
		if state != recording.Deleted {
			metrics.Gauge(out, "sluice_recordings", "Recordings of this node, by state.", stats.Count[state], "state", string(state))
			metrics.Gauge(out, "sluice_recordings_bytes", "Size of the recordings of this node, by state.", stats.Bytes[state], "state", string(state))
		}
	}
	for _, state := range []recording.CompositeState{recording.CompositeQueued, recording.CompositeRunning, recording.CompositeReady, recording.CompositeFailed} {
		metrics.Gauge(out, "sluice_recordings_composites", "Composed videos of the recordings of this node, by state.", stats.Composites[state], "state", string(state))
	}
	metrics.Gauge(out, "sluice_recordings_incomplete", "Finished recordings with missing media.", stats.Incomplete)
	metrics.Gauge(out, "sluice_recordings_troubled", "Recordings that have failed, are damaged or are delayed by an error.", stats.Troubled)
	metrics.Gauge(out, "sluice_recordings_backup_lag_seconds", "The most that a running recording would lose with this node's disk. 0 without --record-backup.", stats.BackupLag.Seconds())
	metrics.CounterBy(out, "sluice_recordings_deleted_bytes_total", "Size of the recordings and backups that this node has deleted, by reason: expired, ordered, evicted or superseded.", "reason", stats.DeletedBytes)
	if space, known := s.Archive.Space(); known {
		metrics.Gauge(out, "sluice_recordings_space_bytes", "Disk space left for recordings, after the reserve of --record-min-free. At 0 the node refuses new ones.", space)
	}
}
