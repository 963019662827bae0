//go:build e2e && long && linux

package doctest

import "testing"

// Nobody watches or publishes in these tests, so the node opens no connection.

func TestManualSources(t *testing.T) {
	p := openPage(t, "docs/sources.md")
	p.initialize()
	node := p.serveWith("dial-allow")
	p.sh("echo 'p@ss#word' > camera.txt")
	p.run("sources set", "rtsp://192.168.1.20:554", "on-demand", "idle")
	node.stop()
	p.run("> secret.key")
	p.serveWith("secret-key-file")
	p.sh("sluice rooms sources show yard main", "on-demand")
}

func TestManualDestinations(t *testing.T) {
	p := openPage(t, "docs/destinations.md")
	p.skip("youtube", "it needs the platforms")
	p.sh("export SLUICE_DIAL_ALLOW=127.0.0.1/32")
	p.startSecured()
	p.sh("sluice rooms create studio && sluice rooms destinations set studio twitch rtmp://127.0.0.1/app")
	p.run("destinations list", "rtmp://127.0.0.1:1935", "was deleted")
}
