package recording

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/text"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/spool"
)

// State is the stage of a recording's life cycle.
type State string

// Recording states, in life cycle order.
const (
	Recording State = "recording" // media is being written
	Finishing State = "finishing" // the playable files are being created
	Ready     State = "ready"     // the files are on the node's disk
	Uploading State = "uploading" // the files are on disk and being uploaded
	Stored    State = "stored"    // the files are in the store
	Failed    State = "failed"    // the files could not be created; the spool files are kept
	Deleted   State = "deleted"   // passed to OnChange but never listed
	moving    State = "moving"    // the spool files are being sent to another node
)

// Layers selects which simulcast layers are recorded.
type Layers string

// Values of Layers.
const (
	BestLayer Layers = "best" // the best active layer, in one file
	AllLayers Layers = "all"  // each layer in its own file
)

// Options selects what to record.
type Options struct {
	Room        string `json:"room"`
	Publication string `json:"publication,omitempty"` // "" means all current and future publications
	Layers      Layers `json:"layers"`                // "" means BestLayer
	Auto        bool   `json:"auto"`                  // started by the room's auto-record setting
	Compose     Layout `json:"compose,omitempty"`     // the layout of the composite to render when the recording ends; "" means none
	Share       bool   `json:"share,omitempty"`       // those who take part may watch it; see Manifest.SharedWith
}

// sameTarget reports whether o and p select the same media.
func (o Options) sameTarget(p Options) bool {
	o.Auto, o.Compose, o.Share = p.Auto, p.Compose, p.Share
	return o == p
}

// Part is one file of a recording.
type Part = finisher.Part

// Manifest describes a recording and any gaps in it. It is saved next to the media
// files and returned by the API. Its slices are shared, so replace them instead of
// modifying them.
type Manifest struct {
	ID    string `json:"id"`
	State State  `json:"state"`
	Options
	Started  Time           `json:"started"`
	Ended    Time           `json:"ended,omitzero"`
	Cause    recorder.Cause `json:"cause,omitempty"`  // why it ended
	Series   string         `json:"series,omitempty"` // ID of the first recording, if this one follows a rotation, or resumes or recovers another
	Duration int64          `json:"duration_ms"`      // from the first frame of any part to the last
	Bytes    int64          `json:"bytes"`            // of the parts and the composite
	// Interrupted is true if the node was killed. Up to a second of media before that
	// is lost.
	Interrupted bool `json:"interrupted"`
	// Complete is true if the recording holds everything that was published while it
	// ran.
	Complete bool   `json:"complete"`
	Parts    []Part `json:"parts"`
	// Omitted describes what is missing apart from the gaps listed in the parts.
	Omitted []string `json:"omitted,omitempty"`
	Store   string   `json:"store"`           // "local" or the URL of the stored manifest
	Error   string   `json:"error,omitempty"` // why the recording failed or is delayed
	Nodes   []string `json:"nodes"`           // the nodes that recorded it, in order
	// Resumes is the id of the recording that ended with its node and that this one continues.
	Resumes string `json:"resumes,omitempty"`
	// Recovers is the id of the recording that was lost with its node, and whose backup or restored disk this one was made from.
	Recovers string `json:"recovers,omitempty"`
	// SharedWith lists the identities that may watch a shared recording. See [Archive.SetParticipant].
	SharedWith []string `json:"shared_with,omitempty"`
	// Composite is nil unless the recording is finished and one was requested. It is shared, like the slices.
	Composite *Composite `json:"composite,omitempty"`
}

// localStore is the value of Manifest.Store for a recording on the node's disk.
const localStore = "local"

// summary returns the manifest without the hash chains and spool file lists, which grow
// with the recording and are only needed for verification, and without SharedWith.
func (m Manifest) summary() Manifest {
	m.Parts, m.SharedWith = slices.Clone(m.Parts), nil
	for i := range m.Parts {
		m.Parts[i].Chain, m.Parts[i].Spool = nil, nil
	}
	if m.Composite != nil {
		c := *m.Composite
		c.Chain, m.Composite = nil, &c
	}
	return m
}

// omit adds a description to Omitted unless it is already there.
func (m *Manifest) omit(description string) {
	if !slices.Contains(m.Omitted, description) {
		m.Omitted = append(slices.Clip(m.Omitted), description)
	}
}

