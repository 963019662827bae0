package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// Self is the name by which an API request refers to the node that receives it.
const Self = "self"

// ValidID reports whether s can name a node. It must not contain a dot, which ends
// the node's ID in a session ID.
func ValidID(s string) bool { return name.Valid(s) && !strings.Contains(s, ".") && s != Self }

// OfSession returns the ID of the node that created a session.
func OfSession(sessionID string) string {
	id, _, _ := strings.Cut(sessionID, ".")
	return id
}

// LoadID creates the data directory and returns the node's ID: the configured one
// if there is one, or else a random ID that the first start stores in the directory.
func LoadID(dir, configured string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	if configured != "" {
		return configured, nil
	}
	path := filepath.Join(dir, "node-id")
	text, err := bounded.ReadFile(path, bounded.MaxKey)
	if errors.Is(err, fs.ErrNotExist) {
		return createID(path)
	}
	if err != nil {
		return "", fmt.Errorf("read the node id: %w", err)
	}
	id := strings.TrimSpace(string(text))
	if !ValidID(id) {
		return "", fmt.Errorf("%s holds no valid node name; remove it to get a new one", path)
	}
	return id, nil
}

// createID stores a random ID at path. After a crash the file is complete or absent.
func createID(path string) (string, error) {
	id := "n" + strings.ToLower(rand.Text()[:9])
	if err := atomicfile.WriteFile(path, []byte(id+"\n")); err != nil {
		return "", fmt.Errorf("store the node id: %w", err)
	}
	return id, nil
}
