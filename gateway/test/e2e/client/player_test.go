//go:build e2e && linux

package client_test

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	element = `q('sluice-player')`
	player  = element + `.player`
)

type browser interface {
	Open(url string, o gatewaytest.PageOptions) *gatewaytest.Page
}

func open(b browser, url string) harness.Page {
	return harness.Page{Page: b.Open(url, gatewaytest.PageOptions{})}
}

// serveExamples serves examples/player for a node, in a namespace unless that is nil. It adds
// blank.html and poster.svg.
func serveExamples(t *testing.T, ns *gatewaytest.Namespace, node string) string {
	t.Helper()
	files := fstest.MapFS{
		"blank.html": {Data: []byte(`<!doctype html><body>`)},
		"poster.svg": {Data: []byte(`<svg xmlns="http://www.w3.org/2000/svg" width="640" height="360"><path d="M0 0h640v360H0z" fill="wheat"/><circle cx="420" cy="260" r="170" fill="teal"/></svg>`)},
	}
	for _, name := range []string{"index.html", "custom.html"} {
		page, err := os.ReadFile(filepath.Join(gatewaytest.Root(t), "examples/player", name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = &fstest.MapFile{Data: bytes.ReplaceAll(page, []byte("http://127.0.0.1:8080"), []byte(node))}
	}
	server := httptest.NewUnstartedServer(http.FileServerFS(files))
	if ns != nil {
		_ = server.Listener.Close() // it was never used
		if err := ns.Do(func() (err error) { server.Listener, err = net.Listen("tcp", "127.0.0.1:0"); return err }); err != nil {
			t.Fatal(err)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

// publish sends H264 and Opus to the room "demo".
func publish(t *testing.T, ns *gatewaytest.Namespace, node string) {
	t.Helper()
	gatewaytest.StartFFmpeg(t, node+"/whip/demo", gatewaytest.FFmpegOptions{Size: "160x90", FPS: 10, GOP: 10, Bitrate: "80k", Namespace: ns})
}

// awaitPlaying waits until the page's element presents more frames by a protocol.
func awaitPlaying(p harness.Page, protocol string) {
	p.Until(fmt.Sprintf(`%[1]s?.state === 'playing' && %[1]s.protocol === %q`, player, protocol))
	p.Run(`(window.shown = 0, (function count() { if (++shown < 5) `+element+`.video.requestVideoFrameCallback(count); })())`, nil)
	p.Until(`shown === 5`)
}

func TestE2ESmokeElement(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	publish(t, nil, node.URL)
	p := open(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), serveExamples(t, nil, node.URL))
	awaitPlaying(p, "webrtc")
	p.Run(`void (window.first = `+player+`, document.body.prepend(`+element+`))`, nil)
	awaitPlaying(p, "webrtc")
	p.Until(`first === ` + player)
	session := p.Report().Session
	p.Run(element+`.remove()`, nil)
	p.Until(fmt.Sprintf(`first.state === 'closed' && (await (await fetch(%q)).json()).state === 'ended'`, session+"/status"))
	harness.CheckNoPageErrors(t, p.Page)
}
