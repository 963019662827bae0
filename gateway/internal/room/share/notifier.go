package share

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/recording"
)

const (
	retryInterval = 3 * time.Second
	// flushTimeout limits how long a stopping node waits for its last notices.
	flushTimeout = 2 * time.Second
	// notifiedFile marks the directory of a recording whose participants have been told. The
	// registry cannot say that, because it drops notices when it is full.
	notifiedFile = "notified"
)

// Notifier writes the notices of this node's shared recordings, and deletes notices and links with their
// recordings. It repeats a write that fails, also after a restart.
type Notifier struct {
	registry *cluster.Node
	dir      string // of the archive
	log      *slog.Logger
	wake     chan struct{} // capacity 1

	mu      sync.Mutex                     // guards pending
	pending map[string]*recording.Manifest // by ID: the latest state that the registry lacks
}

// NewNotifier returns a Notifier for the archive in dir.
func NewNotifier(registry *cluster.Node, dir string, log *slog.Logger) *Notifier {
	return &Notifier{registry: registry, dir: dir, log: log, wake: make(chan struct{}, 1), pending: map[string]*recording.Manifest{}}
}

// OnChange receives the changes of recordings and of their composites. It does not block.
func (n *Notifier) OnChange(m recording.Manifest) {
	deleted := m.State == recording.Deleted
	if len(m.SharedWith) > 0 && (deleted || isAvailable(&m)) || deleted && len(access.LinkEntries(n.registry, m.ID)) > 0 {
		n.queue(m)
	}
}

func (n *Notifier) queue(m recording.Manifest) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.pending[m.ID]; old == nil || old.State != recording.Deleted {
		n.pending[m.ID] = &m
	}
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// isAvailable reports whether a recording has parts and is not waiting for a composite.
func isAvailable(m *recording.Manifest) bool {
	c := m.Composite
	return len(m.Parts) > 0 && (c == nil || c.State == recording.CompositeReady || c.State == recording.CompositeFailed)
}

// Run writes notices until ctx is done. It begins with those that the previous process left.
// It passes each to announce once the registry has it; after a crash it may do so again.
func (n *Notifier) Run(ctx context.Context, archive *recording.Archive, inbox *Inbox, announce func(r Recording, identities []string)) {
	for _, m := range n.due(archive) {
		n.OnChange(m)
	}
	for failing := false; ; {
		err := n.sync(ctx, inbox, announce)
		if err != nil && !failing && ctx.Err() == nil {
			n.log.Warn("the notice of a shared recording is not in the registry yet", "err", err)
		}
		failing = err != nil
		var again <-chan time.Time
		if failing {
			again = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		case <-again:
		}
	}
}

// due returns the shared recordings that have parts, and whose participants have yet to be told.
func (n *Notifier) due(archive *recording.Archive) (list []recording.Manifest) {
	for _, summary := range archive.List("") {
		if !summary.Share || len(summary.Parts) == 0 {
			continue
		}
		if m, err := archive.Info(summary.ID); err == nil && len(m.SharedWith) > 0 && n.isDue(&m) {
			list = append(list, m)
		}
	}
	return list
}

// Flush is for a node that stops and may never return. It has Run send the remaining notices
// without waiting for their composites, and waits briefly for that. It skips the recordings whose
// parts have yet to reach the store, because nobody could play them while the node is away.
func (n *Notifier) Flush(ctx context.Context, archive *recording.Archive) {
	var skipped []string
	for _, m := range n.due(archive) {
		if m.State == recording.Uploading {
			skipped = append(skipped, m.ID)
		} else {
			n.queue(m)
		}
	}
	if len(skipped) > 0 {
		n.log.Warn("shared recordings that are not in the store are not announced until the node's next start", "recordings", skipped)
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	for n.Pending() > 0 {
		if retry.Sleep(ctx, 10*time.Millisecond) != nil {
			n.log.Warn("notices of shared recordings stay on this node until its next start", "count", n.Pending())
			return
		}
	}
}

// Pending returns the number of notices that have yet to be written or deleted.
func (n *Notifier) Pending() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.pending)
}

// sync brings the registry up to date. It stops at the first error.
func (n *Notifier) sync(ctx context.Context, inbox *Inbox, announce func(Recording, []string)) error {
	n.mu.Lock()
	pending := slices.Collect(maps.Values(n.pending))
	n.mu.Unlock()
	for _, m := range pending {
		switch {
		case m.State == recording.Deleted:
			if err := errors.Join(n.delete(ctx, m.ID), n.deleteLinks(ctx, m.ID)); err != nil {
				return err
			}
		case n.isDue(m):
			if err := n.write(ctx, m); err != nil {
				return err
			}
			announce(inbox.View(m), m.SharedWith)
			n.markNotified(m.ID)
		}
		n.mu.Lock()
		if n.pending[m.ID] == m {
			delete(n.pending, m.ID)
		}
		n.mu.Unlock()
	}
	for _, id := range inbox.surplus() {
		if err := n.delete(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// isDue reports whether a recording is recent, and this node has yet to tell its participants.
func (n *Notifier) isDue(m *recording.Manifest) bool {
	if time.Since(m.Ended.Time) >= lifetime {
		return false
	}
	_, err := os.Stat(filepath.Join(n.dir, m.ID, notifiedFile))
	return err != nil
}

func (n *Notifier) markNotified(id string) {
	err := os.WriteFile(filepath.Join(n.dir, id, notifiedFile), nil, 0o600)
	if err != nil && !errors.Is(err, os.ErrNotExist) { // otherwise the recording was just deleted
		n.log.Warn("the notice of a shared recording may be repeated", "recording", id, "err", err)
	}
}

func (n *Notifier) write(ctx context.Context, m *recording.Manifest) error {
	value, err := jsonbody.Marshal(noticeOf(m))
	if err == nil {
		_, err = n.registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: table, Key: m.ID, Value: value, Expires: m.Ended.Add(lifetime)})
	}
	if err != nil {
		return fmt.Errorf("store the notice of recording %s: %w", m.ID, err)
	}
	return nil
}

func (n *Notifier) delete(ctx context.Context, id string) error {
	if err := n.registry.DeleteEntry(ctx, cluster.Request{}, table, id); err != nil && !errors.Is(err, cluster.ErrNotFound) {
		return fmt.Errorf("delete the notice of recording %s: %w", id, err)
	}
	return nil
}

// deleteLinks frees the registry of the links of a deleted recording.
func (n *Notifier) deleteLinks(ctx context.Context, id string) error {
	for _, e := range access.LinkEntries(n.registry, id) {
		if err := n.registry.DeleteEntry(ctx, cluster.Request{}, e.Table, e.Key); err != nil && !errors.Is(err, cluster.ErrNotFound) {
			return fmt.Errorf("delete a link of recording %s: %w", id, err)
		}
	}
	return nil
}

// Collect is a metrics.Source.
func (n *Notifier) Collect(out metrics.Sink) {
	metrics.Gauge(out, "sluice_recordings_notices_pending", "Notices of shared recordings that this node has yet to write to the registry, or to delete from it.", n.Pending())
}
