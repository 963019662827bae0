package recording

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// Read lists the recordings in a directory, newest first, whether or not a node is
// using it. If some manifests cannot be read, it returns the others together with an
// error.
func Read(dir string) (list []Manifest, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("recording: %w", err)
	}
	for _, e := range entries {
		if !isValidID(e.Name()) {
			continue
		}
		r, readErr := readRecord(filepath.Join(dir, e.Name(), manifestFile))
		if err = errors.Join(err, readErr); readErr == nil {
			list = append(list, r.Manifest)
		}
	}
	slices.SortFunc(list, newestFirst)
	return list, err
}

// ReadManifest reads the manifest in a recording's directory. The API's response for a
// recording, saved as recording.json, also serves.
func ReadManifest(dir string) (Manifest, error) {
	r, err := readRecord(filepath.Join(dir, manifestFile))
	return r.Manifest, err
}

// partName matches the names of the media files that the finisher writes.
var partName = regexp.MustCompile(`^\d+\.(mp4|webm|mkv)$`)

// Export creates playable files in the directory to from a spool file, or from all
// spool files of a recording's directory. The spool files may be incomplete. Export
// does not modify them and overwrites nothing.
func Export(ctx context.Context, from, to string) (res finisher.Result, err error) {
	job := finisher.Job{Spools: []string{from}, Dir: to, Rejoin: time.Minute}
	info, err := os.Stat(from)
	if err != nil {
		return res, fmt.Errorf("recording: %w", err)
	}
	if info.IsDir() {
		if _, err := os.Stat(spoolDir(from)); err == nil {
			from = spoolDir(from)
		}
		job.Spools, err = spool.List(from)
		if err != nil {
			return res, err
		}
	}
	if len(job.Spools) == 0 {
		return res, fmt.Errorf("recording: no spool file in %s; a finished recording already has its MP4 or WebM", from)
	}
	if err := os.MkdirAll(to, 0o700); err != nil {
		return res, fmt.Errorf("recording: %w", err)
	}
	existing, err := os.ReadDir(to)
	if err != nil {
		return res, fmt.Errorf("recording: %w", err)
	}
	if i := slices.IndexFunc(existing, func(e os.DirEntry) bool { return partName.MatchString(e.Name()) }); i >= 0 {
		return res, fmt.Errorf("recording: %s already exists: choose another directory with --to", filepath.Join(to, existing[i].Name()))
	}
	return finisher.Finish(ctx, job)
}
