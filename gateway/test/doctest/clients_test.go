//go:build e2e && long && linux

package doctest

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestManualEvents(t *testing.T) {
	p := openPage(t, "docs/clients.md", "Room events")
	key := p.useHTTPS()
	p.node("sluice")
	curl := p.start("curl -N")
	curl.await("event: snapshot", blockTimeout)
	p.call(201, "POST", public+"/v1/rooms/x/messages", key, `{"text":"hello"}`)
	curl.await(`"text":"hello"`, blockTimeout)
}

// TestManualAdaptation runs its block outside the machine, where the simulcast publisher is.
func TestManualAdaptation(t *testing.T) {
	p := openPage(t, "docs/clients.md", "Bandwidth adaptation")
	node := gatewaytest.Start(t)
	gatewaytest.PublishLayers(t, node.URL(), "demo", &gatewaytest.Layer{RID: "h", Width: 1280, Height: 720}, &gatewaytest.Layer{RID: "l", Width: 320, Height: 180})
	get := func(url string) string {
		out, _ := exec.Command("curl", "-s", url).Output() // the caller polls
		return string(out)
	}
	testwait.Eventually(t, "two layers", func() bool { return strings.Count(get(node.URL()+"/v1/rooms/demo/publications"), `"active":true`) == 2 })
	session := gatewaytest.View(t, node.URL(), "demo", gatewaytest.Codecs()...).Session.Location()
	lines := strings.Split(strings.TrimSpace(p.take("sh", "/layer")), "\n")
	if len(lines) != 3 {
		t.Fatalf("got %d commands, want 3", len(lines))
	}
	for _, step := range []struct {
		line int
		rid  string
	}{{0, "l"}, {2, "h"}, {1, "l"}} {
		if out, err := exec.Command("bash", "-c", "session="+session+"; "+lines[step.line]).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", lines[step.line], err, out)
		}
		testwait.Eventually(t, "layer "+step.rid, func() bool { return strings.Contains(get(session+"/status"), `"layer":{"rid":"`+step.rid) })
	}
}
