//go:build e2e && long && linux

package client_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

const maxPlayerSize = 30_000 // bytes: bundled and gzipped, without hls.js

// installPackage makes a project of the files in some directories, and installs the npm package in it.
// run runs a shell script there, and returns its output.
func installPackage(t *testing.T, dirs ...string) (project string, run func(script string) string) {
	t.Helper()
	testenv.Tool(t, "npm")
	project = t.TempDir()
	for _, dir := range dirs {
		if err := os.CopyFS(project, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
	}
	// The builder gets links to the repository, so that it leaves dist/ alone.
	env := append(os.Environ(), "root="+gatewaytest.Root(t), "links="+t.TempDir(), "npm_config_audit=false", "npm_config_ignore_scripts=true")
	run = func(script string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir, cmd.Env = project, env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	run(`ln -s "$root/web" "$root/LICENSE" "$links"
		CGO_ENABLED=0 PLATFORMS=browser VERSION=1.2.3 go run -C "$root/scripts/distbuild" . "$links"
		npm install "$links/dist/sluice_1.2.3_client.tgz"`)
	return project, run
}

// The npm package works in a fresh Vite project without React, with and without hls.js.
func TestE2EPackage(t *testing.T) {
	project, run := installPackage(t, "testdata/vite")
	run(`test ! -e node_modules/hls.js
		test ! -e node_modules/@types/react
		test -z "$(grep -P '\]\((?!https:)' node_modules/@sluicemedia/client/README.md)"
		node --input-type=module -e 'import "@sluicemedia/client/react"'
		node --input-type=module -e 'import "@sluicemedia/client"'
		npm run build`)
	size, err := strconv.Atoi(run(`cat dist/assets/*.js | gzip | wc -c`))
	t.Logf("the bundled player has %d bytes gzipped", size)
	if err != nil || size > maxPlayerSize {
		t.Errorf("got %d bytes, %v, want at most %d", size, err, maxPlayerSize)
	}
	run(`mv dist without
		version=$(node -p 'require(process.env.root + "/web/package.json").dependencies["hls.js"]')
		npm install "hls.js@$version"
		sed -i s,client/player,client, main.ts
		npm run build`)

	node := startHLSNode(t)
	publish(t, nil, node)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, build := range [][2]string{{"without", "webrtc"}, {"dist", "hls"}} {
		site := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(project, build[0]))))
		t.Cleanup(site.Close)
		p := open(b, site.URL+"/#"+node)
		p.WaitText("p", "playing by "+build[1])
		p.Until(`q('video').getVideoPlaybackQuality().totalVideoFrames > 5 && !q('video').src.includes('m3u8') && customElements.get('sluice-player') !== undefined`)
		harness.CheckNoPageErrors(t, p.Page)
	}
}
