//go:build e2e

package limits_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
)

func sharedRecordingSpaceAndWebhooks(t *testing.T) {
	const minFree = 80 << 20
	// It does not check bodies, because the node may stop in the middle of one.
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	t.Cleanup(down.Close)
	h, data := &fixture.WebhookReceiver{Server: down}, testenv.SmallDisk(t, "112m")
	n := fixture.Start(t, fixture.WithRecording, fixture.WithWebhook(t, h), func(c *gateway.Config) { c.Data, c.RecordMinFree = data, minFree })
	quiet := fixture.RecordingClient{T: t, Node: n, Token: ""}.RecordPadded("quiet", nil)
	for i := 1; fixture.HLSMetric(n.Metrics(t), "sluice_webhook_lost_total") == 0; i++ {
		e := fixture.RoomEvent(i, events.MessageSent)
		e.Data = fmt.Appendf(nil, `{"text":"%s"}`, strings.Repeat("x", 200<<10))
		n.TellWebhooks(e)
		testwait.Eventually(t, "the event is written", func() bool {
			return pendingWebhooks(t, n) >= i || fixture.HLSMetric(n.Metrics(t), "sluice_webhook_lost_total") > 0
		})
	}
	if free, _ := diskspace.Free(data); free < minFree+8<<20 || quiet().State != recording.Recording {
		t.Errorf("got %d MiB free and the state %s, want space for the recording to continue", free>>20, quiet().State)
	}
}

func sharedRecordingSpaceAndBitrate(t *testing.T) {
	dir := testenv.SmallDisk(t, "12m")
	a := fixture.RecordingClient{T: t, Node: fixture.Start(t, fixture.WithRecording, func(c *gateway.Config) { c.RecordDir, c.RecordMinFree = dir, 8<<20 }), Token: ""}
	padding := make(chan []byte, 1)
	quiet, loud := a.RecordPadded("quiet", nil), a.RecordPadded("loud", padding)
	for last := loud(); last.State != recording.Ready; last = loud() {
		testwait.Eventually(t, "the large recording grows or ends", func() bool {
			now := loud()
			if now.Bytes < 2200<<10 && len(padding) == 0 { // just over half of the space, however late the node notices
				padding <- bytes.Repeat([]byte{0xff}, 30<<10)
			}
			return now.Bytes != last.Bytes || now.State != last.State
		})
	}
	if got := loud().Cause; got != recorder.Disk {
		t.Errorf("got the cause %q, want disk", got)
	}
	a.Do(http.StatusInsufficientStorage, "POST", "/v1/rooms/loud/recordings", "")
	if got := quiet(); got.State != recording.Recording {
		t.Errorf("the other room's recording ended with the cause %q", got.Cause)
	}
}
