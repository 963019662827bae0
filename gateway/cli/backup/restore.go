package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// stagingName is the subdirectory in which a restore is prepared. It also keeps a second one out.
const stagingName = ".unfinished-restore"

// Summary describes a backup.
type Summary struct {
	cluster.BackupSummary
	Created time.Time
	Config  gateway.Config // of the restored node
	Moves   []Move
	// Suspended has the lines of the configuration that were turned into comments.
	Suspended []string
	// Diverged is set by Create if the node has left its cluster.
	Diverged bool
}

// Restore restores the backup at path into dir, which must hold nothing but that file. After an
// error, dir is as it was.
func Restore(ctx context.Context, path, dir string) (_ *Summary, err error) {
	staging := filepath.Join(dir, stagingName)
	err = os.Mkdir(staging, 0o700)
	if errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("%s exists: another restore is running, or was killed; use an empty directory", stagingName)
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staging)) }()
	if err := checkEmpty(dir, path); err != nil {
		return nil, err
	}
	summary, err := stage(ctx, path, staging, dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return summary, install(filepath.Join(staging, nodeDir), dir)
}

func checkEmpty(dir, archive string) error {
	archiveInfo, err := os.Stat(archive)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		info, err := os.Stat(filepath.Join(dir, entry.Name()))
		isArchive := err == nil && os.SameFile(info, archiveInfo)
		if !isArchive && entry.Name() != stagingName && entry.Name() != "lost+found" { // a new volume has one
			return fmt.Errorf("this directory contains %q: run sluice restore in an empty directory", entry.Name())
		}
	}
	return nil
}

// stage builds the node's directory from the backup at path, as nodeDir in staging. It is meant for target.
func stage(ctx context.Context, path, staging, target string) (*Summary, error) {
	archive, err := os.Open(path) //nolint:gosec // the operator names the file
	if err != nil {
		return nil, err
	}
	defer func() { _ = archive.Close() }() // read-only
	m, err := unpack(ctx, archive, staging)
	if err != nil {
		return nil, err
	}
	cfg, err := gateway.LoadFile(filepath.Join(staging, nodeDir, configName))
	if err != nil {
		return nil, fmt.Errorf("this version cannot use the backup's configuration: %w", err)
	}
	if !filepath.IsLocal(cfg.Data) {
		return nil, fmt.Errorf("%w: data is %.200q, which is outside the directory", errDamaged, cfg.Data)
	}
	registry, err := os.Open(filepath.Join(staging, registryName)) //nolint:gosec // a constant name
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	defer func() { _ = registry.Close() }() // read-only
	restored, err := cluster.RestoreBackup(filepath.Join(staging, nodeDir, registryDir(cfg.Data)), registry)
	if err != nil {
		return nil, err
	}
	summary := &Summary{BackupSummary: restored, Created: m.Created, Config: cfg, Moves: m.Moves}
	if isDataDir(target, m.Moves) {
		summary.Config.Data = "."
		summary.Moves = slices.DeleteFunc(m.Moves, func(m Move) bool { return m.Setting == "data" })
		if err := moveDataUp(filepath.Join(staging, nodeDir), cfg.Data); err != nil {
			return nil, err
		}
	}
	summary.Suspended, err = rewriteConfig(filepath.Join(staging, nodeDir), cfg, summary.Config.Data)
	return summary, errors.Join(err, ctx.Err())
}

// rewriteConfig sets the data directory, turns the limits on recordings into comments, and returns their lines.
// They may have been raised since the backup, and the node would apply them at once to all that it finds.
func rewriteConfig(dir string, cfg gateway.Config, data string) (lines []string, err error) {
	unlimited := cfg
	unlimited.RecordKeep, unlimited.RecordKeepSize = 0, 0
	limits := difference(&cfg, &unlimited)
	if limits == "" && data == cfg.Data {
		return nil, nil
	}
	unlimited.Data = data
	defaults, err := gateway.DefaultConfig()
	if err != nil {
		return nil, err
	}
	path, original := filepath.Join(dir, configName), filepath.Join(dir, originalName)
	if _, err := os.Stat(original); errors.Is(err, os.ErrNotExist) {
		if err := osfile.Rename(path, original); err != nil {
			return nil, err
		}
	}
	content := difference(&unlimited, &defaults)
	if limits != "" {
		lines = strings.Split(strings.TrimSpace(limits), "\n")
		content += "\n# These limits delete recordings. Turn them on again if they are still right.\n# " + strings.Join(lines, "\n# ") + "\n"
	}
	return lines, atomicfile.WriteFile(path, []byte(content))
}

// install moves all entries of one directory to another, or none.
func install(from, to string) (err error) {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	// The configuration is first, so that a crash cannot leave data without what secures it.
	names := []string{configName}
	for _, entry := range entries {
		if entry.Name() != configName {
			names = append(names, entry.Name())
		}
	}
	var moved []string
	defer func() {
		if err != nil {
			for _, path := range moved {
				err = errors.Join(err, os.RemoveAll(path))
			}
		}
	}()
	for _, name := range names {
		target := filepath.Join(to, name)
		if _, err := os.Lstat(target); err == nil {
			return fmt.Errorf("%q exists, and the backup has a file of that name", name)
		}
		if err := osfile.Rename(filepath.Join(from, name), target); err != nil {
			return err
		}
		moved = append(moved, target)
	}
	return atomicfile.SyncDir(to)
}
