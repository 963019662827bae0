//go:build e2e && long && linux

package pages_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// startHealthyShow returns the page of a room to which ffmpeg publishes.
func startHealthyShow(t *testing.T, flags ...string) (harness.HLSShow, *gatewaytest.Process, adminPage) {
	t.Helper()
	const source = "-nostdin -loglevel error -re -f lavfi -i testsrc2=s=320x180:r=15 -re -f lavfi -i sine=r=48000 " +
		"-c:v libx264 -profile:v baseline -preset ultrafast -tune zerolatency -g 30 -c:a libopus -ac 2 -f whip -authorization owner-key"
	s := harness.StartHLSShow(t, `"public":true,"title":"<b>Town</b> hall"`, gatewaytest.BinaryOptions{Flags: flags}, gatewaytest.BrowserOptions{})
	encoder := gatewaytest.StartProcess(t, "ffmpeg", exec.Command(gatewaytest.Tool(t, "ffmpeg"), append(strings.Fields(source), s.URL+"/whip/show")...), nil)
	p := adminPage{s.Open(s.URL + "/admin?room=show#token=owner-key"), t}
	p.WaitText(".room-health .format", "320×180")
	p.WaitText(".room-health .format", "Keyframes")
	p.WaitText(".room-health .verdict", "Healthy")
	return s, encoder, p
}

// keepPausing stops a process for 1.5 s in every 4.5 s, until stop is called or the test ends.
func keepPausing(t *testing.T, signal func(syscall.Signal) error) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var pausing sync.WaitGroup
	pausing.Go(func() {
		for retry.Sleep(ctx, 3*time.Second) == nil && signal(syscall.SIGSTOP) == nil {
			time.Sleep(1500 * time.Millisecond)
			_ = signal(syscall.SIGCONT) // it may have ended
		}
	})
	stop = func() { cancel(); pausing.Wait() }
	t.Cleanup(stop)
	return stop
}

func TestE2EHealthCardBlamesAPausingEncoder(t *testing.T) {
	s, encoder, p := startHealthyShow(t)
	p.SaveScreenshot("health-good")
	viewer := s.Watch("/play/show", gatewaytest.PageOptions{Light: true})
	viewer.Until(harness.IsPlaying)
	keepPausing(t, encoder.Signal)
	p.WaitText(".room-health .evidence", "keeps pausing")
	p.WaitText(".room-health .verdict", "Encoder problem")
	p.Until(`q('.room-health .bars')`)
	p.SaveScreenshot("health-encoder")
	p.audit("health")

	viewer.WaitText("#stutter", "not with your connection")
	viewer.SaveScreenshot("player-stutter")
	viewer.Type("s")
	viewer.Until(`q('#stats-graph .freezes').getAttribute('d')`)
	viewer.SaveScreenshot("player-statistics")
	adminPage{viewer, t}.audit("player-statistics")
	p.Click(".show-details")
	p.Until(`/[1-9]\d* freeze/.test(q('.sessions').textContent)`)
	p.SaveScreenshot("health-details")
	s.Call("POST", "/v1/rooms", `{"name":"later"}`)
	p.Click(".back")
	p.WaitText("[data-room=show] .health", "Encoder problem")
	p.WaitText("#troubled", "<b>Town</b> hall")
	p.audit("troubled-rooms")
	harness.CheckNoPageErrors(t, p.Page.Page, viewer.Page)
}

func TestE2EHealthCardBlamesAStarvedNode(t *testing.T) {
	s, _, p := startHealthyShow(t)
	viewer := s.Watch("/play/show", gatewaytest.PageOptions{Light: true})
	viewer.Until(harness.IsPlaying)
	stop := keepPausing(t, s.Node.Signal)
	p.WaitText(".room-health .verdict", "Node overloaded")
	viewer.WaitText("#stutter", "at the server")
	stop()
	p.WaitText(".room-health .evidence", "wait for a processor")
	p.SaveScreenshot("health-node")
	p.Click("[data-view=nodes]")
	p.Until(`q('.node .small-charts .line.series-1')`)
	p.WaitText(".node .overload", "wait for a processor")
	p.SaveScreenshot("health-nodes")
	p.audit("node-charts")
	harness.CheckNoPageErrors(t, p.Page.Page)
}

func TestE2EHealthCardBlamesAViewersLink(t *testing.T) {
	s, _, p := startHealthyShow(t)
	link := gatewaytest.NewUDPRelay(t, s.Node.Media, 1, nil, nil)
	viewer := s.Watch("/play/show", gatewaytest.PageOptions{Light: true, Via: link})
	viewer.Until(harness.IsPlaying)
	link.Downlink(gatewaytest.Impairment{Loss: 0.2})
	p.WaitText(".room-health .evidence", "1 of 1 viewer")
	p.SaveScreenshot("health-viewers")
	link.Downlink(gatewaytest.Impairment{Loss: 0.5}) // more than retransmission hides
	viewer.WaitText("#stutter", "Use a cable")
	harness.CheckNoPageErrors(t, p.Page.Page, viewer.Page)
}