// setParts sets Parts and the fields derived from them.
func (m *Manifest) setParts(parts []Part) {
	m.Parts, m.Bytes = parts, 0
	m.Complete = !m.Interrupted && m.Cause != recorder.Disk && len(m.Omitted) == 0
	from, to := parts[0].Start, parts[0].Start
	for i := range parts {
		p := &parts[i]
		from, to = min(from, p.Start), max(to, p.Start+p.Duration)
		m.Bytes, m.Complete = m.Bytes+p.Bytes, m.Complete && p.Complete
	}
	m.Duration = to - from
}

func newestFirst(x, y Manifest) int {
	return cmp.Or(y.Started.Compare(x.Started.Time), y.Ended.Compare(x.Ended.Time), strings.Compare(x.ID, y.ID))
}

// Time is a time that is encoded in JSON as RFC 3339 in UTC, with milliseconds.
type Time struct{ time.Time }

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) {
	return []byte(t.UTC().Format(`"2006-01-02T15:04:05.000Z"`)), nil
}

// record is a manifest together with the state that is private to the node.
type record struct {
	Manifest
	// Successor is the node that continues the recording, or was asked to.
	Successor string `json:"successor,omitempty"`
	// Tentative is true while the room is still moving to this node. The recording is
	// not listed until then.
	Tentative bool `json:"tentative,omitempty"`
	// Awaits is the node whose spool files have yet to arrive.
	Awaits string `json:"awaits,omitempty"`
	// Inherited has the identities of the SharedWith that came from that node, and those removed here since.
	Inherited []string `json:"inherited,omitempty"`
	// Settled is true once all of those files have arrived.
	Settled bool `json:"settled,omitempty"`
	// KeepsSpool is true if the spool files hold media that is in no part.
	KeepsSpool bool `json:"keeps_spool,omitempty"`
	// Unannounced is true while the event for the current state may not have left the
	// process.
	Unannounced bool `json:"untold,omitempty"`
	// Unsynced is true while the store lacks the latest state of a stored recording's composite.
	Unsynced bool `json:"unsynced,omitempty"`
	// HasBackup is true from the start of a backup, or its recovery, until the stored recording has been compared with it.
	HasBackup bool `json:"has_backup,omitempty"`
	// Backup is set when a recording with a backup is finished or recovered, except by older releases.
	// It is also in the store.
	Backup *backupEvidence `json:"backup,omitempty"`
	// FormerID is the ID that the recording had while it was backed up, if that went to its successor.
	FormerID string `json:"former_id,omitempty"`
	// Adopted is true for another node's stored recording, which is here only to be composed.
	Adopted bool `json:"adopted,omitempty"`
	// Keep is the node's KeepTime at the time of the upload, in milliseconds. It is set
	// only in the store, and for an adopted recording.
	Keep int64 `json:"keep_ms,omitempty"`
}

const (
	manifestFile = "recording.json" // in the directory of a recording
	maxManifest  = 256 << 20        // size limit for reading a manifest, in bytes
)

func spoolDir(dir string) string { return filepath.Join(dir, "spool") }

// save writes the record to a file atomically.
func (r *record) save(name string) error {
	err := spool.WriteFile(name, func(w io.Writer) error {
		out := json.NewEncoder(w)
		out.SetIndent("", " ")
		return out.Encode(r)
	})
	if err != nil {
		return fmt.Errorf("recording: %w", err)
	}
	return nil
}

func readRecord(name string) (r record, err error) {
	data, err := bounded.ReadFile(name, maxManifest)
	if err != nil {
		return r, fmt.Errorf("recording: %w", err)
	}
	if r, err = decodeRecord(data); err != nil {
		return r, fmt.Errorf("recording: %s is not a manifest: %w", name, err)
	}
	return r, nil
}

func decodeRecord(data []byte) (r record, err error) {
	if data, err = text.Transcode(data); err != nil {
		return r, err
	}
	if err = json.NewDecoder(bytes.NewReader(data)).Decode(&r); errors.Is(err, io.EOF) {
		return r, errors.New("it is empty")
	} else if err != nil {
		return r, err
	}
	return r, r.check()
}

// check rejects a manifest that would cause a panic or that names a file outside its
// directory.
func (m *Manifest) check() error {
	if !isValidID(m.ID) || len(m.Nodes) == 0 {
		return errors.New("the ID or the node list is missing or invalid")
	}
	for i := range m.Parts {
		if p := &m.Parts[i]; !filepath.IsLocal(p.File) || p.Thumbnail != "" && !filepath.IsLocal(p.Thumbnail) {
			return fmt.Errorf("part %d names a file outside the recording's directory", i)
		}
	}
	if c := m.Composite; c.isReady() && c.File != compositeFile {
		return fmt.Errorf("the composite's file is not %s", compositeFile)
	}
	return nil
}
