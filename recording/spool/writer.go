package spool

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
)

// Suffix is the file name extension of spool files.
const Suffix = ".mkv"

// Limits on a cluster. Most clusters are far smaller, because each Write starts a new
// one.
const (
	clusterSpan  = time.Second
	clusterBytes = 4 << 20
)

// Run holds the frames and holes of one stream since the previous Write.
type Run struct {
	Origin
	Track *frames.Track // as of the stream's first frame; nil before that
	Sync  Sync          // set when there are Units
	// Synced is the time of Sync.Wall on the clock of the Units' Arrived. If it is
	// zero, arrival times are not written.
	Synced time.Time
	Units  []frames.Unit // each has a frame, and a Track if the size changes
	Holes  []Hole        // in order; Before is an index into Units, or len(Units)
}

// Writer writes the spool files of one session. It starts a new file when a track is
// added or changes its format. It is not safe for concurrent use.
type Writer struct {
	head Head
	name func() string

	file   *os.File // nil if no file is open
	out    *matroska.Writer
	tracks []frames.Track
	zeros  map[int]time.Duration // time of timestamp 0 since the Unix epoch, by stream
	begin  time.Duration         // start of the file, since the Unix epoch
	newest time.Duration         // time of the last cluster
	early  []runNote             // holes that precede the first file
	dirty  bool
}

// NewWriter returns a Writer that calls name for the path of each new file.
func NewWriter(head Head, name func() string) *Writer { return &Writer{head: head, name: name} }

// Write appends runs, at most one of each kind. The data survives a process crash; see
// Unsynced for power loss. After an error, only Abort may be called.
func (w *Writer) Write(runs []Run) error {
	if err := w.prepare(runs); err != nil {
		return err
	}
	cursors := make([]cursor, len(runs))
	for i := range runs {
		cursors[i] = cursor{Run: &runs[i], track: kindIn(w.tracks, runs[i].Kind)}
	}
	for more := true; more; {
		var c matroska.Cluster
		c, more = w.fill(cursors)
		var note clusterNote
		for i := range cursors {
			if n := cursors[i].note(); len(n.Times)+len(n.Holes) > 0 {
				note.Runs = append(note.Runs, n)
			}
		}
		if w.file == nil {
			w.early = append(w.early, note.Runs...)
			w.early = w.early[:min(len(w.early), maxEarly)]
			return nil
		}
		note.Runs, w.early = append(w.early, note.Runs...), nil
		if err := w.put(c, note); err != nil {
			return err
		}
	}
	return nil
}

// maxEarly limits the notes that are buffered until the first frame creates the file.
const maxEarly = 256

// prepare makes sure that the file has a track for each run with frames.
func (w *Writer) prepare(runs []Run) error {
	tracks, fits := slices.Clone(w.tracks), true
	for _, r := range runs {
		switch i := kindIn(tracks, r.Kind); {
		case len(r.Units) == 0:
		case i < 0:
			tracks, fits = append(tracks, *r.Track), false
		case FormatOf(&tracks[i]) != FormatOf(r.Track):
			tracks[i], fits = *r.Track, false
		}
	}
	if fits {
		return nil
	}
	// Create the next file first. Syncing the current one may be slow, and if the
	// process crashes meanwhile, one of the files must lack its end marker.
	previous := *w
	if err := w.create(tracks); err != nil {
		return err
	}
	return previous.Close()
}

func kindIn(tracks []frames.Track, kind string) int {
	return slices.IndexFunc(tracks, func(t frames.Track) bool { return t.Kind == kind })
}

func (w *Writer) create(tracks []frames.Track) error {
	note, err := json.Marshal(w.head)
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	f, err := os.OpenFile(w.name(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	out, err := matroska.Create(f, matroska.Header{Tracks: tracks, Note: note})
	if err != nil {
		return errors.Join(err, f.Close())
	}
	w.file, w.out, w.tracks, w.zeros, w.begin, w.newest = f, out, tracks, make(map[int]time.Duration), 0, 0
	return nil
}

// fill collects the frames of one cluster, earliest first, and reports whether any
// remain.
func (w *Writer) fill(cursors []cursor) (c matroska.Cluster, more bool) {
	c.Time = w.newest
	for size := 0; ; {
		next, at := w.earliest(cursors)
		switch {
		case next == nil:
			return c, false
		case len(c.Frames) == 0:
			c.Time = at
		case (at-c.Time).Abs() >= clusterSpan || size > clusterBytes:
			return c, true
		}
		u := &next.Units[next.to]
		c.Frames = append(c.Frames, matroska.Placed{Frame: u.Frame, Track: next.track, At: at})
		size += len(u.Data)
		next.to++
	}
}

// earliest returns the cursor whose next frame has the earliest presentation time, and
// that time relative to the file. These times are for players that open a spool file;
// the finisher uses the notes.
func (w *Writer) earliest(cursors []cursor) (first *cursor, at time.Duration) {
	for i := range cursors {
		c := &cursors[i]
		if c.to == len(c.Units) {
			continue
		}
		zero, known := w.zeros[c.ID]
		if !known {
			zero = c.Sync.Wall - Ticks(c.Sync.Clock, c.Track.Rate)
			w.zeros[c.ID] = zero
		}
		if pts := zero + Ticks(c.Units[c.to].Time, c.Track.Rate); first == nil || pts < at {
			first, at = c, pts
		}
	}
	if w.begin == 0 {
		w.begin = at
	}
	return first, max(0, at-w.begin)
}

func (w *Writer) put(c matroska.Cluster, note clusterNote) (err error) {
	c.Note, err = json.Marshal(note)
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	w.newest, w.dirty = c.Time, true
	return w.out.Write(c)
}

// Unsynced returns the file if it was written to since the last call, and nil
// otherwise. Another goroutine may sync it; os.ErrClosed then means that Close has
// already done so.
func (w *Writer) Unsynced() *os.File {
	if !w.dirty {
		return nil
	}
	w.dirty = false
	return w.file
}

// Close writes the end marker, then syncs and closes the file.
func (w *Writer) Close() error {
	if w.file == nil {
		return nil
	}
	err := w.put(matroska.Cluster{Time: w.newest}, clusterNote{Last: true})
	if err == nil {
		err = errors.Join(w.out.Close(), w.file.Sync())
	}
	return errors.Join(err, w.Abort())
}

// Abort closes the file without an end marker, so readers see it as incomplete.
func (w *Writer) Abort() error {
	if w.file == nil {
		return nil
	}
	f := w.file
	w.file, w.tracks = nil, nil
	return f.Close()
}
