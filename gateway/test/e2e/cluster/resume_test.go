//go:build e2e && long && linux

package cluster_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var restartCount = flag.Int("restarts", 1, "how often TestE2EPublishersResume restarts each node")

// consentInterval is the longest time between two checks of libdatachannel. Outages with less time in
// between count as one.
const consentInterval = 6 * time.Second

// plainPublisher is a page that sends one offer to the URL in its query, and does nothing about failures.
const plainPublisher = `<!doctype html><canvas width="160" height="90"></canvas><script type="module">
  const canvas = document.querySelector('canvas'), pen = canvas.getContext('2d'), pc = new RTCPeerConnection();
  setInterval(() => { pen.fillStyle = 'hsl(' + performance.now() / 10 + ' 50% 50%)'; pen.fillRect(0, 0, 160, 90); }, 100);
  pc.addTransceiver(canvas.captureStream().getVideoTracks()[0], { direction: 'sendonly' });
  await pc.setLocalDescription();
  const response = await fetch(location.search.slice(1), { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: pc.localDescription.sdp });
  await pc.setRemoteDescription({ type: 'answer', sdp: await response.text() });
</script>`

// endProcess ends a node's process by "stop" or "kill".
func endProcess(n *gatewaytest.Member, end string) {
	if end == "kill" {
		n.Kill()
	} else {
		n.Stop(stopGuard)
	}
}

func interrupt(t *testing.T, n *gatewaytest.Member, end string, downtime time.Duration) {
	t.Helper()
	endProcess(n, end)
	harness.Pause(t, downtime)
	n.Start()
	n.WaitReady(harness.JoinLimit)
}

// awaitLive waits until a room has media.
func awaitLive(t *testing.T, n *gatewaytest.Member, room string) {
	t.Helper()
	gatewaytest.Eventually(t, room+" is live", func() bool {
		response, err := http.Get(n.URL + "/v1/rooms/" + room)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		var got fixture.RoomJSON
		return json.NewDecoder(response.Body).Decode(&got) == nil && got.Live
	})
}

// awaitRecords waits until a node has the keys of some sessions on disk, and returns their files.
func awaitRecords(t *testing.T, n *gatewaytest.Member, count int) (files []string) {
	t.Helper()
	gatewaytest.Eventually(t, fmt.Sprint(count, " records"), func() bool {
		files, _ = filepath.Glob(filepath.Join(n.Data, "sessions", "session-*"))
		return len(files) == count
	})
	return files
}

// resumeScene is a standalone node with two publishers and a player, none of which knows Sluice.
type resumeScene struct {
	node    *gatewaytest.Member
	encoder *gatewaytest.Process
	player  *gatewaytest.Page
}

func startResumeScene(t *testing.T, b *gatewaytest.Browser) resumeScene {
	t.Helper()
	n := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Standalone: true}).Nodes[0]
	encoder := startLibdatachannel(t, n.URL+"/whip/encoder")
	b.Open(servePage(t, plainPublisher)+"?"+n.URL+"/whip/browser", gatewaytest.PageOptions{Light: true})
	player := b.Open(serveGuidePlayer(t, n.URL+"/whep/encoder"), gatewaytest.PageOptions{Light: true})
	awaitLive(t, n, "browser")
	awaitFrame(player)
	return resumeScene{n, encoder, player}
}

func TestE2EPublishersResume(t *testing.T) {
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, end := range []string{"stop", "kill"} {
		for _, downtime := range []time.Duration{0, 5 * time.Second, 20 * time.Second} {
			t.Run(fmt.Sprint(end, "/", downtime), func(t *testing.T) {
				t.Parallel()
				s := startResumeScene(t, b)
				records := awaitRecords(t, s.node, 2)
				for range *restartCount {
					if downtime > 0 {
						harness.Pause(t, consentInterval)
					}
					connections := awaitFrame(s.player).Connections
					interrupt(t, s.node, end, downtime)
					s.player.WaitFor(fmt.Sprint("seen.connections > ", connections), testwait.HangGuard)
					awaitFrame(s.player)
					viewer := gatewaytest.View(t, s.node.URL, "browser", fixture.CodecNamed(t, "VP8"))
					fixture.NextFrame(t, viewer)
					viewer.Close(t)
					if got := awaitRecords(t, s.node, 2); !slices.Equal(got, records) {
						t.Fatalf("got the sessions %q, want %q", got, records)
					}
				}
				t.Logf("the longest gap is %.0f ms", awaitFrame(s.player).Gap)
				if out := strings.Join(s.encoder.Output(), " "); strings.Count(out, "session") != 1 || !s.encoder.Running() {
					t.Errorf("the encoder reports %q, want one session", out)
				}
			})
		}
		t.Run(end+"/too late", func(t *testing.T) {
			t.Parallel()
			s := startResumeScene(t, b)
			awaitRecords(t, s.node, 2)
			interrupt(t, s.node, end, 40*time.Second)
			awaitRecords(t, s.node, 0)
			if s.node.HasLogged("session resumed") {
				t.Error("a session was resumed")
			}
		})
	}
}
