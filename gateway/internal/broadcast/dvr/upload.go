package dvr

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	maxUploads     = 4
	uploadInterval = 10 * time.Second
	// localCopyTime is how long an uploaded chunk stays on the disk. By then the listings of the
	// store that the nodes have cached include it.
	localCopyTime = 2 * listingLifetime
	// A stopping node waits up to stopUploadTime for its uploads. Docker kills it after ten seconds.
	stopUploadTime = 6 * time.Second
	stopUploadPoll = 20 * time.Millisecond
)

// storeKey returns the key of a chunk's file in the store.
func storeKey(f folder, file string) string { return objectstore.Key(f.seriesName(), f.day, file) }

// uploader moves this node's closed chunks to the store.
type uploader struct {
	disk      *disk
	store     *objectstore.Store
	notes     *storeNotes
	deleter   *deleter
	log       *slog.Logger
	started   millis
	onTrouble func() // the result of isTroubled has changed
	onUpload  func() // a chunk is in the store

	wake             chan struct{}
	closed, uploaded atomic.Uint64 // calls of request, and how many of them are done
	troubled         atomic.Bool
	refused          sync.Map // the set of each localChunk whose media differs from the stored one

	mu   sync.Mutex // guards done
	done map[localChunk]storedCopy
}

// storedCopy describes the copy in the store of a chunk that is still on the disk.
type storedCopy struct {
	uploaded time.Time // zero if an earlier run has uploaded it
	verified time.Time
}

type localChunk struct {
	series
	chunkID
}

// request makes the uploader look for new chunks.
func (u *uploader) request() {
	u.closed.Add(1)
	signal(u.wake)
}

// isPending reports whether a closed chunk may be only on this node.
func (u *uploader) isPending() bool { return u.uploaded.Load() != u.closed.Load() }

func (u *uploader) isTroubled() bool { return u.troubled.Load() }

func (u *uploader) copyOf(s series, c chunk) (stored storedCopy, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	stored, ok = u.done[localChunk{s, c.chunkID}]
	return stored, ok
}

// finish waits for the pending uploads of a stopping node, and warns if some remain.
func (u *uploader) finish(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopUploadTime)
	defer cancel()
	for u.isPending() {
		if retry.Sleep(ctx, stopUploadPoll) != nil {
			u.log.Warn("stopping with DVR video that is not in the store yet; keep this directory, and the next start uploads it", "dir", u.disk.dir)
			return
		}
	}
}

// run uploads until ctx is done.
func (u *uploader) run(ctx context.Context) {
	checking, cancel := context.WithTimeout(ctx, time.Minute)
	err := u.store.Check(checking) // so that a mistake shows before the first chunk
	cancel()
	if err != nil && ctx.Err() == nil {
		u.log.Error("the DVR store is unavailable; chunks stay on disk until it recovers", "err", err)
	}
	ticker := time.NewTicker(uploadInterval)
	defer ticker.Stop()
	for {
		requested := u.closed.Load()
		err := u.uploadAll(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			u.uploaded.Store(requested)
		}
		u.setTrouble(err)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-u.wake:
		}
	}
}

// uploadAll uploads the closed chunks, and deletes those that were uploaded a while ago.
func (u *uploader) uploadAll(ctx context.Context) error {
	start := time.Now()
	var uploads sync.WaitGroup
	var uploadErr atomic.Pointer[error]
	slots := make(semaphore, maxUploads)
	folders, err := u.disk.folders()
	for _, f := range folders {
		list, listErr := u.disk.list(ctx, f)
		err = errors.Join(err, listErr)
		for _, c := range list {
			if stored, ok := u.copyOf(f.series, c); ok {
				if start.Sub(stored.verified) >= localCopyTime {
					_, removeErr := u.deleter.fromDisk(policy{series: f.series}, c, circumstances{isCopied: true})
					err = errors.Join(err, removeErr)
				}
			} else if slots.acquire(ctx) == nil {
				uploads.Go(func() {
					defer slots.release()
					if err := u.upload(ctx, f, c); err != nil {
						uploadErr.Store(&err)
					}
				})
			}
		}
	}
	uploads.Wait()
	if last := uploadErr.Load(); last != nil {
		err = errors.Join(err, *last)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for c, stored := range u.done {
		if start.Sub(stored.verified) >= localCopyTime {
			delete(u.done, c)
		}
	}
	return err
}

// upload stores a chunk, unless the store has all of it or other media under its name.
func (u *uploader) upload(ctx context.Context, f folder, c chunk) (err error) {
	id := localChunk{f.series, c.chunkID}
	if _, isRefused := u.refused.Load(id); isRefused || u.deleter.policy(f.series).verdict(c, circumstances{}) != "" {
		return nil
	}
	found, err := u.readStoredState(ctx, f, c)
	if errors.Is(err, fs.ErrNotExist) { // it was deleted meanwhile
		return nil
	} else if err != nil {
		if ctx.Err() == nil {
			u.setTrouble(err)
		}
		return err
	}
	if found.differs {
		u.refused.Store(id, true)
		u.log.Warn("a DVR chunk stays on this node, because the store has other media under its name", "room", f.room, "file", u.disk.path(f, c.mediaName()))
		return nil
	}
	c, wasStored := found.covering(c)
	// The leader's sweep may miss a chunk that is erased during its upload.
	defer func() {
		err = errors.Join(err, u.deleter.fromStore(ctx, u.deleter.policy(f.series), c, circumstances{}))
	}()
	if wasStored {
		u.notes.markPrefix(ctx)
	} else if err := u.put(ctx, f, c, found.hasMedia); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	for _, other := range found.indexes {
		if other.count >= c.count {
			continue
		}
		if err := u.store.Delete(ctx, storeKey(f, other.name())); err != nil { // c lists its pieces too
			return err
		}
	}
	u.setTrouble(nil)
	u.onUpload()
	stored := storedCopy{verified: time.Now()}
	if !wasStored || c.last >= u.started {
		stored.uploaded = stored.verified
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.done[id] = stored
	return nil
}

// put stores a chunk's index after its media, so that only complete chunks are listed. It retries
// until that succeeds, or returns fs.ErrNotExist if the chunk is deleted.
func (u *uploader) put(ctx context.Context, f folder, c chunk, hasMedia bool) error {
	files := []string{c.mediaName(), c.name()}
	if hasMedia {
		files = files[1:]
	}
	for _, file := range files {
		if file == c.name() {
			u.notes.markPrefix(ctx) // not earlier, because a sweep removes a marker without chunks
		}
		upload := objectstore.Upload{Key: storeKey(f, file), File: u.disk.path(f, file), Trouble: func(err error, _ time.Duration) { u.setTrouble(err) }}
		_, err := u.store.Put(ctx, upload)
		if errors.Is(err, fs.ErrNotExist) {
			_ = u.store.Forget(ctx, upload.Key, upload.File) // the leader aborts what is left
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (u *uploader) setTrouble(err error) {
	if u.troubled.Swap(err != nil) == (err != nil) {
		return
	}
	if err != nil {
		u.log.Warn("DVR video is not uploaded, and stays on this node meanwhile", "err", err)
	}
	u.onTrouble()
}
