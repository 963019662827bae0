package objectstore

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// NoteSuffix is appended to a file's name to form the name of its note, which records
// the progress of its upload. Without the note, an upload starts from the beginning.
const NoteSuffix = ".upload"

// maxNote limits the size of a note. A note for 9,000 parts has 400 kB.
const maxNote = mib

// note is the persistent state of an upload.
type note struct {
	Version int
	Target  string // destination of the object; the note is invalid for any other
	fileSums
	Upload    string    `json:",omitempty"` // multipart upload ID from the server
	Bare      bool      `json:",omitempty"` // the upload was started without checksum headers
	Completed time.Time `json:",omitzero"`  // when completion of the upload was requested
}

const noteVersion = 1

var errNote = errors.New("the upload note is inconsistent")

// parseNote parses and validates a note, which may be corrupt.
func parseNote(data []byte) (*note, error) {
	n := new(note)
	if err := json.Unmarshal(data, n); err != nil {
		return nil, fmt.Errorf("read the upload note: %w", err)
	}
	if n.Version != noteVersion || n.Size < 0 || n.Part != partSize(n.Size) || len(n.SHA256) != sha256.Size || len(n.Sums) != n.count()*sha256.Size {
		return nil, errNote
	}
	return n, nil
}

// readNote returns the note of a file, or an error if it is missing or invalid.
func readNote(file string) (*note, error) {
	f, err := osfile.Open(file + NoteSuffix)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	data, err := io.ReadAll(io.LimitReader(f, maxNote))
	if err != nil {
		return nil, err
	}
	return parseNote(data)
}

// write replaces the note of a file atomically.
func (n *note) write(file string) error {
	data, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return atomicfile.Write(file+NoteSuffix, func(w io.Writer) error { _, err := w.Write(data); return err })
}

// removeNote removes the note of a file, if there is one.
func removeNote(file string) error {
	return errors.Join(removeIfExists(file+NoteSuffix+atomicfile.TempSuffix), removeIfExists(file+NoteSuffix))
}

func removeIfExists(file string) error {
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
