package node

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

// SecuredFile is the file in a data directory that says that the data needs authentication. It is
// empty, so that a full disk can still hold it, and outside the registry, which operators move away.
const SecuredFile = "secured"

// IsSecured reports whether the data directory dir has a SecuredFile.
func IsSecured(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, SecuredFile))
	return err == nil
}

// MarkSecured creates the SecuredFile of the data directory dir, unless it exists.
func MarkSecured(dir string) error {
	if IsSecured(dir) {
		return nil
	}
	if err := atomicfile.WriteFile(filepath.Join(dir, SecuredFile), nil); err != nil {
		return fmt.Errorf("mark the data as secured: %w", err)
	}
	return nil
}
