//go:build e2e && long && linux

package changes_test

import (
	"net/http"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/session"
)

// firstFrameOfWidth returns how long after since the page showed video of a width.
func firstFrameOfWidth(t *testing.T, p *gatewaytest.Page, width int, since time.Time) (d time.Duration) {
	t.Helper()
	gatewaytest.Eventually(t, "the other publisher's video", func() bool {
		harness.Pause(t, 200*time.Millisecond)
		frames := p.Frames()
		i := slices.IndexFunc(frames, func(f gatewaytest.Frame) bool { return f.Width == width && f.At.After(since) })
		if i >= 0 {
			d = frames[i].At.Sub(since).Round(time.Millisecond)
		}
		return i >= 0
	})
	return d
}

// TestE2EBackup kills the primary ffmpeg and starts it again, with one viewer on the
// room's owner and one on an edge.
func TestE2EBackup(t *testing.T) {
	const primaryWidth, backupWidth, keyframeWait = 320, 256, time.Second
	nodes := gatewaytest.StartNodes(t, 2, func(c *gateway.Config) { c.Relay = "always" })
	base := nodes[0].URL()
	harness.Request(t, http.StatusCreated, "POST", base+"/v1/rooms", `{"name":"show","backup":"spare"}`)
	startPrimary := func() *gatewaytest.FFmpeg {
		return gatewaytest.StartFFmpeg(t, base+"/whip/show", gatewaytest.FFmpegOptions{Size: "320x180", GOP: 30, Bitrate: "300k"})
	}
	primary := startPrimary()
	fixture.WaitLive(t, base, "show")
	gatewaytest.StartFFmpeg(t, base+"/whip/show/spare", gatewaytest.FFmpegOptions{Size: "256x144", GOP: 30, Bitrate: "300k"})
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	var pages []*gatewaytest.Page
	for _, n := range nodes {
		page := browser.Open(n.URL()+"/play/show", gatewaytest.PageOptions{})
		page.WaitFrames(90, harness.JoinLimit)
		pages = append(pages, page)
	}
	viewers := func() (ids []string) {
		for _, n := range nodes {
			for _, s := range n.Sessions().List() {
				if s.Info().Role == session.RoleViewer {
					ids = append(ids, s.ID())
				}
			}
		}
		return ids
	}
	before := viewers()
	if len(before) != 2 || nodes[0].Rooms().Stats().Subscriptions != 1 {
		t.Fatalf("got the viewers %v, want one on each node", before)
	}

	killed := time.Now()
	if err := primary.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for i, page := range pages {
		took := firstFrameOfWidth(t, page, backupWidth, killed)
		t.Logf("the viewer on node %d sees the backup %v after the kill", i+1, took)
		if limit := 1500*time.Millisecond + keyframeWait; took > limit {
			t.Errorf("got %v, want at most %v", took, limit)
		}
	}

	harness.Pause(t, time.Until(killed.Add(2500*time.Millisecond))) // until the silent session may be replaced
	restarted := time.Now()
	startPrimary()
	for i, page := range pages {
		took := firstFrameOfWidth(t, page, primaryWidth, restarted)
		t.Logf("the viewer on node %d sees the primary %v after its restart", i+1, took)
		if took < 10*time.Second || took > 15*time.Second {
			t.Errorf("got %v, want 10 to 15 s", took)
		}
	}
	if after := viewers(); !slices.Equal(after, before) {
		t.Errorf("got the sessions %v, want still %v", after, before)
	}
	harness.CheckNoPageErrors(t, pages...)
}
