package restart

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

const (
	// Dir is the store's directory, inside the data directory.
	Dir = "sessions"

	nodeFile = "node.json"
	keySize  = 32
	// maxRecord limits a file, in bytes. That of a room with 50,000 sessions is smaller.
	maxRecord = 64 << 20
)

// nodeState is the content of nodeFile. It is the only file that is synced.
type nodeState struct {
	RecordKey []byte `json:"record_key"`
	ICEKey    []byte `json:"ice_key"`
	// Ranges counts the reservations of packet numbers. It shares the file with RecordKey, so that no
	// record can be read once the count is lost.
	Ranges uint32 `json:"ranges"`
}

// Store holds the records of one node. Each is sealed together with its file name, so that a damaged,
// renamed or foreign one cannot be read.
type Store struct {
	dir  string
	aead cipher.AEAD

	mu          sync.Mutex // guards the fields below
	state       nodeState
	hasReserved bool // this process has increased state.Ranges
}

// OpenStore opens the store in a data directory, which the caller has locked. A disk that cannot be
// written is no error, because the node can run without records.
func OpenStore(dataDir string, log *slog.Logger) (*Store, error) {
	s := &Store{dir: filepath.Join(dataDir, Dir)}
	text, err := bounded.ReadFile(filepath.Join(s.dir, nodeFile), bounded.MaxKey)
	isValid := err == nil && json.Unmarshal(text, &s.state) == nil && len(s.state.RecordKey) == keySize && len(s.state.ICEKey) == keySize
	if !isValid {
		s.state = nodeState{RecordKey: randomKey(), ICEKey: randomKey()}
		if err := s.create(); err != nil {
			log.Warn("sessions cannot be resumed after a restart", "err", err)
		}
	}
	block, err := aes.NewCipher(s.state.RecordKey)
	if err != nil {
		return nil, fmt.Errorf("restart: %w", err)
	}
	s.aead, err = cipher.NewGCMWithRandomNonce(block)
	return s, err
}

func (s *Store) create() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := os.Mkdir(s.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return s.writeState(s.state)
}

// recreate creates the store again if it has been deleted, or could not be written. It reports whether it has.
func (s *Store) recreate() bool {
	_, err := os.Stat(filepath.Join(s.dir, nodeFile))
	return errors.Is(err, fs.ErrNotExist) && s.create() == nil
}

func randomKey() []byte {
	key := make([]byte, keySize)
	_, _ = rand.Read(key) // never fails
	return key
}

// ICESecret returns the value for session.Config.Secret.
func (s *Store) ICESecret() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.ICEKey
}

func (s *Store) writeState(state nodeState) error {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(filepath.Join(s.dir, nodeFile), text)
}

// ranges returns the number of reservations so far.
func (s *Store) ranges() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Ranges
}

// reserve is a transport.Reserver for a session that was opened after first reservations. Sessions
// have different keys, so one write serves them all.
func (s *Store) reserve(first, last uint32) (uint32, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.Ranges < first+last {
		return 0, errors.New("restart: the count of reservations is older than the record")
	}
	if !s.hasReserved || s.state.Ranges == first+last {
		next := s.state
		next.Ranges++
		if err := s.writeState(next); err != nil {
			return 0, err
		}
		s.state = next
		s.hasReserved = true
	}
	return s.state.Ranges - first, nil
}

// write replaces a record. It does not wait for the disk: a record matters only for seconds, which a
// machine that has crashed needs to boot.
func (s *Store) write(name string, record any) error {
	text, err := json.Marshal(record)
	if err != nil {
		return err
	}
	path := filepath.Join(s.dir, name)
	sealed := s.aead.Seal(nil, nil, text, []byte(name)) //nolint:gosec // it chooses a random nonce
	if err := os.WriteFile(path+atomicfile.TempSuffix, sealed, 0o600); err != nil {
		return errors.Join(err, s.remove(name+atomicfile.TempSuffix))
	}
	return osfile.Rename(path+atomicfile.TempSuffix, path)
}

func (s *Store) read(name string, record any) error {
	sealed, err := bounded.ReadFile(filepath.Join(s.dir, name), maxRecord)
	if err != nil {
		return err
	}
	text, err := s.aead.Open(nil, nil, sealed, []byte(name))
	if err != nil {
		return errors.New("the record is damaged, or is a copy")
	}
	return json.Unmarshal(text, record)
}

func (s *Store) remove(name string) error {
	if err := os.Remove(filepath.Join(s.dir, name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// readAll returns the records whose names have a prefix. It deletes those that cannot be read, since
// they may hold keys.
func readAll[T any](s *Store, prefix string, log *slog.Logger) map[string]T {
	records := map[string]T{}
	files, _ := os.ReadDir(s.dir) // OpenStore has reported a missing directory
	for _, f := range files {
		if !strings.HasPrefix(f.Name(), prefix) {
			continue
		}
		var record T
		if err := s.read(f.Name(), &record); err != nil {
			log.Warn("a record of the previous process cannot be read", "file", f.Name(), "err", errors.Join(err, s.remove(f.Name())))
			continue
		}
		records[f.Name()] = record
	}
	return records
}
