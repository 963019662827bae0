//go:build e2e && long && linux

package media_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// player is a page that plays the room demo.
type player struct{ name, url string }

func firefoxPlayers(t *testing.T, d *harness.Desktop) []player {
	t.Helper()
	return []player{
		{"/play", d.Node.URL + "/play/demo"},
		{"minimal page", d.ServeTestdata(t) + "/minimal-whep.html?whep=" + d.Node.URL + "/whep/demo"},
	}
}

// Firefox discards the first video packets of a session, so it depends on the replay of the keyframe cache.
func TestE2EFirefoxJoins(t *testing.T) {
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	s := startDesktopShow(t, d)
	for _, player := range firefoxPlayers(t, d) {
		for join := range 2 {
			page := s.playFromCache(d.Firefox, player.url, nil)
			report := page.Report()
			var status struct{ Transport string }
			d.Get(t, report.Session+"/status", &status)
			page.Close()
			t.Logf("%s, join %d: %d frames decoded, %d PLIs", player.name, join+1, report.In("video").FramesDecoded, report.In("video").PliCount)
			if status.Transport != "udp" || report.Connections != 1 {
				t.Errorf("%s, join %d: got %d connections, the last by %q, want one by udp", player.name, join+1, report.Connections, status.Transport)
			}
		}
	}
}

// checkFirefoxIsHealthy has Firefox publish and play a number of frames, at 15 a second. The node
// must find no fault with either session. It returns what the viewer played.
func checkFirefoxIsHealthy(t *testing.T, d *harness.Desktop, frames int) harness.PlaybackWindow {
	t.Helper()
	publisher := d.Firefox.Open(d.Node.URL+"/publish/healthy"+slowCamera, gatewaytest.PageOptions{})
	defer publisher.Close()
	publisher.Wait("frames sent", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Out("video").FramesEncoded > 15 })
	viewer := d.Firefox.Open(d.Node.URL+"/play/healthy", gatewaytest.PageOptions{})
	defer viewer.Close()
	viewer.WaitFrames(15, harness.JoinLimit)
	machine := realtime.Watch(t)
	checkSessions := func() {
		var list struct {
			Items []struct{ Role, State, Cause, Transport string }
		}
		d.Get(t, d.Node.URL+"/v1/rooms/healthy/sessions", &list)
		if len(list.Items) != 2 {
			machine.Fatalf("got sessions %+v, want a publisher and a viewer", list.Items)
		}
		for _, s := range list.Items {
			if s.State != "live" || s.Cause != "" || s.Transport != "udp" {
				machine.Fatalf("got %+v, want a live session by udp without a cause", s)
			}
		}
	}
	played := harness.AwaitMostFrames(t, frames, func() int {
		checkSessions()
		return harness.EncodedFrames(publisher)()
	}, viewer)
	if log := strings.Join(d.Node.Output(), "\n"); strings.Contains(log, "session has a problem") {
		machine.Errorf("the node logged a session problem")
	}
	harness.CheckNoPageErrors(t, publisher, viewer)
	return played[0]
}

func TestE2EFirefoxIsHealthy(t *testing.T) {
	checkFirefoxIsHealthy(t, harness.StartDesktop(t, harness.FirefoxFlags...), 150) // two consent intervals
}

// Firefox cannot reach a node with the default flags. The pages must say why.
func TestE2EFirefoxOnLoopback(t *testing.T) {
	t.Parallel()
	d := harness.StartDesktop(t)
	resp, err := d.NS.Client().Post(d.Node.URL+"/v1/rooms", "application/json", strings.NewReader(`{"name":"demo","wait":true}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	for _, path := range []string{"/publish/demo?auto=1&codec=vp8&width=320&height=180", "/play/demo"} {
		page := d.Firefox.Open(d.Node.URL+path, gatewaytest.PageOptions{})
		page.WaitFor("window.sluice?.session.history.some((entry) => entry.state === 'lost')", harness.JoinLimit)
		var causes []string
		page.Eval("window.sluice.session.history.filter((entry) => entry.state === 'lost').map((entry) => entry.detail)", &causes)
		if causes[0] != "unreachable" {
			t.Errorf("%s: got the cause %q, want unreachable", path, causes[0])
		}
		page.WaitFor(fmt.Sprintf("/Firefox.*--media 0.0.0.0:%d, which opens the media port/.test(document.body.innerText)", d.Node.Media.Port()), harness.JoinLimit)
		page.Close()
	}
}

// A new profile of Firefox has no OpenH264 plug-in.
func TestE2EFirefoxWithoutH264(t *testing.T) {
	t.Parallel()
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	gatewaytest.StartFFmpeg(t, d.Node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", FPS: 15, Namespace: d.NS})
	page := d.Firefox.Open(d.Node.URL+"/play/demo", gatewaytest.PageOptions{})
	page.WaitFor("document.body.dataset.phase === 'refused'", harness.JoinLimit)
	var notice string
	page.Eval("document.querySelector('#notice').innerText", &notice)
	if !strings.Contains(notice, "no H264 decoder") || !strings.Contains(notice, "OpenH264") || strings.Contains(notice, "offer") || strings.Contains(notice, "publisher") {
		t.Errorf("got %q, want it to name H264 and the OpenH264 plug-in, and not to blame the offer or the publisher", notice)
	}
}
