//go:build linux

package compat

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/cli/backup"
)

// archiveName is the file of sluice backup in data.zip. Releases before 5956c6bd have none.
const archiveName = "sluice-backup.tar.gz"

// TestArchive starts a node with nothing but what a release's sluice backup has saved.
func TestArchive(t *testing.T) {
	t.Parallel()
	restored := 0
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		archive := filepath.Join(unpack(t, release), archiveName)
		if _, err := os.Stat(archive); errors.Is(err, fs.ErrNotExist) {
			return
		}
		restored++
		dir, want := t.TempDir(), readExpected(t, release)
		var saved gateway.Config
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(want.Time))
			summary, err := backup.Restore(t.Context(), archive, dir)
			must(t, err)
			saved = summary.Config
		})
		base := startAt(t, want.Time, dir, func(c *gateway.Config) {
			c.Data, c.SecretKeyFile = filepath.Join(dir, saved.Data), filepath.Join(dir, saved.SecretKeyFile)
			c.AuthTokenFile, c.AuthKeyFile = filepath.Join(dir, saved.AuthTokenFile), filepath.Join(dir, saved.AuthKeyFile)
		})
		replay(t, base, want.Registry)
	})
	if restored == 0 {
		t.Error("no release has an archive")
	}
}
