//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/srt"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// output is what the caller's rooms do with their media.
type output struct {
	name              string
	settings          string // further fields of each room
	attach            driver // returns when the output is at work
	read              driver // runs when the publishers have grown
	needsFFmpeg       bool
	outlivesPublisher bool
}

var (
	noOutput     = output{name: "no output"}
	hls          = output{name: "HLS", settings: `,"hls":true`, attach: playHLS, outlivesPublisher: true}
	recording    = output{name: "recording", settings: `,"record":"auto"`, attach: awaitRecording, outlivesPublisher: true}
	past         = output{name: "past", settings: `,"hls":true,"dvr":{}`, attach: awaitStoring, read: readPast, outlivesPublisher: true}
	destinations = output{name: "destinations", attach: addDestinations, outlivesPublisher: true}
	rtspPlayers  = output{name: "RTSP players", attach: playRTSP}
	rungs        = output{name: "rungs", attach: watchRungs, needsFFmpeg: true}
	mix          = output{name: "mix", attach: watchMix, needsFFmpeg: true, outlivesPublisher: true}
)

// awaitMetric waits until a metric is above 0.
func (c *caller) awaitMetric(name string, labels ...string) {
	c.t.Helper()
	for deadline := time.Now().Add(testwait.HangGuard); ; time.Sleep(50 * time.Millisecond) {
		m := c.node.metrics(c.t)
		if m.sum(name, labels...) > 0 {
			return
		}
		if time.Now().After(deadline) {
			m.log(c.t, name)
			c.t.Fatalf("got 0 for %s %s, want more", name, labels)
		}
	}
}

func awaitRecording(c *caller) { c.awaitMetric("sluice_recordings", `state="recording"`) }

func awaitStoring(c *caller) { c.awaitMetric("sluice_dvr_bytes") }

func awaitPackager(c *caller) { c.awaitMetric("sluice_hls_packagers") }

// startJobs changes the settings of each room, and opens a viewer of a publication there. The first
// room's job must run before the others ask, because the node may refuse them all.
func (c *caller) startJobs(settings, publication, metric string) {
	c.t.Helper()
	start := func(ctx context.Context, i int) error {
		if err := c.owner.do(ctx, "PATCH", "/v1/rooms/"+c.rooms[i], settings).err(); err != nil {
			return err
		}
		return c.viewByWHEP(ctx, c.owner, c.rooms[i]+"/"+publication, "udp")
	}
	c.node.admit(c.t, "the first viewer of a job", func(ctx context.Context) error { return start(ctx, 0) })
	c.awaitMetric(metric, `state="running"`)
	inParallel(len(c.rooms)-1, func(i int) {
		ctx, cancel := context.WithTimeout(c.ctx, testwait.HangGuard)
		defer cancel()
		_ = start(ctx, i+1) // refusals are expected
	})
}

func watchRungs(c *caller) {
	c.startJobs(`{"transcode":"auto"}`, "main", "sluice_transcode_publications")
}

func watchMix(c *caller) { c.startJobs(`{"mix":{"height":180}}`, "mix", "sluice_mixes") }

func playRTSP(c *caller) {
	c.open(32, func(ctx context.Context, i int) error {
		return c.viewByRTSP(ctx, c.owner, c.path(i%min(c.size.sessions, 16)))
	})
}

var playlistURL = regexp.MustCompile(`(?m)^[^#\s]\S*|URI="([^"]+)"`)

func playHLS(c *caller) {
	for _, room := range c.rooms {
		c.running.Go(func() {
			seen := map[string]bool{}
			for index := c.node.URL + "/hls/" + room + "/index.m3u8"; c.ctx.Err() == nil; {
				c.fetchPlaylist(index, seen)
				_ = retry.Sleep(c.ctx, 500*time.Millisecond) // the loop ends with the context
			}
		})
	}
	awaitPackager(c)
}

// fetchPlaylist requests everything new that a playlist refers to.
func (c *caller) fetchPlaylist(address string, seen map[string]bool) {
	r := c.owner.do(c.ctx, "GET", address, "")
	playlist, err := url.Parse(address)
	if err != nil || r.status != http.StatusOK {
		return
	}
	for _, match := range playlistURL.FindAllStringSubmatch(r.body, -1) {
		if match[1] == "" {
			match[1] = match[0]
		}
		switch u, err := playlist.Parse(match[1]); {
		case err != nil || seen[u.Path]:
		case strings.HasSuffix(u.Path, ".m3u8"):
			if u.Path != playlist.Path {
				c.fetchPlaylist(u.String(), seen)
			}
		case c.stage == notReading:
			seen[u.Path] = true
			c.requestWithoutReading(u)
		default:
			seen[u.Path] = true
			c.owner.do(c.ctx, "GET", u.String(), "")
		}
	}
}

func (c *caller) requestWithoutReading(u *url.URL) {
	dial := c.owner.DialContext
	if u.Scheme == "https" {
		dial = c.owner.DialTLSContext
	}
	if socket, err := dial(c.ctx, "tcp", u.Host); err == nil {
		c.keep(socket)
		fmt.Fprintf(socket, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", u.RequestURI(), u.Host)
	}
}

// addDestinations gives the first rooms all the destinations that they may have, by RTMP, SRT and WHIP.
func addDestinations(c *caller) {
	const perRoom = 8
	rtmpServer, whipServer := c.listen(), c.listen()
	srtServer, err := srt.Listen(srt.Config{Address: greedyIP.String() + ":0"})
	if err != nil {
		c.t.Fatal(err)
	}
	c.keep(srtServer)
	c.running.Go(func() { rtmp.Serve(c.ctx, rtmpServer, c.receive, slog.New(slog.DiscardHandler)) })
	c.running.Go(func() { srtServer.Serve(c.receive) })
	c.running.Go(func() {
		c.serveHTTP(whipServer, func(w http.ResponseWriter, r *http.Request) { c.answer(w, r, "recvonly") })
	})
	urls := []string{
		fmt.Sprintf("rtmp://%s/live/key", rtmpServer.Addr()),
		fmt.Sprintf("srt://%s?streamid=publish:live:key", srtServer.Addr()),
		fmt.Sprintf("http://%s/whip", whipServer.Addr()),
	}
	c.open(perRoom*min(len(c.rooms), 4), func(ctx context.Context, i int) error {
		path := fmt.Sprintf("/v1/rooms/%s/destinations/d%d", c.rooms[i/perRoom], i)
		return c.owner.do(ctx, "PUT", path, fmt.Sprintf(`{"url":%q}`, urls[i%len(urls)])).err()
	})
	c.awaitMetric("sluice_destinations", `state="live"`)
}

// receive is the server of a destination.
func (c *caller) receive(e bridge.Encoder) {
	r, err := e.Accept()
	if err != nil {
		return
	}
	c.keep(r)
	if c.stage == notReading {
		<-c.ctx.Done()
	}
	for err == nil {
		_, err = r.Read()
	}
}
