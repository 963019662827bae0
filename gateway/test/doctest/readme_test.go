//go:build e2e && linux

package doctest

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const demo = local + "/v1/rooms/demo"

// debianFFmpeg makes the rest of a script use the distribution's ffmpeg.
const debianFFmpeg = "PATH=" + systemPath + "\n"

func TestManualREADME(t *testing.T) {
	p := openPage(t, "README.md")
	p.skip("go test", "it would run this test")

	// Two blocks run in the checkout.
	// Only the caches of Go are shared, and sluice is not on PATH beforehand.
	goEnv, err := exec.Command("go", "env", "GOROOT", "GOCACHE", "GOMODCACHE", "GOFLAGS").Output()
	if err != nil {
		t.Fatal(err)
	}
	v := strings.Split(string(goEnv), "\n")
	p.env = append(p.env, "GOCACHE="+v[1], "GOMODCACHE="+v[2], "GOFLAGS="+v[3], "GOROOT="+v[0], "CHECKOUT="+gatewaytest.Root(t))
	const inCheckout = `PATH=$GOROOT/bin:${PATH#*:}; export SLUICE_DATA=$HOME/data; go telemetry off; cd "$CHECKOUT"` + "\n"
	node := p.node(inCheckout + p.take("sh", "go run"))

	whip, rtmp := p.take("sh", "-f whip"), debianFFmpeg+p.take("sh", "-f flv")
	publishAndPlay := func(command, key string) {
		t.Helper()
		ffmpeg := p.spawn(command)
		p.awaitLive(demo, key, "H264", "opus")
		p.offer(201, local+"/whep/demo", "")
		ffmpeg.stop()
		p.poll(local+"/v1/rooms", key, "no live room", func(body string) bool { return !strings.Contains(body, `"live":true`) })
	}
	publishAndPlay(whip, "")
	publishAndPlay(rtmp, "")
	for _, path := range []string{"/publish/demo", "/play/demo", "/meet/demo", "/recordings/demo", "/admin"} {
		p.call(200, "GET", local+path, "", "")
	}
	node.stop()

	p.serve("sluice init")
	key := p.value("cat admin.txt")
	secret := regexp.MustCompile(`sluicekey_demo_[\w-]+`).FindString(p.run(exportToken, `"public":true`, `"secret":`))
	p.run("sluice doctor", `ok +media`, `ok +ffmpeg`)
	p.offer(401, local+"/whip/demo", "")
	publishAndPlay(strings.Replace(whip, "-f whip", "-f whip -authorization "+secret, 1), key)
	publishAndPlay(strings.Replace(rtmp, "/demo", "/demo/"+secret, 1), key)

	// The secured node keeps running, as it would for a reader.
	p.spawn(inCheckout+p.take("sh", "scripts/cluster")).await("Ctrl-C stops all three", blockTimeout)
	p.call(200, "GET", "http://127.0.0.1:8081/publish/demo", "", "")
	p.run("cluster drain", "drained")
	p.call(503, "GET", "http://127.0.0.1:8081/readyz", "", "")
	p.offer(201, "http://127.0.0.1:8082/whip/demo", "")
}

func TestManualConcepts(t *testing.T) {
	p := openPage(t, "docs/concepts.md")
	p.sh("sluice init")
	p.serve(serveConfig)
	p.run(exportToken)
}
