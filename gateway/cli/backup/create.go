package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

// Create writes a backup of the node that cfg describes into the empty directory work, which the
// caller removes. It verifies the backup by restoring it there, and returns its path.
func Create(ctx context.Context, cfg *gateway.Config, work string) (path string, _ *Summary, err error) {
	registry, err := filepath.Abs(registryDir(cfg.Data))
	if err != nil {
		return "", nil, err
	}
	if _, err := os.Stat(registry); errors.Is(err, fs.ErrNotExist) {
		return "", nil, fmt.Errorf("there is no registry at %s: use the working directory and the settings with which the node has run", registry)
	}
	if err := errors.Join(cfg.Check(), cfg.CheckSecured()); err != nil { // or the backup would lack the keys
		return "", nil, err
	}
	l, err := newLayout(cfg)
	if err != nil {
		return "", nil, err
	}
	if err := l.addConfig(work); err != nil {
		return "", nil, err
	}
	manifestFile, registryFile := file{manifestName, filepath.Join(work, manifestName)}, file{registryName, filepath.Join(work, registryName)}
	err = atomicfile.Write(manifestFile.source, func(w io.Writer) error {
		m := manifest{Format: format, Created: time.Now().UTC(), Moves: l.moves, Files: map[string]string{}}
		for _, f := range l.files {
			hash, err := hashFile(f.source)
			if err != nil {
				return err
			}
			m.Files[filepath.ToSlash(f.name)] = hash
		}
		return json.NewEncoder(w).Encode(m)
	})
	if err != nil {
		return "", nil, err
	}
	err = atomicfile.Write(registryFile.source, func(w io.Writer) error { return cluster.BackupDir(ctx, registry, work, w) })
	if err != nil {
		return "", nil, fmt.Errorf("copy %s: %w", registry, err)
	}
	path = filepath.Join(work, "backup.tar.gz")
	err = atomicfile.Write(path, func(w io.Writer) error { return pack(w, append([]file{manifestFile, registryFile}, l.files...)) })
	if err != nil {
		return "", nil, err
	}
	summary, err := stage(ctx, path, filepath.Join(work, "trial"), work)
	if err != nil {
		return "", nil, fmt.Errorf("verify the backup: %w", err)
	}
	summary.Diverged, err = cluster.HasDiverged(registry, work)
	if err != nil {
		return "", nil, fmt.Errorf("read %s: %w", registry, err)
	}
	return path, summary, nil
}

func registryDir(data string) string { return filepath.Join(data, "registry") }
