package dvr

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// raiseDir holds the raiseNotes: as SERIES+NAME on a disk, and as SERIES/NAME in the store. These are
// a stored format.
const raiseDir = "raises.v1"

// raiseNote is a file beside a series' chunks whose name says that keep was raised. The older chunks still
// name the lower value, by which they would expire after the registry is lost or restored.
type raiseNote struct {
	series
	at   millis
	keep int
}

func (n raiseNote) name() string { return fmt.Sprintf("%d_%d", n.at, n.keep) }

func (n raiseNote) key() string { return objectstore.Key(raiseDir, n.seriesName(), n.name()) }

func parseRaiseNote(seriesName, name string) (n raiseNote, ok bool) {
	n.series, ok = parseSeries(seriesName)
	_, err := fmt.Sscanf(name, "%d_%d", &n.at, &n.keep)
	return n, ok && err == nil && n.name() == name && n.keep > 0 && n.keep <= longestKeep
}

// NoteRaise is a room.Config.OnKeepRaised. The sweeps write the notes on other nodes' disks.
func (s *Service) NoteRaise(ctx context.Context, room cluster.Room) {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	var err error
	for _, p := range policiesOf(s.node.Registry, room) {
		if note, ok := p.raiseNote(); ok {
			err = errors.Join(err, s.deleter.disk.putRaiseNote(note))
			if s.store != nil {
				err = errors.Join(err, s.storeNotes.putRaise(ctx, note))
			}
		}
	}
	if err != nil {
		s.retention.log.Warn("a raise of dvr.keep is not noted beside the video yet; until then, restoring an older registry lets that expire early", "room", room.Name, "err", err)
	}
}

// raiseNote returns the note that a series of a room should have.
func (p policy) raiseNote() (raiseNote, bool) {
	raise, ok := p.record.LastRaise()
	return raiseNote{p.series, millisOf(raise.At), raise.To}, ok && p.inRoom
}

// recoverRaises puts the raises of some notes back into the registry. Only eviction may delete unless it succeeds.
func recoverRaises(ctx context.Context, n *node.Node, notes []raiseNote) error {
	for _, note := range notes {
		if !dvrseries.Get(n.Registry, note.id()).LacksRaise(note.at.time()) {
			continue
		}
		if err := n.CatchUp(ctx); err != nil {
			return err
		}
		if err := dvrseries.AddRaise(ctx, n.Registry, note.id(), dvrseries.KeepChange{At: note.at.time(), To: note.keep, Recovered: true}); err != nil {
			return err
		}
	}
	return nil
}

// recordOlderRaises records a raise for each room that keeps more than its chunks and its record say,
// as after a raise by an older release.
func recordOlderRaises(ctx context.Context, n *node.Node, inv inventory, policies map[series]policy) error {
	now := millisOf(time.Now())
	for f, batches := range inv {
		isRaised := func(p policy) bool {
			isSettled := !slices.ContainsFunc(p.record.Keeps, func(c dvrseries.KeepChange) bool { return millisOf(c.At) >= now })
			return p.inRoom && isSettled && slices.ContainsFunc(batches, func(b batch) bool { return b.oldest.from < now && p.terms(b.oldest, now).keep < p.keep })
		}
		if !isRaised(policies[f.series]) {
			continue
		}
		err := n.CatchUp(ctx)
		if p := readPolicy(n.Registry, f.series); err == nil && isRaised(p) {
			err = dvrseries.AddRaise(ctx, n.Registry, f.id(), dvrseries.KeepChange{At: now.time(), To: p.keep})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// updateRaiseNotes adds a note for the last raise of each series of a room, and removes the notes
// that this replaces or whose series has no chunks. policies has the series with chunks.
func updateRaiseNotes(present []raiseNote, policies map[series]policy, put, remove func(raiseNote) error) error {
	wanted := map[series]raiseNote{}
	for s, p := range policies {
		note, ok := p.raiseNote()
		if !ok {
			continue
		}
		wanted[s] = note
		if !slices.Contains(present, note) {
			if err := put(note); err != nil {
				return err
			}
		}
	}
	var err error
	for _, n := range present {
		p, hasChunks := policies[n.series]
		last := wanted[n.series]
		if isReplaced := last.at > n.at && (last.keep >= n.keep || p.record.HasForgotten(n.at.time())); isReplaced || !hasChunks {
			err = errors.Join(err, remove(n))
		}
	}
	return err
}

func (d *disk) raiseNotes() (list []raiseNote, err error) {
	names, err := readNames(filepath.Join(d.dir, raiseDir))
	for _, file := range names {
		seriesName, name, _ := strings.Cut(file, "+")
		if n, ok := parseRaiseNote(seriesName, name); ok {
			list = append(list, n)
		}
	}
	return list, err
}

func (d *disk) raiseNotePath(n raiseNote) string {
	return filepath.Join(d.dir, raiseDir, n.seriesName()+"+"+n.name())
}

func (d *disk) putRaiseNote(n raiseNote) error {
	if err := os.MkdirAll(filepath.Join(d.dir, raiseDir), 0o700); err != nil {
		return err
	}
	return os.WriteFile(d.raiseNotePath(n), nil, 0o600)
}

func (d *disk) removeRaiseNote(n raiseNote) error { return os.Remove(d.raiseNotePath(n)) }
