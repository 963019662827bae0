package recording

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// backupEvidence says which chunks a recording stands for. An ID does not: the node that writes a
// backup may continue it, or begin it again, after another has recovered it. It is immutable.
type backupEvidence struct {
	// Spool has the size of each spool file that the parts were made from. Those files only grow,
	// so the recording contains every chunk that ends within these sizes.
	Spool map[string]int64 `json:"spool,omitempty"`
	// Chunks has the sorted versions of the chunks that the recovery found, whether usable or not.
	Chunks []string `json:"chunks,omitempty"`
	// Limits are those of the node that wrote the backup, if the recovering node had others.
	Limits *retentionLimits `json:"limits,omitempty"`
}

// backupID returns the ID under which the store has the recording's chunks.
func (r *record) backupID() string { return cmp.Or(r.Recovers, r.FormerID, r.ID) }

// noteSpoolFiles records that the parts were made from these files. If some of their media is in
// no part, the backup may be the better copy, and the recording claims none of it.
func (r *record) noteSpoolFiles(paths []string) error {
	if !r.HasBackup {
		return nil
	}
	evidence := *cmp.Or(r.Backup, &backupEvidence{})
	evidence.Spool = map[string]int64{}
	r.Backup = &evidence
	if r.KeepsSpool || slices.ContainsFunc(r.Parts, hasDamage) {
		return nil
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		evidence.Spool[filepath.Base(path)] = info.Size()
	}
	return nil
}

func hasDamage(p Part) bool {
	return slices.ContainsFunc(p.Missing, func(g finisher.Gap) bool { return g.Reason == spool.Damaged })
}

// isContainedIn reports whether a recording was made from all the media of the chunks.
func (b *storedBackup) isContainedIn(ctx context.Context, r *record) (bool, error) {
	if r.Backup == nil {
		return false, nil
	}
	return b.allChunks(ctx, b.chunks, func(h *chunkHeader) bool { return h.endsWithin(r.Backup.Spool) })
}

// belongsTo reports whether recovering the backup would yield nothing that a recording lacks. The
// backup may still have chunks that the recording could not use.
func (b *storedBackup) belongsTo(ctx context.Context, r *record) (bool, error) {
	if r.Backup == nil { // an older release has left only the time of the last chunk
		return b.allChunks(ctx, b.chunks, func(h *chunkHeader) bool { return !h.Manifest.Ended.After(r.Ended.Time) })
	}
	isNew := func(c storedChunk) bool {
		_, found := slices.BinarySearch(r.Backup.Chunks, c.version())
		return !found
	}
	if !slices.ContainsFunc(b.chunks, isNew) {
		return true, nil
	}
	return b.isContainedIn(ctx, r)
}

// allChunks reports whether the headers of all chunks are within a bound; a damaged one is not.
// Headers only grow within a leg, so it usually reads just the last. A chunk that is not older
// than that one may be of a backup that began again, and is read too.
func (b *storedBackup) allChunks(ctx context.Context, chunks []storedChunk, isWithin func(*chunkHeader) bool) (bool, error) {
	var checked *storedChunk
	for _, c := range slices.Backward(chunks) {
		if checked != nil && c.leg == checked.leg && c.modified.Before(checked.modified) {
			continue
		}
		h, err := b.header(ctx, c.chunkID)
		if errors.Is(err, errDamagedChunk) {
			return false, nil
		}
		if err != nil || !isWithin(&h) {
			return false, err
		}
		checked = &c
	}
	return true, nil
}

// isIntactInStore reports whether the store has the manifest of a recording, and each part with
// its size. The upload has verified their content.
func (c *Config) isIntactInStore(ctx context.Context, m *Manifest) (bool, error) {
	if m.State != Stored || len(m.Parts) == 0 {
		return false, nil
	}
	sizes := map[string]int64{}
	err := c.Store.Walk(ctx, m.Room, m.ID, func(o objectstore.Listed) error {
		sizes[o.Name] = o.Size
		return nil
	})
	if err != nil {
		return false, err
	}
	return sizes[manifestFile] > 0 && !slices.ContainsFunc(m.Parts, func(p Part) bool { return sizes[p.File] != p.Bytes }), nil
}
