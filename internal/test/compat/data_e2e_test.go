//go:build e2e && linux

package compat

import (
	"log/slog"
	"net/http"
	"testing"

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
