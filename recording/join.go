package recording

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/sluicemedia/sluice/recording/spool"
)

// joiner rebuilds the spool files of a backup.
type joiner struct {
	backup   *storedBackup
	space    *spaceGuard
	dir      string
	sizes    map[string]int64 // of the files in dir
	manifest Manifest         // of the newest chunk so far
}

// join rebuilds the spool files in dir, and returns the manifest of the newest chunk that it used.
// A leg ends at a chunk that is damaged or missing. If media is lost by that, Omitted names the chunk.
func (a *Archive) join(ctx context.Context, b *storedBackup, dir string) (Manifest, error) {
	j := &joiner{backup: b, space: a.space, dir: dir, sizes: map[string]int64{}, manifest: placeholder(b.id, b.room, b.newest())}
	j.manifest.Nodes = []string{a.cfg.Node}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Manifest{}, err
	}
	var breaks []legBreak
	for start := 0; start < len(b.chunks); {
		end := start + 1
		for end < len(b.chunks) && b.chunks[end].leg == b.chunks[start].leg {
			end++
		}
		broken, err := j.addLeg(ctx, b.chunks[start:end])
		if err != nil {
			return Manifest{}, err
		}
		breaks, start = append(breaks, broken), end
	}
	for _, broken := range breaks {
		// A backup that began again has repeated the media of the chunks that it left behind.
		isRepeated, err := b.allChunks(ctx, broken.unused, func(h *chunkHeader) bool { return h.endsWithin(j.sizes) })
		if err != nil {
			return Manifest{}, err
		}
		if !isRepeated {
			j.manifest.omit("the rest of the backup, because " + broken.cause)
		}
	}
	return j.manifest, spool.SyncDir(dir)
}

// legBreak describes where a leg became unusable. It is zero for a whole leg.
type legBreak struct {
	cause  string
	unused []storedChunk
}

func (j *joiner) addLeg(ctx context.Context, chunks []storedChunk) (legBreak, error) {
	for i, c := range chunks {
		if want := (chunkID{c.leg, i + 1}); c.chunkID != want {
			return legBreak{want.String() + " is missing", chunks[i:]}, nil
		}
		if err := j.addChunk(ctx, c.chunkID); errors.Is(err, errDamagedChunk) {
			return legBreak{fmt.Sprintf("%s %v", c.chunkID, err), chunks[i:]}, nil
		} else if err != nil {
			return legBreak{}, err
		}
	}
	return legBreak{}, nil
}

func (j *joiner) addChunk(ctx context.Context, c chunkID) error {
	if err := j.space.checkStartSpace(); err != nil {
		return err
	}
	object, err := j.backup.open(ctx, c)
	if err != nil {
		return err
	}
	defer func() { _ = object.Close() }() // it was only read
	r := newChunkReader(object)
	h, err := r.header(j.backup.room, j.backup.id)
	if err != nil {
		return err
	}
	if h.endsWithin(j.sizes) && h.Manifest.Ended.Before(j.manifest.Ended.Time) {
		return nil // it is from before the backup began again
	}
	j.manifest = h.Manifest
	return r.extract(&h, j.dir, j.sizes)
}
