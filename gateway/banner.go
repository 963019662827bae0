package gateway

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/ffmpegcmd"
	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/internal/room/sessioninfo"
)

// Announce writes the startup banner to w: the node's listen addresses and examples of
// how to publish and play.
func (g *Gateway) Announce(w io.Writer) error {
	token := "YOUR-TOKEN"
	if !g.access.Enabled() {
		token = "anything" // OBS requires one even if the node does not
	}
	ffmpeg := strings.Join(ffmpegcmd.Publish("FILE", token, g.url+"/whip/demo"), " ")
	firefox := sessioninfo.LoopbackRemedy(g.media.Sessions)
	if firefox != "" {
		firefox = "Firefox  does not use loopback for media: it " + firefox + "\n"
	}
	library := ""
	if source := g.cfg.hlsjsSource(); source != hlsjs.Embedded {
		library = "HLS      " + hlsjs.Describe(source) + "\n"
	}
	others := ""
	if g.rtmpURL != "" {
		others += "RTMP     " + g.rtmpURL + "/demo/" + token + "  (OBS: Service Custom, Server " + g.rtmpURL + "/demo, Stream Key " + token + ")\n"
	}
	if g.srtURL != "" {
		others += "SRT      " + g.srtURL + "?streamid=publish:demo:" + token + "\n"
	}
	if g.rtspURL != "" {
		others += "RTSP     " + g.rtspURL + "/demo  (plays a room that has rtsp set)\n"
	}
	_, err := fmt.Fprintf(w, `%-8s %s  (WHIP, WHEP, control API, pages)
media    %s  (UDP and TCP)
TURN     %s
admin    %s  (metrics, health, pprof; no pages)
publish  %s/whip/demo  (page %[6]s/publish/demo)
play     %[6]s/whep/demo  (page %[6]s/play/demo)
meet     %[6]s/meet/demo  (ringing: %[6]s/call)
OBS      Settings, Stream: Service WHIP, Server %[6]s/whip/demo, Bearer Token %[7]s
ffmpeg   %[8]s
%[11]sdoctor   sluice doctor %[6]s  (run on a client that receives no video to find the cause)
%[9]s%[10]s
Start at %[6]s/ for a new broadcast or meeting. Rooms and analytics: %[6]s/admin
`, g.cfg.scheme(), g.http.Addr(), g.MediaAddr(), g.turn, cmp.Or(g.http.AdminAddr(), "off"), g.url, token, ffmpeg, library, firefox, others)
	return err
}
