//go:build e2e && linux

package doctest

import (
	"os/exec"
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

	// The block runs in the checkout.
	// Only the caches of Go are shared, and sluice is not on PATH beforehand.
	goEnv, err := exec.Command("go", "env", "GOROOT", "GOCACHE", "GOMODCACHE", "GOFLAGS").Output()
	if err != nil {
		t.Fatal(err)
	}
	v := strings.Split(string(goEnv), "\n")
	p.env = append(p.env, "GOCACHE="+v[1], "GOMODCACHE="+v[2], "GOFLAGS="+v[3], "GOROOT="+v[0], "CHECKOUT="+gatewaytest.Root(t))
	node := p.node(`PATH=$GOROOT/bin:${PATH#*:}; export SLUICE_DATA=$HOME/data; go telemetry off; cd "$CHECKOUT"` + "\n" + p.take("sh", "go run"))

	publish := debianFFmpeg + p.take("sh", "ffmpeg")
	ffmpeg := p.spawn(publish)
	p.awaitLive(demo, "", "H264", "opus")
	p.offer(201, local+"/whep/demo", "")
	for _, path := range []string{"/publish/demo", "/play/demo", "/meet/demo", "/recordings/demo", "/admin"} {
		p.call(200, "GET", local+path, "", "")
	}
	ffmpeg.stop()
	node.stop()

	p.serve("sluice init")
	key := p.value("cat admin.txt")
	p.run(exportToken)
	p.sh("sluice rooms create demo --public")
	p.run("sluice doctor", `ok +media`, `ok +ffmpeg`)
	p.offer(401, local+"/whip/demo", "")
	p.spawn(strings.Replace(publish, "/demo", "/demo/"+key, 1))
	p.awaitLive(demo, key, "H264", "opus")
	p.offer(201, local+"/whep/demo", "")
}

func TestManualConcepts(t *testing.T) {
	p := openPage(t, "docs/concepts.md")
	p.sh("sluice init")
	p.serve(serveConfig)
	p.run(exportToken)
}
