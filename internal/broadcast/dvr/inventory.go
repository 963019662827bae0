package dvr

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/clockguard"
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
	clock *clockguard.Guard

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

// verify is read, but also notices the series that something else has removed.
func (d *diskInventory) verify(ctx context.Context) (inventory, error) {
	before, err := readNames(d.disk.dir)
	inv, readErr := d.read(ctx)
	after, afterErr := readNames(d.disk.dir)
	if err := errors.Join(err, readErr, afterErr); err != nil {
		return inv, err
	}
	present := map[string]bool{}
	for _, name := range slices.Concat(before, after) { // this node adds and removes series meanwhile
		present[name] = true
	}
	for f := range inv {
		if !present[f.seriesName()] && d.turn.acquire(ctx) == nil {
			d.latest = nil
			d.turn.release()
			return d.read(ctx)
		}
	}
	return inv, nil
}
