package gateway_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// recordPadded records a publisher of 8 kbit/s, who appends to a frame whatever padding has ready.
// It returns a function that fetches the recording.
func (a recordingClient) recordPadded(room string, padding <-chan []byte) func() recordingJSON {
	a.t.Helper()
	picture := recordingtest.Small
	picture.Kbps = 8
	sender := &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", picture), Edit: func(_ time.Duration, f *recordingtest.Frame) {
		select {
		case more := <-padding:
			f.Data = slices.Concat(f.Data, more)
		default:
		}
	}}
	gatewaytest.PublishClips(a.t, a.node.URL()+"/whip/"+room, gatewaytest.Way{}, sender)
	testwait.Eventually(a.t, "the room is live", func() bool {
		info, err := a.node.Rooms().Info(room)
		return err == nil && info.Live
	})
	path := strings.TrimPrefix(a.do(201, "POST", "/v1/rooms/"+room+"/recordings", "").Header.Get("Location"), a.node.URL())
	return func() recordingJSON { return decode[recordingJSON](a.t, a.do(200, "GET", path, "")) }
}

func sharedRecordingSpaceAndWebhooks(t *testing.T) {
	const minFree = 80 << 20
	// It does not check bodies, because the node may stop in the middle of one.
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	t.Cleanup(down.Close)
	h, data := &webhookReceiver{Server: down}, testenv.SmallDisk(t, "112m")
	n := start(t, withRecording, withWebhook(t, h), func(c *gateway.Config) { c.Data, c.RecordMinFree = data, minFree })
	quiet := recordingClient{t, n, ""}.recordPadded("quiet", nil)
	for i := 1; hlsMetric(n.metrics(t), "sluice_webhook_lost_total") == 0; i++ {
		e := roomEvent(i, events.MessageSent)
		e.Data = fmt.Appendf(nil, `{"text":"%s"}`, strings.Repeat("x", 200<<10))
		n.TellWebhooks(e)
		testwait.Eventually(t, "the event is written", func() bool {
			return pendingWebhooks(t, n) >= i || hlsMetric(n.metrics(t), "sluice_webhook_lost_total") > 0
		})
	}
	if free, _ := diskspace.Free(data); free < minFree+8<<20 || quiet().State != recording.Recording {
		t.Errorf("got %d MiB free and the state %s, want space for the recording to continue", free>>20, quiet().State)
	}
}

func sharedRecordingSpaceAndBitrate(t *testing.T) {
	dir := testenv.SmallDisk(t, "12m")
	a := recordingClient{t, start(t, withRecording, func(c *gateway.Config) { c.RecordDir, c.RecordMinFree = dir, 8<<20 }), ""}
	padding := make(chan []byte, 1)
	quiet, loud := a.recordPadded("quiet", nil), a.recordPadded("loud", padding)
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
	a.do(http.StatusInsufficientStorage, "POST", "/v1/rooms/loud/recordings", "")
	if got := quiet(); got.State != recording.Recording {
		t.Errorf("the other room's recording ended with the cause %q", got.Cause)
	}
}
