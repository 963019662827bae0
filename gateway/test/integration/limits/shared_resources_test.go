//go:build e2e

package limits_test

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestSharedResources has a row for each resource that rooms share. In each, a caller in one
// room uses as much of it as it can, and a normal user in another room loses nothing.
func TestSharedResources(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"parked requests", sharedParkedRequests},
		{"unread responses", sharedUnreadResponses},
		{"requests for many room names", sharedRequestsForManyNames},
		{"webhook outbox", sharedWebhookOutbox},
		{"Kafka and Parquet outboxes", sharedExportOutboxes},
		{"disk filled by webhooks", sharedDiskFilledByWebhooks},
		{"disk filled from outside", simulated(sharedDiskFilledFromOutside)},
		{"recording space taken by webhooks", sharedRecordingSpaceAndWebhooks},
		{"recording space taken by a publisher", sharedRecordingSpaceAndBitrate},
		{"message rate", sharedMessageRate},
		{"memory of event logs", sharedEventLogMemory},
		{"SCTP buffers", sharedSCTPBuffers},
		{"places", testPlacesAreShared},
		{"registry", testRegistryIsShared},
		{"pixels of ffmpeg", sharedFFmpegPixels},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			row.run(t)
		})
	}
}

// simulated runs a row in virtual time, where a slow machine does not let its unconnected sessions expire.
func simulated(row func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) { sim.Run(t, row) }
}
