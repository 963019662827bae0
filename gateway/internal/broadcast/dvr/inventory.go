package dvr

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/clockguard"
	"github.com/sluicemedia/sluice/internal/base/dirlock"
)

// batch summarizes the chunks of a folder that were written with the same keep.
type batch struct {
	oldest, newest chunk
	bytes          int64
}

// isGone reports whether all of the batch is to be deleted. The newest chunk expires first if it was
// written after a restore has undone a raise of keep.
func (b batch) isGone(p policy, given circumstances) bool {
	return p.verdict(b.oldest, given) != "" && p.verdict(b.newest, given) != ""
}

// inventory summarizes the chunks of a disk or the store, so that no node keeps a list of them.
type inventory map[folder][]batch

func (inv inventory) add(s series, c chunk) {
	f := c.folder(s)
	i := slices.IndexFunc(inv[f], func(b batch) bool { return b.oldest.keep == c.keep })
	if i < 0 {
		inv[f] = append(inv[f], batch{c, c, c.bytes})
		return
	}
	b := &inv[f][i]
	b.bytes += c.bytes
	if c.last < b.oldest.last {
		b.oldest = c
	}
	if c.last > b.newest.last {
		b.newest = c
	}
}

// bytes returns the size of a folder's chunks.
func (inv inventory) bytes(f folder) (size int64) {
	for _, b := range inv[f] {
		size += b.bytes
	}
	return size
}

// policies reads the policy of each series once.
func (inv inventory) policies(read func(series) policy) map[series]policy {
	all := map[series]policy{}
	for f := range inv {
		if _, ok := all[f.series]; !ok {
			all[f.series] = read(f.series)
		}
	}
	return all
}

// isDue reports whether a folder has a chunk that is to be deleted.
func (inv inventory) isDue(f folder, p policy, given circumstances) bool {
	return slices.ContainsFunc(inv[f], func(b batch) bool { return p.verdict(b.oldest, given) != "" || p.verdict(b.newest, given) != "" })
}

// diskInventory keeps the inventory of this node's closed chunks, and reads only the folders that
// change. It is safe for concurrent use.
type diskInventory struct {
	disk  *disk
	lock  *dirlock.Lock
	clock *clockguard.Guard
	// hasFound is set when chunks have appeared that this node has not written.
	hasFound atomic.Bool

	// These belong to the caller of verify.
	dir      fs.FileInfo
	modified map[folder]time.Time // as of the last scan
	scanned  time.Time

	turn   semaphore // capacity 1; guards the fields below
	rooms  roomList  // see Config.RoomFile
	latest inventory // nil if all folders must be read
}

// read returns the current inventory, which is shared and must not be modified. With an error, it
// lacks the folders that could not be read.
func (d *diskInventory) read(ctx context.Context) (inv inventory, err error) {
	if err := d.turn.acquire(ctx); err != nil {
		return nil, err
	}
	defer d.turn.release()
	if d.latest == nil {
		d.latest = inventory{}
		var all []folder
		all, err = d.disk.folders()
		for _, f := range all {
			d.disk.noteChange(f)
		}
		if err == nil {
			d.warnOfMissing(all)
		}
	}
	changed := d.disk.changed.Take()
	if len(changed) > 0 {
		d.latest = maps.Clone(d.latest)
	}
	inv = d.latest
	for name := range changed {
		seriesName, day, _ := strings.Cut(name, "/")
		f, _ := parseFolder(seriesName, day)
		list, listErr := d.disk.list(ctx, f)
		err = errors.Join(err, listErr)
		delete(inv, f)
		for _, c := range list {
			if c.folder(f.series) == f { // otherwise it was moved by hand
				d.clock.Observe(c.last.time())
				inv.add(f.series, c)
			}
		}
	}
	if err != nil {
		d.latest = nil
	} else if len(changed) > 0 || d.rooms.written == nil {
		var rooms []string
		for f := range inv {
			rooms = append(rooms, f.room)
		}
		d.rooms.write(rooms)
	}
	return inv, err
}

// warnOfMissing names the rooms that had video at the last read, also before a restart, and have no folder now.
func (d *diskInventory) warnOfMissing(all []folder) {
	present := map[string]bool{}
	for _, f := range all {
		present[f.room] = true
	}
	for _, room := range d.rooms.read() {
		if !present[room] {
			d.disk.log.Warn("a room's DVR video is missing from the disk; check that the volume is mounted", "room", room, "dir", d.disk.dir)
		}
	}
	d.rooms.written = nil
}

// verify is read, but also notices the chunks that something else has added or removed, as a mount does.
func (d *diskInventory) verify(ctx context.Context) (inventory, error) {
	isReplaced, err := d.checkDirectory(ctx)
	if err != nil {
		return nil, err
	}
	written := d.disk.writtenFolders()
	before, err := d.read(ctx)
	if err != nil || !isReplaced && time.Since(d.scanned) < retentionInterval/2 { // a full disk causes many sweeps
		return before, err
	}
	changed, err := d.scan()
	if err != nil {
		return before, err
	}
	for _, f := range changed {
		d.disk.noteChange(f)
	}
	for f := range before {
		if _, isPresent := d.modified[f]; !isPresent {
			d.forget(ctx)
			break
		}
	}
	inv, err := d.read(ctx)
	if isReplaced || slices.ContainsFunc(changed, func(f folder) bool { return !written[f] && inv.bytes(f) > before.bytes(f) }) {
		d.hasFound.Store(true)
	}
	return inv, err
}

// scan returns the folders that are new or were modified since its last call.
func (d *diskInventory) scan() (changed []folder, err error) {
	all, err := d.disk.folders()
	if err != nil {
		return nil, err
	}
	modified := make(map[folder]time.Time, len(all))
	for _, f := range all {
		info, err := os.Stat(d.disk.path(f, ""))
		if err != nil { // it has just been removed
			continue
		}
		modified[f] = info.ModTime()
		if !info.ModTime().Equal(d.modified[f]) {
			changed = append(changed, f)
		}
	}
	d.modified, d.scanned = modified, time.Now()
	return changed, nil
}

// checkDirectory reports whether the path leads to another directory than before. It then does for that what a start does.
func (d *diskInventory) checkDirectory(ctx context.Context) (isReplaced bool, err error) {
	info, statErr := os.Stat(d.disk.dir)
	if statErr != nil {
		return false, nil //nolint:nilerr // read reports it, unless there is no directory
	}
	if err := d.lock.Acquire(d.disk.dir, d.disk.log); err != nil {
		return false, err
	}
	if d.dir == nil || os.SameFile(info, d.dir) {
		d.dir = info
		return false, nil
	}
	d.disk.log.Info("the DVR directory was replaced, as by a mount, and is read again", "dir", d.disk.dir)
	d.dir = info
	d.disk.recoverOpen()
	d.forget(ctx)
	return true, nil
}

// forget makes the next read list all folders.
func (d *diskInventory) forget(ctx context.Context) {
	if d.turn.acquire(ctx) == nil {
		d.latest = nil
		d.turn.release()
	}
}
