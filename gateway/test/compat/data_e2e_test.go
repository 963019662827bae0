//go:build e2e && linux

package compat

import (
	"bytes"
	"log/slog"
	"net/http"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestMutes runs in real time, because a mute shows only on a live publication.
func TestMutes(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		base := gatewaytest.Run(t, nodeConfig(t, unpack(t, release)), slog.New(slog.NewTextHandler(testlog.Output(t), nil))).LocalURL()
		for _, room := range readExpected(t, release).Muted {
			publish(t, base, room, recordingtest.FakeVideo("H264", recordingtest.Small), recordingtest.FakeAudio())
			muted := object{"muted": object{"audio": true, "video": false}}
			replay(t, base, []exchange{{room, request{"GET", "/v1/rooms/" + room + "/publications/main", adminKey, ""}, http.StatusOK, muted}})
		}
	})
}

func TestBackup(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		dir, want := unpack(t, release), readExpected(t, release)
		data := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(want.Time))
			_, err := cluster.RestoreBackup(filepath.Join(data, "registry"), bytes.NewReader(readFile(t, dir, "backup.db")))
			must(t, err)
		})
		replay(t, startAt(t, want.Time, dir, func(c *gateway.Config) { c.Data = data }), want.Registry)
	})
}
