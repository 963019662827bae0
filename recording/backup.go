package recording

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// chunkFile is the chunk that is being uploaded. It is in the spool directory, and goes with it.
	chunkFile = "backup.tar"
	// minChunkMedia is the least space for a chunk with which a backup goes on, in bytes.
	minChunkMedia = 256 << 10
	// listedPerStep is how many chunks a backup lists per step, on average, to see that they still exist.
	listedPerStep = 100
	// backupError is the Error of a recording whose backup is failing. The cause would name the store.
	backupError = "the backup is delayed; the node's log says why"
)

// backup copies the spool files of one running recording to the store, one chunk at a time. It
// only reads the files, so the recorder never waits for it.
type backup struct {
	cfg   *Config
	table *entryTable
	space *spaceGuard
	e     *entry

	uploaded   int              // the number of this leg's chunks in the store
	ends       map[string]int64 // see chunkHeader.Ends; of the chunks in the store
	sharedWith []string         // of the last chunk
	inherits   bool             // ends includes the earlier legs, so their files are copied too
	pending    *pendingChunk    // the next chunk, or nil; it stays the same for each attempt

	needed    []chunkID // the chunks that hold ends, in order
	unlisted  int       // the number of steps since they were listed
	restarted bool      // chunks were lost, so it does not rely on those of earlier legs
}

// pendingChunk is a chunk that has yet to be uploaded.
type pendingChunk struct {
	chunkHeader
	isFull bool // more bytes are waiting
}

// runBackups runs a backup for each recording that this node starts or takes over, until ctx is done.
func (a *Archive) runBackups(ctx context.Context) {
	var backups sync.WaitGroup
	defer backups.Wait()
	for ctx.Err() == nil {
		var next *entry
		if a.table.await(ctx, func() bool {
			for e := range a.table.active {
				if e.recorder != nil && !e.Tentative && !e.backingUp {
					next, e.backingUp, e.backedUpTo = e, true, time.Now()
					return true
				}
			}
			return false
		}) != nil {
			return
		}
		b := &backup{cfg: &a.cfg, table: a.table, space: a.space, e: next, ends: map[string]int64{}}
		backups.Go(func() { b.run(ctx) })
	}
}

// run uploads a chunk at each interval until the recorder has ended. It lets an upload in progress
// complete, so that none arrives after the chunks are deleted.
func (b *backup) run(ctx context.Context) {
	defer b.table.change(func() { b.e.backingUp = false })
	due, settled := time.Now().Add(b.cfg.Backup), false
	for retry.Sleep(ctx, min(pollInterval, time.Until(due))) == nil {
		b.table.mu.Lock()
		r, isRunning := b.e.record, b.e.recorder != nil
		b.table.mu.Unlock()
		switch {
		case !isRunning:
			return
		case r.Settled && !settled: // the previous node's last bytes are only on this disk now
			settled = true
		case time.Now().Before(due):
			continue
		}
		due = time.Now().Add(b.cfg.Backup)
		isCurrent, err := b.step(ctx, &r)
		if ctx.Err() == nil {
			b.report(err)
		}
		if err == nil && !isCurrent {
			due = time.Now()
		}
	}
}

// step uploads at most one chunk. It reports whether the store then has all that was on the disk
// when the call began.
func (b *backup) step(ctx context.Context, r *record) (isCurrent bool, err error) {
	isRetry := b.pending != nil
	if !isRetry {
		if r.Settled && !b.inherits {
			if err := b.inherit(ctx, &r.Manifest); err != nil {
				return false, err
			}
		}
		if err := b.prepare(r.Manifest, b.space.chunkLimit()); err != nil {
			return false, err
		}
	}
	upTo, isFull := time.Now(), false
	if c := b.pending; c != nil {
		id := chunkID{len(r.Nodes) - 1, b.uploaded + 1}
		if err := b.upload(ctx, r.key(id.String())); err != nil {
			return false, err
		}
		b.uploaded, b.ends, b.sharedWith, b.pending = b.uploaded+1, c.Ends, c.Manifest.SharedWith, nil
		b.needed = append(b.needed, id)
		upTo, isFull = c.Manifest.Ended.Time, c.isFull
	}
	// An upload counts only if the chunks that it continues still exist afterwards.
	if err := b.checkChunks(ctx, &r.Manifest); errors.Is(err, os.ErrNotExist) {
		return false, b.restart(&r.Manifest, err)
	} else if err != nil || isFull {
		return false, err
	}
	b.table.mu.Lock()
	defer b.table.mu.Unlock()
	b.e.backedUpTo = upTo
	return !isRetry, nil
}

