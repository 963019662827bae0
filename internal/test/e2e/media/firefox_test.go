//go:build e2e && long && linux

package media_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// movingSince returns the time since which the video has moved without a stall, or end
// if it is frozen.
func movingSince(frames []gatewaytest.Frame, end time.Time) time.Time {
	const longestGap = 500 * time.Millisecond
	since, number := end, -1
	for i := len(frames) - 1; i >= 0 && since.Sub(frames[i].At) < longestGap; i-- {
		if f := frames[i]; f.Number != number && f.Number >= 0 {
			since, number = f.At, f.Number
		}
	}
	return since
}

// Firefox discards the first video packets of a session, so it depends on the replay of the keyframe cache.
func TestE2EFirefoxJoins(t *testing.T) {
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	epoch := d.PublishLongGOP(t, "demo")
	for _, player := range []struct{ name, url string }{
		{"/play", d.Node.URL + "/play/demo"},
		{"minimal page", d.ServeTestdata(t) + "/minimal-whep.html?whep=" + d.Node.URL + "/whep/demo"},
	} {
		for join := range 8 {
			page := d.Firefox.Open(player.url, gatewaytest.PageOptions{Barcode: true, Cell: harness.LongGOPCell})
			page.WaitFor("window.__probe.connections[0]?.connectionState === 'connected'", harness.JoinLimit)
			harness.Pause(t, 4*time.Second)
			report, frames := page.Report(), page.Frames()
			var status struct{ Transport string }
			d.Get(t, report.Session+"/status", &status)
			page.Close()

			started := time.UnixMilli(int64(report.Origin + report.Started))
			end := time.UnixMilli(int64(report.Origin + report.Now))
			wait := movingSince(frames, end).Sub(started).Round(time.Millisecond)
			var behind time.Duration
			if len(frames) > 0 {
				last := frames[len(frames)-1]
				behind = (last.At.Sub(epoch) - time.Duration(last.Number)*time.Second/30) % (10 * time.Second)
				if behind > 10*time.Second-time.Second/30 { // the epoch is known only to within a frame
					behind -= 10 * time.Second
				}
			}
			t.Logf("%s, join %d: keyframe %.1f s old, video moves after %v, %d ms behind live, %d frames decoded, %d PLIs",
				player.name, join+1, (started.Sub(epoch) % (10 * time.Second)).Seconds(), wait, behind.Milliseconds(),
				report.In("video").FramesDecoded, report.In("video").PliCount)
			if status.Transport != "udp" || report.Connections != 1 {
				t.Errorf("%s, join %d: got %d connections, the last by %q, want one by udp", player.name, join+1, report.Connections, status.Transport)
			}
			if wait > time.Second || behind > 500*time.Millisecond {
				t.Errorf("%s, join %d: want moving video within 1 s, and at most 500 ms behind live after 4 s", player.name, join+1)
			}
		}
	}
}

func TestE2EFirefoxHealthyMinute(t *testing.T) {
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	publisher := d.Firefox.Open(d.Node.URL+"/publish/demo?auto=1&codec=vp8&width=320&height=180&fps=15", gatewaytest.PageOptions{})
	publisher.Wait("frames sent", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Out("video").FramesEncoded > 15 })
	viewer := d.Firefox.Open(d.Node.URL+"/play/demo", gatewaytest.PageOptions{})
	before, sent := viewer.WaitFrames(15, harness.JoinLimit), harness.EncodedFrames(publisher)()
	for range 60 {
		harness.Pause(t, time.Second)
		var list struct {
			Items []struct{ Role, State, Cause, Transport string }
		}
		d.Get(t, d.Node.URL+"/v1/rooms/demo/sessions", &list)
		if len(list.Items) != 2 {
			t.Fatalf("got sessions %+v, want a publisher and a viewer", list.Items)
		}
		for _, s := range list.Items {
			if s.State != "live" || s.Cause != "" || s.Transport != "udp" {
				t.Fatalf("got %+v, want a live session by udp without a cause", s)
			}
		}
	}
	decoded, sent := harness.WindowBetween(before, viewer.Report()).Frames, harness.EncodedFrames(publisher)()-sent
	t.Logf("%d of %d frames decoded", decoded, sent)
	if sent < 300 || decoded < sent*9/10 {
		t.Errorf("got %d of %d frames, want 90 %% of at least 300", decoded, sent)
	}
	if log := strings.Join(d.Node.Output(), "\n"); strings.Contains(log, "session has a problem") {
		t.Error("the node logged a session problem")
	}
	harness.CheckNoPageErrors(t, publisher, viewer)
}

// Firefox cannot reach a node with the default flags. The pages must say why.
func TestE2EFirefoxOnLoopback(t *testing.T) {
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
		page.WaitFor("/Firefox.*--media 0.0.0.0:8189.*opens the media port/.test(document.body.innerText)", harness.JoinLimit)
		page.Close()
	}
}

// A new profile of Firefox has no OpenH264 plug-in.
func TestE2EFirefoxWithoutH264(t *testing.T) {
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
