//go:build e2e && long && linux

package cluster_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// frameGap is a run of consecutive frames that were not decoded.
type frameGap struct {
	at     time.Time
	frames int
}

func (h frameGap) String() string {
	return fmt.Sprintf("%d frames at %s", h.frames, h.at.Format("05.000"))
}

// frameGaps returns how many frames a page decoded after a time, and the gaps in their
// numbers.
func frameGaps(p *gatewaytest.Page, after time.Time) (decoded int, list []frameGap) {
	next := -1 // the number after the newest
	for _, f := range p.Decoded() {
		if f.Number < 0 || f.At.Before(after) {
			continue
		}
		decoded++
		ahead := ((f.Number-next)%filmCycle + filmCycle) % filmCycle
		switch {
		case next < 0:
		case ahead > filmCycle/2:
			continue // a duplicate from overlapping connections
		case ahead > 0:
			list = append(list, frameGap{f.At, ahead})
		}
		next = f.Number + 1
	}
	return decoded, list
}

// TestE2EClusterPlainClients is acceptance test A2: a rolling restart with standard
// publishers and viewers, and with pages that follow reconnect events.
func TestE2EClusterPlainClients(t *testing.T) { restartWithPlainClients(t) }

// restartWithPlainClients returns the longest gap in ffmpeg's video, and the number of gaps that
// no reconnect of an encoder explains. A busy browser causes those by dropping late frames.
func restartWithPlainClients(t *testing.T) (ffmpegGap time.Duration, extraGaps int) {
	t.Helper()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: []string{"--drain-deadline", "15s"}})
	base := c.Balancer.URL
	ff := gatewaytest.StartFFmpeg(t, base+"/whip/ffmpeg", gatewaytest.FFmpegOptions{Size: "400x96", GOP: 30, Bitrate: "300k", Barcode: true, Muted: true, Recovers: true})
	film := gatewaytest.LoopH264(numberedFilm(t))
	var next atomic.Int64
	obs, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{
		URL: base + "/whip/obs", RetryDelay: time.Second, Video: func(int) []byte { return film(int(next.Add(1))) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = obs.Stop() }) // for failures; otherwise it is already stopped
	studio := gatewaytest.StartStudio(t, nil)
	c.Publish(base+"/whip/plain", studio)
	viewers := harness.Audience{Studio: studio}
	for range 2 {
		viewers.Seen = append(viewers.Seen, &c.PlayPlainly(base+"/whep/plain").Seen)
	}
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	pages := map[string]*gatewaytest.Page{
		"ffmpeg": b.Open(base+"/play/ffmpeg", gatewaytest.PageOptions{Decoded: true}),
		"obs":    b.Open(base+"/play/obs", gatewaytest.PageOptions{Decoded: true, Cell: filmCell}),
	}
	for _, p := range pages {
		p.Resize(480, 400) // pages are drawn in software
		p.WaitFrames(60, harness.JoinLimit)
	}
	harness.AwaitFlow(t, viewers)
	startTime := time.Now()
	for _, n := range c.Nodes {
		restart(n)
	}
	t.Logf("A2: rolling restart with plain viewers: %v", harness.AwaitPlayback(t, startTime, viewers))
	for name, p := range pages {
		// Video that stops for good leaves no gap in the numbers.
		ended := time.Now()
		gatewaytest.Eventually(t, "the page decodes new frames of "+name, func() bool {
			harness.Pause(t, 200*time.Millisecond) // reading the frames is expensive
			decoded, _ := frameGaps(p, ended)
			return decoded > 30
		})
		decoded, list := frameGaps(p, startTime)
		// Frames are lost while the encoder is disconnected, so each reconnect may
		// leave one gap.
		reconnects := obs.Report().Sessions - 1
		if name == "ffmpeg" {
			reconnects = len(c.Nodes)
		}
		var longest time.Duration
		for _, h := range list {
			longest = max(longest, time.Duration(h.frames)*time.Second/30)
		}
		t.Logf("A2: page that watches %s: %d frames decoded, %d breaks of the publisher, %v at most: %v", name, decoded, len(list), longest.Round(time.Millisecond), list)
		unread := 0
		for _, f := range p.Decoded() {
			if f.Number < 0 && f.At.After(startTime) {
				unread++
			}
		}
		if unread > decoded/10 {
			t.Errorf("%s: %d frames had no readable number, %d had one", name, unread, decoded)
		}
		extraGaps += max(0, len(list)-reconnects)
		if name == "ffmpeg" {
			ffmpegGap = longest
		}
	}
	if !ff.Running() {
		t.Error("ffmpeg has ended")
	}
	harness.CheckNoPageErrors(t, pages["ffmpeg"], pages["obs"])
	// Stop OBS now: its DELETE needs the nodes, whose cleanups run before its own.
	if err := obs.Stop(); err != nil {
		t.Errorf("OBS: %v", err)
	}
	return ffmpegGap, extraGaps
}
