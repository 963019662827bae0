//go:build e2e && long && linux

package doctest

import (
	"regexp"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestManualHLS(t *testing.T) {
	p := openPage(t, "docs/hls.md", "Turn HLS on", "Captions", "Access")
	key := p.startSecured()
	p.publishRTMP("show", p.run("--hls"), key)
	p.sh("sluice rooms show show --json | jq -r .urls.hls", local+"/hls/show/index.m3u8")
	p.run("show.mp4")
	p.sh("ffprobe show.mp4 2>&1", "Video: h264", "Audio: aac")
	p.run("--captions")
	p.awaitBody(local+"/hls/show/index.m3u8", "", `LANGUAGE="en"`)

	p.sh("sluice rooms update show --no-public; TOKEN=" + key)
	url := regexp.MustCompile(`http://[^"]+\?key=[^"]+`).FindString(p.run("ttl=", `"expires":"`))
	p.sh("ffprobe '"+url+"' 2>&1", "Video: h264", "Audio: aac")
}

func TestManualCDN(t *testing.T) {
	p := openPage(t, "docs/cdn.md")
	p.node("sluice")
	p.call(201, "POST", local+"/v1/rooms", "", `{"name":"show","hls":true}`)
	p.publish(local, "show", "none")
	p.sh("chmod o+x . ..; ln -s '" + gatewaytest.Root(t) + "/deploy' deploy")
	p.start("nginx -p")
	p.awaitBody("http://localhost:8081/hls/show/index.m3u8", "", "#EXTM3U")
	p.run("x-cache", "HIT")
}
