// Package dvrseries keeps what the registry knows about stored DVR video: which series belong to a
// room, and the tombstones that order their deletion (ADR 96).
//
// A series is what a room stores from the time at which its dvr is turned on. A room's current
// series needs no record until its keep changes. A series that no room has, and whose record has no
// order, is an orphan.
package dvrseries

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// Table holds the records. Their keys and JSON are a stored format. They have no Entry.Expires,
	// because a leader whose clock is ahead would remove them at once.
	Table = "dvr-series"

	// MaxKeep is the most that a room keeps, in seconds.
	MaxKeep = 31 * 24 * 3600
	// maxEarlier limits the earlier series of a room.
	maxEarlier = 32
	// MaxClockSkew is how far in the future an order may be dated before its clock counts as wrong.
	MaxClockSkew = 10 * time.Second

	// maxKeepChanges limits a record. The oldest change is forgotten first, but not what it has erased.
	maxKeepChanges = 16
	// spareAhead is how far KeepChange.Spared is set ahead of the clock. It is renewed after half of that.
	spareAhead = time.Hour
)

// ID names a series.
type ID struct {
	Room    string
	Started int64 // cluster.DVR.Started, in Unix nanoseconds
}

// Current returns the series that a room with dvr writes.
func Current(r cluster.Room) ID { return ID{r.Name, r.DVR.Started.UnixNano()} }

// isCurrent reports whether a room writes the series.
func (id ID) isCurrent(r cluster.Room) bool { return r.DVR != nil && Current(r) == id }

func (id ID) key() string { return id.Room + "/" + strconv.FormatInt(id.Started, 10) }

// Record is the registry's entry for a series. The zero value orders nothing.
type Record struct {
	// Updated is when the record was last written.
	Updated time.Time `json:"updated"`

	// These are the tombstones. Each has a time, because a restored registry may continue the series.
	Deleted time.Time    `json:"deleted,omitzero"` // the series has ended, and the chunks that began before this are erased
	Erased  time.Time    `json:"erased,omitzero"`  // as cluster.DVR.Erased, but certain to be an order
	Keeps   []KeepChange `json:"keeps,omitempty"`  // the oldest first

	// Adopted is the time before which its chunks were orphans, because a restore had lowered keep.
	Adopted time.Time `json:"adopted,omitzero"`

	// Only the current series of a room has earlier ones.
	Earlier []Earlier `json:"earlier,omitempty"`
}

// IsDeleted reports whether the series was ended by an order.
func (r Record) IsDeleted() bool { return !r.Deleted.IsZero() }

// KeepChange is a change of a room's keep, in seconds. It applies to what was stored before it.
type KeepChange struct {
	At   time.Time `json:"at"`
	From int       `json:"from"`
	To   int       `json:"to"`
	// Recovered marks a raise that the registry had lost.
	Recovered bool `json:"recovered,omitempty"`

	// Original is the date of an order before At was taken back to an earlier clock. Either clock may
	// have been the wrong one. Spared stays ahead of the earlier clock, so video that is dated between
	// Spared and Original was stored before the order.
	Original time.Time `json:"original,omitzero"`
	Spared   time.Time `json:"spared,omitzero"`
}

// lowers reports whether the change orders a deletion.
func (c KeepChange) lowers() bool { return c.To < c.From }

// Earlier is a series that a room serves, but no longer writes.
type Earlier struct {
	Started int64     `json:"started"`
	Until   time.Time `json:"until"`             // the latest known time of its video
	Adopted bool      `json:"adopted,omitempty"` // it was an orphan
}

// Get returns the record of a series from the local state.
func Get(registry Registry, id ID) Record {
	e, _ := registry.Entry(Table, id.key())
	return decode(e)
}

// decode returns the zero Record for an entry that is absent or unreadable.
func decode(e cluster.Entry) (r Record) {
	if json.Unmarshal(e.Value, &r) != nil {
		return Record{}
	}
	return r
}

func idOf(e cluster.Entry) ID {
	room, started, _ := strings.Cut(e.Key, "/")
	n, _ := strconv.ParseInt(started, 10, 64) // only ID.key writes it
	return ID{room, n}
}

func (r Record) entry(id ID, now time.Time) cluster.Entry {
	r.Updated = now.UTC()
	value, _ := json.Marshal(r) // it has only times of this era, numbers and text
	return cluster.Entry{Table: Table, Key: id.key(), Value: value}
}

// correctClock takes back the dates of changes that were made while a clock was ahead. They would
// otherwise apply to video that is stored after them.
func (r *Record) correctClock(now time.Time) (changed bool) {
	var kept []KeepChange
	for _, c := range r.Keeps {
		if c.At.Sub(now) > MaxClockSkew {
			changed = true
			if !c.lowers() {
				continue
			}
			c.At, c.Original = now.UTC(), later(c.Original, c.At)
		}
		if now.Before(c.Original) && c.Spared.Sub(now) < spareAhead/2 {
			changed, c.Spared = true, now.Add(spareAhead).UTC()
		}
		kept = append(kept, c)
	}
	r.Keeps = kept
	return changed
}

func (r *Record) addKeepChange(c KeepChange) {
	r.correctClock(c.At)
	r.Keeps = append(r.Keeps, c)
	for len(r.Keeps) > maxKeepChanges {
		if oldest := r.Keeps[0]; oldest.lowers() {
			r.Erased = later(r.Erased, oldest.At.Add(-time.Duration(oldest.To)*time.Second))
		}
		r.Keeps = r.Keeps[1:]
	}
}
