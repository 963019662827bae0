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
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// failbackTime is how long a primary must be back before it replaces the backup.
const failbackTime = 10 * time.Second

// firstFrameOfWidth returns how long after since the page showed video of a width.
func firstFrameOfWidth(t *testing.T, p *gatewaytest.Page, width int, since time.Time) (d time.Duration) {
	t.Helper()
	testwait.Within(t, failbackTime+testwait.HangGuard, "the other publisher's video", func() bool {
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
	const primaryWidth, backupWidth = 320, 256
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
		page.Resize(480, 400) // pages are drawn in software
		page.WaitFrames(30, harness.JoinLimit)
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

	gatewaytest.Eventually(t, "the backup is live", func() bool {
		info, _ := nodes[0].Rooms().Info("show") // the room exists
		return slices.ContainsFunc(info.Publications, func(p sfu.PublicationInfo) bool { return p.Name == "spare" && p.Live })
	})

	killed := time.Now()
	if err := primary.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for i, page := range pages {
		took := firstFrameOfWidth(t, page, backupWidth, killed)
		t.Logf("the viewer on node %d sees the backup %v after the kill", i+1, took)
	}

	harness.Pause(t, time.Until(killed.Add(2500*time.Millisecond))) // until the silent session may be replaced
	restarted := time.Now()
	startPrimary()
	for i, page := range pages {
		took := firstFrameOfWidth(t, page, primaryWidth, restarted)
		t.Logf("the viewer on node %d sees the primary %v after its restart", i+1, took)
	}
	if after := viewers(); !slices.Equal(after, before) {
		t.Errorf("got the sessions %v, want still %v", after, before)
	}
	harness.CheckNoPageErrors(t, pages...)
}