// checkChunks returns os.ErrNotExist if a chunk that a recovery needs is gone. Another node may
// have taken this one for lost, and recovered and deleted the backup. That begins with the first
// chunk, which is checked at every step. The others are listed less often as they become more.
func (b *backup) checkChunks(ctx context.Context, m *Manifest) error {
	if len(b.needed) == 0 {
		return nil
	}
	suspects := b.needed[:1]
	b.unlisted++
	isListed := b.unlisted*listedPerStep >= len(b.needed)
	if isListed {
		stored, err := listBackup(ctx, b.cfg.Store, m.Room, m.ID)
		if err != nil {
			return err
		}
		suspects = slices.DeleteFunc(slices.Clone(b.needed), stored.has) // a listing may lag behind an upload
	}
	for _, c := range suspects {
		object, err := b.cfg.Store.Open(ctx, m.key(c.String()))
		if err != nil {
			return err
		}
		_ = object.Close() // nothing was read
	}
	if isListed {
		b.unlisted = 0
	}
	return nil
}

// restart begins the backup again, after a chunk was lost. The first time, the next step follows at
// once. Later it returns the cause, so that a store that keeps losing chunks gets one attempt per interval.
func (b *backup) restart(m *Manifest, cause error) error {
	b.cfg.Log.Warn("a chunk is gone from the store, so the backup of a recording begins again", "recording", m.ID, "err", cause)
	wasRestarted := b.restarted
	b.uploaded, b.ends, b.needed, b.restarted = 0, map[string]int64{}, nil, true
	b.table.change(func() { b.e.backedUpTo = m.Started.Time })
	if wasRestarted {
		return cause
	}
	return nil
}

// inherit reads how much the backups of the earlier legs hold, up to the first incomplete one. Each
// chunk repeats the ends of those before it in its leg, so the last one says it.
func (b *backup) inherit(ctx context.Context, m *Manifest) error {
	stored, err := listBackup(ctx, b.cfg.Store, m.Room, m.ID)
	if err != nil {
		return err
	}
	ends := maps.Clone(b.ends)
	var inherited []chunkID
	for leg := 0; leg < len(m.Nodes)-1 && !b.restarted; leg++ {
		start, _ := stored.find(chunkID{leg: leg})
		end, _ := stored.find(chunkID{leg: leg + 1})
		if start == end || stored.chunks[end-1].number != end-start {
			break
		}
		h, err := stored.header(ctx, stored.chunks[end-1].chunkID)
		if errors.Is(err, errDamagedChunk) {
			break
		} else if err != nil {
			return err
		}
		for name, size := range h.Ends {
			ends[name] = max(ends[name], size)
		}
		for _, c := range stored.chunks[start:end] {
			inherited = append(inherited, c.chunkID)
		}
	}
	b.ends, b.needed, b.inherits = ends, slices.Concat(inherited, b.needed), true
	return nil
}

// prepare sets b.pending to a chunk with up to limit bytes of media, unless nothing has changed.
func (b *backup) prepare(m Manifest, limit int64) error {
	if limit < minChunkMedia {
		return ErrNoSpace
	}
	m.Ended, m.Error = Time{time.Now()}, ""
	paths, err := spool.List(spoolDir(b.e.dir))
	if err != nil {
		return err
	}
	ends, left := map[string]int64{}, limit // only of files that are here, so that no chunk depends on others
	for _, path := range paths {
		name := filepath.Base(path)
		if !b.inherits && isSpoolFile(name, len(m.Nodes)-1) {
			continue
		}
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		size := max(0, min(info.Size()-b.ends[name], left))
		if end := b.ends[name] + size; end > 0 {
			ends[name], left = end, left-size
		}
	}
	if left < limit || len(ends) > 0 && !slices.Equal(m.SharedWith, b.sharedWith) {
		b.pending = &pendingChunk{chunkHeader{m, ends, new(b.cfg.limits())}, left == 0}
	}
	return nil
}

// upload makes one attempt to upload b.pending. The store's own retries wait for up to minutes,
// during which the backup would not notice that an outage is over.
func (b *backup) upload(ctx context.Context, key string) error {
	dir := spoolDir(b.e.dir)
	f, err := os.OpenFile(filepath.Join(dir, chunkFile), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // otherwise it goes with the directory
	if err := errors.Join(writeChunk(f, &b.pending.chunkHeader, dir, b.ends), f.Close()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	_, err = b.cfg.Store.Put(ctx, objectstore.Upload{
		Key: key, File: f.Name(), Type: "application/x-tar",
		Trouble: func(err error, _ time.Duration) { cancel(err) },
	})
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// report shows the result of a step in the recording's Error, and logs the beginning of a failure.
func (b *backup) report(err error) {
	b.table.mu.Lock()
	id, isRunning, wasFailing := b.e.ID, b.e.recorder != nil, b.e.Error == backupError
	if err != nil && isRunning {
		b.e.Error = backupError
	} else if wasFailing {
		b.e.Error = ""
	}
	b.table.mu.Unlock()
	if err != nil && isRunning && !wasFailing {
		b.cfg.Log.Warn("the backup of a recording failed and will be retried", "recording", id, "err", err)
	}
}
