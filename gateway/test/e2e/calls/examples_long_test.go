//go:build e2e && long && linux

package calls_test

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestE2EExampleCall(t *testing.T) {
	node, b := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{}), gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	site := serveSite(t, nil, readExample(t, "examples/call/index.html", node.URL))
	ann, bob := openSite(b, site), openSite(b, site)
	pages := map[string]harness.Page{"Ann": ann, "Bob": bob}
	for name, p := range pages {
		p.Fill("#name", name)
		p.Click("#join")
	}
	checkCall(t, pages)
	ann.Click("#audio")
	bob.WaitText("#videos", "Ann (muted)")
	bob.SaveScreenshot("example-call")
	ann.Click("#share")
	waitVideos(bob, 3)
	ann.Click("#leave")
	waitVideos(ann, 0)
	waitVideos(bob, 1)
}

// startBackend builds and runs examples/backend, and returns its URL.
func startBackend(t *testing.T, node, keyFile string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "backend")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "github.com/sluicemedia/sluice/examples/backend").CombinedOutput(); err != nil {
		t.Fatalf("build: %v: %s", err, out)
	}
	return startServer(t, exec.CommandContext(t.Context(), program, "-listen", "127.0.0.1:0", "-server", node, "-key-file", keyFile))
}

func TestE2EExampleBackend(t *testing.T) {
	flags := signingKeyFlags(t)
	node, b := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags}), gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	site := startBackend(t, node.URL, flags[1])
	host := openSite(b, site)
	host.NavigateBy(`q('button').click()`)
	var link string
	host.Run(`location.href`, &link)
	for _, p := range []harness.Page{host, openSite(b, link)} {
		waitVideos(p, 2)
		p.WaitDecoding()
		harness.CheckNoPageErrors(t, p.Page)
	}
	harness.RequestWithToken(t, http.MethodPost, site+"/rooms/meeting-*/tokens?user=cy", "", "", http.StatusNotFound)
	harness.RequestWithToken(t, http.MethodPost, link+"/tokens", "", "", http.StatusBadRequest)
	token := harness.RequestWithToken(t, http.MethodPost, link+"/tokens?user=cy", "", "", http.StatusOK)
	harness.RequestWithToken(t, http.MethodPost, node.URL+"/v1/rooms/other/join", string(token), "{}", http.StatusForbidden)
}
