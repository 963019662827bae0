package recording

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/sluicemedia/sluice/recording/spool"
)

// ErrDamaged means that a media file is missing or its size differs from the manifest.
var ErrDamaged = errors.New("recording: a file is damaged")

// damageError is ErrDamaged with a description for the manifest's Error.
type damageError struct {
	text    string
	missing bool
}

func (e *damageError) Error() string { return e.text }

func (e *damageError) Is(target error) bool {
	return target == ErrDamaged || e.missing && target == ErrNotFound
}

func checkSize(p *Part, size int64) error {
	if size == p.Bytes {
		return nil
	}
	return &damageError{text: fmt.Sprintf("%s has %d bytes, but %d were recorded", p.File, size, p.Bytes)}
}

func missingFile(p *Part) error { return &damageError{text: p.File + " is missing", missing: true} }

// recordDamage records the result of opening part n. Success clears an earlier report.
func (t *entryTable) recordDamage(id string, n int, err error) {
	isNew := false
	t.mu.Lock()
	switch e := t.entries[id]; {
	case e == nil:
	case err == nil:
		delete(e.damage, n)
	case errors.Is(err, ErrDamaged):
		if e.damage == nil {
			e.damage = make(map[int]string)
		}
		isNew, e.damage[n] = e.damage[n] != err.Error(), err.Error()
	}
	t.mu.Unlock()
	if isNew {
		t.log.Error("a recording is damaged", "recording", id, "err", err)
	}
}

// checkFiles compares the local media files of a recording with its manifest.
func (l *loader) checkFiles(dir string, m *Manifest) {
	for n := range m.Parts {
		p := &m.Parts[n]
		if info, err := os.Stat(filepath.Join(dir, p.File)); err == nil {
			l.table.recordDamage(m.ID, n, checkSize(p, info.Size()))
		} else if errors.Is(err, os.ErrNotExist) {
			l.table.recordDamage(m.ID, n, missingFile(p))
		}
	}
}

// placeholder stands in for a manifest that cannot be read.
func placeholder(id, room string, modified time.Time) Manifest {
	at := Time{modified.Truncate(time.Millisecond)}
	return Manifest{
		ID: id, State: Failed, Options: Options{Room: room, Layers: BestLayer}, Started: at, Ended: at,
		Parts: []Part{}, Nodes: []string{}, Store: localStore,
		Error: manifestFile + " cannot be read; the media files are kept, and the node's log says where",
	}
}

// addUnreadable shows a directory without a readable manifest as a failed recording. The entry
// is never active, so nothing is written there.
func (l *loader) addUnreadable(id, dir string) {
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() {
		return
	}
	m := placeholder(id, salvageRoom(dir), info.ModTime())
	m.Nodes = []string{l.cfg.Node}
	m.Ended.Time, m.Bytes = lastWrite(dir, m.Started.Time)
	files, _ := os.ReadDir(dir) // the size is only informative
	for _, file := range files {
		if info, err := file.Info(); err == nil && partName.MatchString(file.Name()) {
			m.Bytes += info.Size()
		}
	}
	l.table.insert(&entry{dir: dir, record: record{Manifest: m}, unreadable: true})
}

var roomField = regexp.MustCompile(`"room":\s*"([\w.-]{1,64})"`)

// salvageRoom returns the room named by the spool files or the remains of the manifest, or "".
func salvageRoom(dir string) string {
	names, _ := spool.List(spoolDir(dir)) // the manifest is tried next
	for _, name := range names {
		if head, err := spool.ReadHead(name); err == nil && head.Room != "" {
			return head.Room
		}
	}
	f, err := os.Open(filepath.Join(dir, manifestFile))
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()               // it was only read
	text, _ := io.ReadAll(io.LimitReader(f, 4096)) // a partial read may be enough
	if match := roomField.FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}