func TestE2EListAndStorageShowPictures(t *testing.T) {
	s, _, p := startHealthyShow(t, "--record-min-free", "0")
	s.Call("PATCH", "/v1/rooms/show", `{"hls":true,"dvr":{"keep":3600}}`)
	s.Call("POST", "/v1/rooms", `{"name":"later","hls":true}`)
	p.Click(".back")
	p.WaitText("[data-room=show] .health", "Healthy")
	p.Until(`q('[data-room=show] canvas').checkVisibility() && q('[data-room=later] canvas').hidden`)
	p.SaveScreenshot("health-list")
	p.audit("thumbnails")
	p.Click("[data-view=storage]")
	p.WaitText("[data-stored=show] .name", "<b>Town</b> hall")
	p.WaitText("#disks .about", " used")
	p.Until(`q('[data-stored=show] .bar-chart .of-dvr').offsetWidth === q('[data-stored=show] .bar-chart').offsetWidth`)
	p.SaveScreenshot("storage-bars")
	p.audit("storage-bars")
	p.Visit("/admin?view=analytics&room=show")
	p.WaitText("#analytics-title", "Report of <b>Town</b> hall")
	harness.CheckNoPageErrors(t, p.Page.Page)
}

func TestE2ELongListLoadsFewThumbnails(t *testing.T) {
	const rooms = 200
	url := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--ffmpeg", gatewaytest.Tool(t, "ffmpeg")}}).URL
	video, tone := harness.SteadyVideo(t, harness.LowLayer, 20), recordingtest.Tone(t)
	for i := range rooms {
		clip := gatewaytest.NewEncoder("", video)
		gatewaytest.PublishClips(t, fmt.Sprintf("%s/whip/room%03d", url, i), gatewaytest.Way{}, gatewaytest.Senders([]*gatewaytest.Encoder{clip}, tone)...)
	}
	p := openAdmin(t, url+"/admin")
	p.Resize(1280, 800)
	p.Run(`performance.setResourceTimingBufferSize(100000)`, nil)
	p.Until(`q('#more-rooms').checkVisibility()`)
	p.Run(`q('#more-rooms').click()`, nil) // without scrolling to it
	p.Until(fmt.Sprintf(`/On air\s*%d/.test(q("#room-figures").textContent)`, rooms))
	const near = `[...document.querySelectorAll('#rooms > li')].filter((row) => row.getBoundingClientRect().bottom > 0 && row.getBoundingClientRect().top <= 1.5 * innerHeight)`
	p.Until(near + `.every((row) => !row.querySelector('canvas').hidden)`)
	const requests = `performance.getEntriesByType('resource').filter((e) => e.name.endsWith('/thumbnail'))`
	asked, shown := p.Number(`new Set(`+requests+`.map((e) => e.name)).size`), p.Number(near+`.length`)
	overlaps := p.Number(requests + `.filter((e, i, all) => i > 0 && e.startTime < all[i - 1].responseStart).length`)
	t.Logf("thumbnails of %g rooms", asked)
	if asked > shown || overlaps > 0 {
		t.Errorf("got thumbnails of %g rooms with %g overlaps, want those of the %g rows near the screen, one at a time", asked, overlaps, shown)
	}
}

// TestE2EHealthOfRepairedBFrames publishes x264's defaults by RTMP, which the node converts for its viewer.
func TestE2EHealthOfRepairedBFrames(t *testing.T) {
	const source = "-nostdin -loglevel error -re -f lavfi -i testsrc2=s=320x180:r=15 -c:v libx264 -pix_fmt yuv420p -preset veryfast -g 30 -f flv"
	for name, verdict := range map[string]string{"encoder": "Encoder problem", "transcoder": "Node overloaded"} {
		t.Run(name, func(t *testing.T) {
			s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{Flags: []string{"--rtmp", "127.0.0.1:0"}}, gatewaytest.BrowserOptions{})
			var room struct{ URLs map[string]string }
			if err := json.Unmarshal([]byte(s.Call("GET", "/v1/rooms/show", "")), &room); err != nil {
				t.Fatal(err)
			}
			arguments := append(strings.Fields(source), room.URLs["rtmp"]+"/owner-key")
			signal := gatewaytest.StartProcess(t, "ffmpeg", exec.Command(gatewaytest.Tool(t, "ffmpeg"), arguments...), nil).Signal
			p := adminPage{s.Open(s.URL + "/admin?room=show#token=owner-key"), t}
			p.Until(`q('sluice-player')?.shadowRoot?.querySelector('video').getVideoPlaybackQuality().totalVideoFrames > 100`)
			p.WaitText(".room-health .verdict", "Healthy")
			if name == "transcoder" {
				pid := s.Node.Transcoders()[0].PID
				signal = func(s syscall.Signal) error { return syscall.Kill(pid, s) }
			}
			keepPausing(t, signal)
			p.WaitText(".room-health .verdict", verdict)
		})
	}
}

func TestE2EStillPictureStaysVisible(t *testing.T) {
	s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	encoder := s.Publish("main", gatewaytest.FFmpegOptions{Muted: true})
	viewer := s.Watch("/play/show", gatewaytest.PageOptions{Light: true})
	viewer.Until(harness.IsPlaying)
	if err := encoder.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = encoder.Signal(syscall.SIGCONT) }() // it may have ended
	testwait.Eventually(t, "the node has noticed", func() bool {
		return strings.Contains(s.Call("GET", "/v1/rooms/show/health", ""), "No new picture")
	})
	viewer.Until(`performance.getEntriesByType('resource').filter((e) => e.name.endsWith('/status')).length >= 3`)
	viewer.Until(`q('#state').textContent === 'Still picture' && q('#notice').hidden && getComputedStyle(q('#video')).opacity === '1'`)
	viewer.SaveScreenshot("player-still")
}
