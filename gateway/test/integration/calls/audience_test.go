//go:build e2e

package calls_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// readUntilMessage returns the text of all frames up to the next message.
func readUntilMessage(q fixture.FrameQueue) (text string) {
	for {
		f := q.Next("")
		text += f.Text + "\n"
		if f.Type == "message" {
			return text
		}
	}
}

func TestViewerDoesNotLearnTheAudience(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const room = "/v1/rooms/demo"
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t), fixture.WithRelayAlways)
		nodes[0].CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
		token := func(identity string, can ...auth.Grant) string {
			return fixture.Mint(t, fixture.ClaimsWith(identity, "demo", can...))
		}
		host, eve := token("host", auth.Publish, auth.Subscribe), token("eve", auth.Subscribe)
		fixture.HLSPublish(t, nodes[0], "demo", host, fixture.HLSVideo())
		fixture.WaitPublications(t, nodes[0], "demo", 1)
		watch := func(n fixture.Node, identity string) {
			ticket := token(identity, auth.Subscribe)
			fixture.ConnectData(t, n.LocalURL()+"/whep/demo", ticket, 100)
			fixture.OpenRoomTab(t, n, ticket, fixture.TabQuery(identity)+`&state={"name":"secret"}`)
		}
		watch(nodes[0], "secret-early")

		owner := fixture.Room{T: t, Node: nodes[0]}
		seen := map[string]string{}
		streams := map[string]fixture.FrameQueue{}
		for name, n := range map[string]fixture.Node{"owner": nodes[0], "edge": nodes[1]} {
			streams["stream on the "+name] = fixture.OpenRoomTab(t, n, eve, fixture.TabQuery(name)).FrameQueue
			streams["data channel on the "+name] = fixture.ConnectData(t, n.LocalURL()+"/whep/demo", eve, 100).FrameQueue
		}
		listing := map[string]fixture.FrameQueue{
			"publisher": fixture.OpenRoomTab(t, nodes[2], host, fixture.TabQuery("host")).FrameQueue,
			"moderator": fixture.OpenRoomTab(t, nodes[2], token("chair", auth.Moderate), fixture.TabQuery("chair")).FrameQueue,
		}
		watch(nodes[1], "secret-late")
		time.Sleep(3 * time.Second)
		owner.Call("", "POST", room+"/messages", token("talker", auth.Subscribe), `{"text":"hello"}`)
		for name, n := range map[string]fixture.Node{"owner": nodes[0], "edge": nodes[1]} {
			streams["replay on the "+name] = fixture.OpenRoomTab(t, n, eve, fixture.TabQuery("replay-"+name)+"&last_event_id=0").FrameQueue
			b := fixture.Room{T: t, Node: n}
			seen["participants on the "+name] = b.Call("", "GET", room+"/participants", eve, "").Body
			seen["messages on the "+name] = b.Call("", "GET", room+"/messages", eve, "").Body
			b.Call("insufficient-scope", "GET", room+"/sessions", eve, "")
			b.Call("insufficient-scope", "GET", "/v1/presence?identity=secret-early", eve, "")
		}
		for name, q := range streams {
			seen[name] = readUntilMessage(q)
		}

		for name, text := range seen {
			if strings.Contains(text, "secret") {
				t.Errorf("%s: got a member of the audience in\n%s", name, text)
			}
			source, _, _ := strings.Cut(name, " on ")
			for _, want := range map[string][]string{
				"stream":       {`"host"`, `"chair"`, `"eve"`, `"talker"`, `"unlisted":1`, `"unlisted":2`},
				"replay":       {`"host"`, `"chair"`, `"eve"`, `"talker"`},
				"participants": {`"host"`, `"chair"`, `"eve"`},
				"messages":     {`"talker"`},
				"data channel": {`"talker"`},
			}[source] {
				if !strings.Contains(text, want) {
					t.Errorf("%s: got no %s in\n%s", name, want, text)
				}
			}
		}
		for name, q := range listing {
			if text := readUntilMessage(q); !strings.Contains(text, "secret-early") || !strings.Contains(text, "secret-late") {
				t.Errorf("the %s: got\n%s\nwant the whole audience", name, text)
			}
		}
	})
}
