package gateway

import (
	"cmp"
	"fmt"
	"io"

	"github.com/sluicemedia/sluice/gateway/internal/room/sessioninfo"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

// Announce writes the startup banner to w: the page to open, where to publish and play, and the
// addresses for media and metrics.
func (g *Gateway) Announce(w io.Writer) error {
	key := "any stream key"
	if g.access.Enabled() {
		key = "your stream key"
	}
	rtmp := "off  (--rtmp :1935 admits encoders without WHIP)"
	if g.rtmpURL != "" {
		rtmp = fmt.Sprintf("%s/demo  (for encoders without WHIP, with %s)", g.rtmpURL, key)
	} else if g.cfg.rtmpAddress() != "" && g.cfg.RTMP == autoRTMP {
		rtmp = "off  (port 1935 is in use; choose another with --rtmp)"
	}
	firefox := sessioninfo.LoopbackRemedy(g.media.Sessions)
	if firefox != "" {
		firefox = "; Firefox " + firefox
	}
	// Scripts find a node's ports in the last three lines, so their beginnings must not change.
	_, err := fmt.Fprintf(w, `open     %[1]s/  (new broadcast, meeting or camera; admin page: %[1]s/admin)
RTMP     %[2]s
play     %[1]s/whep/demo  (WHEP; in a browser: %[1]s/play/demo)
publish  %[1]s/whip/demo  (WHIP; from a browser: %[1]s/publish/demo)
media    %[3]s  (UDP and TCP%[4]s)
admin    %[5]s  (metrics, health, pprof; no pages)
`, g.url, rtmp, g.MediaAddr(), firefox, cmp.Or(g.http.AdminAddr(), "off"))
	return err
}

// logStart logs the addresses that the banner omits, and what the installation lacks.
func (g *Gateway) logStart() {
	g.log.Info("node started", "node", g.node.ID, "url", g.url, "media", g.MediaAddr(),
		"http", g.http.Addr().String(), "turn", g.turn.String(), "srt", cmp.Or(g.srtURL, "off"), "rtsp", cmp.Or(g.rtspURL, "off"))
	if g.cfg.Env.IsSimulated() {
		return
	}
	if _, err := g.ffmpeg.Path(); err != nil && g.cfg.missesFFmpeg() {
		g.log.Warn(ffmpeg.Consequences, "do", ffmpeg.RemedyFor(err), "error", err) //nolint:sloglint // a constant that the doctors share
	}
}
