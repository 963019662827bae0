//go:build e2e && long && linux

package client_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// serveWithNodeJS runs a server in a directory, and returns the URL that it prints.
func serveWithNodeJS(t *testing.T, dir string, args ...string) (url string) {
	t.Helper()
	cmd := exec.Command(gatewaytest.Tool(t, "node"), args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "NO_COLOR=1")
	server := gatewaytest.StartProcess(t, args[0], cmd, nil)
	address := regexp.MustCompile(`http://127\.0\.0\.1:\d+`)
	gatewaytest.Eventually(t, "the server prints its URL", func() bool {
		url = address.FindString(strings.Join(server.Output(), "\n"))
		return url != ""
	})
	return url
}

// The React example runs as its README says, with the npm package and the example's token server.
func TestE2EReactExample(t *testing.T) {
	examples := filepath.Join(gatewaytest.Root(t), "examples")
	project, run := installPackage(t, filepath.Join(examples, "react"), "testdata/react")
	secret := harness.WriteFileIn(t, t.TempDir(), "secret", []byte(fixture.SigningSecret+"\n"))
	s := harness.StartHLSShow(t, `"hls":false`, gatewaytest.BinaryOptions{Flags: []string{"--auth-key-file", secret}}, gatewaytest.BrowserOptions{})
	tokens := serveWithNodeJS(t, examples, "token-server/server.mjs", secret, "0")
	run(fmt.Sprintf(`sed -i s,http://127.0.0.1:8080,%s, backend.ts
		sed -i s,http://127.0.0.1:3000,%s, vite.config.js
		npm run build`, s.URL, tokens))
	site := serveWithNodeJS(t, project, "node_modules/.bin/vite", "--host", "127.0.0.1", "--port", "0")
	s.KeyedShow.Publish(t, "demo", "publish-key", 160)
	gatewaytest.Eventually(t, "demo is live", func() bool { return strings.Contains(s.Call("GET", "/v1/rooms", ""), `"live":true`) })

	for query, status := range map[string]int{"room=*&user=ann": http.StatusNotFound, "room=demo": http.StatusBadRequest} {
		harness.RequestWithToken(t, "POST", tokens+"/token?"+query, "", "", status)
	}
	token := harness.RequestWithToken(t, "POST", tokens+"/token?room=demo&user=ann", "", "", http.StatusOK)
	harness.RequestWithToken(t, "POST", s.URL+"/v1/rooms/team/join", string(token), "{}", http.StatusForbidden)

	checkOneOffer(t, open(s.Browser, site+"/busy.html"), "playing", "")
	checkOneOffer(t, open(s.Browser, site+"/busy.html?refused"), "failed", "Wrong password or token")
	checkCall(t, open(s.Browser, site), open(s.Browser, site))
}

// checkOneOffer checks that busy.html reaches a state with one offer, and keeps it through 50 more renders.
func checkOneOffer(t *testing.T, p harness.Page, state, notice string) {
	t.Helper()
	defer p.Close()
	p.WaitText("p", "Player: "+state)
	p.Until(fmt.Sprintf(`counts.renders > %v + 50`, p.Number(`counts.renders`)))
	p.WaitText("p", "Player: "+state)
	check(t, p, fmt.Sprintf(`%s.shadowRoot.querySelector('[part=notice]').innerText.includes(%q)`, element, notice))
	var got struct{ Mounts, Renders, Tokens, Offers int }
	p.Run(`counts`, &got)
	t.Logf("%s: %+v", state, got)
	if got.Mounts != 2 || got.Tokens != 1 || got.Offers != 1 {
		t.Errorf("%s: got %+v, want the two mounts of StrictMode, one token and one offer", state, got)
	}
	harness.CheckNoPageErrors(t, p.Page)
}

// checkCall checks that two users see each other, and that leaving releases every device and connection of the call.
func checkCall(t *testing.T, ann, bob harness.Page) {
	t.Helper()
	ann.Run(`((devices, open) => {
		window.cameras = [];
		devices.getUserMedia = async (constraints) => (cameras.push(await open.call(devices, constraints)), cameras.at(-1));
	})(navigator.mediaDevices, navigator.mediaDevices.getUserMedia)`, nil)
	const pictures = `[...document.querySelectorAll('.videos video')].filter((video) => video.videoWidth > 0).length`
	ann.Click("button")
	bob.Click("button")
	ann.Until(pictures + ` === 2 && cameras.length === 2 && cameras.filter((camera) => camera.active).length === 1`)
	bob.Until(pictures + ` === 2`)
	review(t, ann, "react-example")
	ann.Click("button")
	ann.Until(`!cameras.some((camera) => camera.active) && __probe.connections.filter((pc) => pc.signalingState !== 'closed').length === 1`)
	bob.Until(pictures + ` === 1`)
	harness.CheckNoPageErrors(t, ann.Page, bob.Page)
}
