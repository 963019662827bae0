//go:build e2e && long && linux

package cluster_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

const (
	plainGap = 7 * time.Second // longest outage for a viewer that relies only on ICE
	obsGap   = 3 * time.Second // longest outage for OBS with a Retry Delay of 1 s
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
func TestE2EClusterPlainClients(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: []string{"--drain-deadline", "15s"}})
	base := c.Balancer.URL
	ff := gatewaytest.StartFFmpeg(t, base+"/whip/ffmpeg", gatewaytest.FFmpegOptions{Size: "480x270", GOP: 30, Bitrate: "300k", Barcode: true, Muted: true, Recovers: true})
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
	for range 10 {
		viewers.Seen = append(viewers.Seen, &c.PlayPlainly(base+"/whep/plain").Seen)
	}
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	pages := map[string]*gatewaytest.Page{
		"ffmpeg": b.Open(base+"/play/ffmpeg", gatewaytest.PageOptions{Decoded: true}),
		"obs":    b.Open(base+"/play/obs", gatewaytest.PageOptions{Decoded: true, Cell: filmCell}),
	}
	for _, p := range pages {
		p.WaitFrames(60, harness.JoinLimit)
	}
	for _, seen := range viewers.Seen {
		harness.AwaitFrames(t, seen)
	}
	startTime := time.Now()
	for _, n := range c.Nodes {
		n.Stop(30 * time.Second)
		n.Start()
		n.WaitReady(harness.JoinLimit)
	}
	harness.Pause(t, 2*plainGap) // let all clients recover from the last restart
	ended := time.Now()
	w := harness.SummarizePlayback(t, startTime, ended.Add(-harness.SettleTime), viewers)
	t.Logf("A2: rolling restart: plain viewers without a new frame for %v at most, median %v", w.Pause.Round(time.Millisecond), w.Pauses[len(w.Pauses)/2].Round(time.Millisecond))
	if w.Pause > plainGap {
		t.Errorf("a plain viewer saw nothing for %v", w.Pause)
	}
	for name, p := range pages {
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
		// Video that stops for good leaves no gap in the numbers, so check the last
		// frame too.
		all := p.Decoded()
		unread := 0
		for _, f := range all {
			if f.Number < 0 && f.At.After(startTime) {
				unread++
			}
		}
		if stalled := ended.Sub(all[len(all)-1].At); stalled > plainGap {
			t.Errorf("%s: no frame for the last %v; %d frames had no readable number", name, stalled.Round(time.Millisecond), unread)
		} else if unread > decoded/10 {
			t.Errorf("%s: %d frames had no readable number, %d had one", name, unread, decoded)
		}
		if len(list) > reconnects || longest > obsGap {
			t.Errorf("%s: %d gaps for %d reconnects, the longest of %v", name, len(list), reconnects, longest)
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
}
