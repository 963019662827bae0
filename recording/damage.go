package recording

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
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

// placeholder stands in for a manifest that cannot be read.
func placeholder(id, room string, modified time.Time) Manifest {
	at := Time{modified.Truncate(time.Millisecond)}
	return Manifest{
		ID: id, State: Failed, Room: room, Layers: BestLayer, Started: at, Ended: at,
		Parts: []Part{}, Nodes: []string{}, Store: localStore,
		Error: manifestFile + " cannot be read; the media files are kept, and the node's log says where",
	}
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
	f, err := osfile.Open(filepath.Join(dir, manifestFile))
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
