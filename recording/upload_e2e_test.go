//go:build e2e

package recording_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/recording"
)

func TestE2EOlderDiskReplacesNoStoredRecording(t *testing.T) {
	for name, hasManifest := range map[string]bool{"stored": true, "upload interrupted": false} {
		t.Run(name, func(t *testing.T) {
			runBackup(t, func(b backupFixture, n *node) {
				whole, disk := b.storeAndKill(n)
				id := whole.ID
				if !hasManifest {
					b.must(os.Remove(filepath.Join(b.s3.Dir, room, id, "recording.json")))
				}
				file := filepath.Join(b.s3.Dir, room, id, whole.Parts[0].File)
				want, err := os.ReadFile(file)
				b.must(err)

				b.s3.Fail(simstore.Any) // a store that cannot be asked is not an empty one
				n = b.node("n1", withDir(disk))
				b.after(time.Minute)
				b.s3.Fail(nil)
				b.awaitRecovery(n, id, 1)
				if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
					b.Errorf("got %d bytes and %v, want the %d that were stored", len(got), err, len(want))
				}
				if m, err := n.Catalog().Info(b.Context(), id); hasManifest && (err != nil || m.Duration != whole.Duration) {
					b.Errorf("got %d ms and %v, want %d ms", m.Duration, err, whole.Duration)
				}
			})
		})
	}
}

// storeAndKill stores a recording, and returns it with a copy of the node's disk from before its end.
func (b backupFixture) storeAndKill(n *node) (whole recording.Manifest, disk string) {
	id := b.recordAudio(26*second, n)
	b.until(9 * second)
	disk = n.snapshot()
	b.until(26 * second)
	b.must(errOf(n.Stop(b.Context(), id)))
	b.after(second)
	whole = n.info(id)
	b.kill(n)
	return whole, disk
}

func TestE2EOlderCopyHidesNoStoredRecording(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		whole, disk := b.storeAndKill(n)
		n = b.node("n1", withDir(disk))
		b.after(10 * second)
		if page, err := n.Catalog().Page(b.Context(), room, "", 10, nil); err != nil || len(page) != 1 || page[0].Duration != whole.Duration {
			b.Errorf("got %+v and %v, want the recording of %d ms", page, err, whole.Duration)
		}
	})
}

func TestE2EDeletingAnOlderCopyKeepsTheStoredRecording(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		whole, disk := b.storeAndKill(n)
		id, part := whole.ID, whole.Parts[0].File
		b.s3.Fail(simstore.Any)
		n = b.node("n1", withDir(disk))
		b.after(time.Minute)
		b.s3.Fail(nil)
		b.must(n.Delete(b.Context(), id))
		b.must(errOf(recording.Verify(filepath.Join(b.s3.Dir, room, id, part), "")))
	})
}

func TestE2EDamagedCopyReplacesNoStoredPart(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.recordAudio(5*second, n)
		b.until(5 * second)
		b.s3.Fail(isManifestUpload)
		b.must(errOf(n.Stop(b.Context(), id)))
		b.after(second)
		disk, part := n.snapshot(), n.info(id).Parts[0].File
		b.s3.Fail(nil)
		b.after(time.Minute)
		b.kill(n)
		b.must(os.Truncate(filepath.Join(disk, id, part), 100))
		n = b.node("n1", withDir(disk))
		b.after(time.Minute)
		b.must(errOf(recording.Verify(filepath.Join(b.s3.Dir, room, id, part), "")))
		if got := n.info(id).State; got != recording.Stored {
			b.Errorf("got the state %s, want %s", got, recording.Stored)
		}
	})
}

func TestE2EOtherStoreIsLogged(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.recordAudio(5*second, n)
		b.until(5 * second)
		b.must(errOf(n.Stop(b.Context(), id)))
		b.after(time.Minute)
		var logged bytes.Buffer
		n = b.fixture.node("n2", withDir(n.snapshot()), func(c *recording.Config) {
			c.Store, c.Backup, c.Log = nil, 0, slog.New(slog.NewTextHandler(&logged, nil))
		})
		err := n.Delete(b.Context(), id)
		n.Close()
		if !errors.Is(err, recording.ErrStore) || !strings.Contains(logged.String(), "--record-store") {
			b.Errorf("got %v and the log %q, want %v and its reason", err, &logged, recording.ErrStore)
		}
	})
}
