//go:build long

package calls_test

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// startEdgeRoom returns the owner of the live room demo and an edge.
func startEdgeRoom(t *testing.T) (owner, edge fixture.Node) {
	t.Helper()
	nodes := fixture.StartNodes(t, 2, fixture.WithRelayAlways)
	gatewaytest.Publish(t, nodes[0].LocalURL(), "demo", 10, fixture.CodecNamed(t, "opus"))
	fixture.WaitLive(t, nodes[0].LocalURL(), "demo")
	if nodes[0].OwnerOf("demo") == nodes[0].Name() {
		return nodes[0], nodes[1]
	}
	return nodes[1], nodes[0]
}

// viewDataOn opens a viewer's data channel on the given node.
func viewDataOn(t *testing.T, n fixture.Node, capacity int) fixture.DataClient {
	t.Helper()
	c := fixture.ConnectData(t, n.LocalURL()+"/whep/demo", "", capacity)
	if !strings.HasPrefix(c.Location, "/s/"+n.Name()+".") {
		t.Fatalf("the session %s is not on %s", c.Location, n.Name())
	}
	c.Send(`{"type":"ping"}`)
	return c
}

// Data channels and participants keep their messages and their order while the room
// moves back and forth.
func TestDataChannelsSurviveMoves(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		from, to := startEdgeRoom(t)
		a, b := viewDataOn(t, from, 1000), viewDataOn(t, to, 1000)
		b.Send(`{"type":"message"}`)
		b.WantProblem("field-invalid")
		ann := fixture.OpenRoomTab(t, from, "", fixture.TabQuery("ann")+`&state={"hand":true}`)
		for round := range 6 {
			fixture.OpenRoomTab(t, to, "", fixture.TabQuery("bob"))
			if r := from.DoJSON(t, "POST", "/v1/rooms/demo/move", "", `{"to":"`+to.Name()+`"}`); r.StatusCode != http.StatusOK {
				t.Fatalf("got %d %s", r.StatusCode, r.Body)
			}
			for i, c := range []fixture.DataClient{a, b} {
				text := fmt.Sprint(round, i)
				c.Say(text)
				for _, c := range []fixture.DataClient{a, b} {
					f := c.Next("")
					for ; f.Type == "ack" || f.Type == "pong"; f = c.Next("") {
					}
					if f.Data.Text != text {
						t.Fatalf("got %s, want the message %q", f.Text, text)
					}
				}
			}
			from.DoJSON(t, "POST", "/v1/rooms/demo/messages"+fixture.TabQuery("bob"), "", `{"text":"while away","to":"`+ann.ID+`"}`)
			again := fixture.OpenRoomTab(t, from, "", fixture.TabQuery("ann"))
			if snapshot := again.Next("snapshot"); again.ID != ann.ID || !strings.Contains(snapshot.Text, `"state":{"hand":true}`) {
				t.Fatalf("%s came back as %s to %s", ann.ID, again.ID, snapshot.Text)
			}
			again.WantMessage("while away")
			from, to = to, from
		}
		late := viewDataOn(t, to, 1000)
		late.WantMessage("0 0")
		late.WantMessage("0 1")
	})
}

// Characters that JSON encoders escape count once on an edge, as they do on the owner.
func TestDataChannelBodyLimitOnEdge(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		_, edge := startEdgeRoom(t)
		c := viewDataOn(t, edge, 10)
		c.Send(`{"type":"message","text":"markup","body":"` + strings.Repeat("<", events.MaxBody-2) + `"}`)
		c.Next("ack")
	})
}

// A room carries 1,000 messages a second to data channels on its owner and on an edge, in
// one order, while another client does not read.
func TestDataChannelThroughput(t *testing.T) {
	const senders, perSecond, seconds = 20, 1000, 10
	const total = perSecond * seconds
	owner, edge := startEdgeRoom(t)
	clients := make([]fixture.DataClient, senders)
	for i := range clients {
		clients[i] = viewDataOn(t, []fixture.Node{owner, edge}[i%2], 2*total)
		clients[i].Next("pong")
	}
	stalled := viewDataOn(t, edge, 0)
	stalled.Next("pong")

	padding := strings.Repeat("x", 200) // the stalled client's buffers must overflow
	start := time.Now()
	// After a stall, catching up at once would exceed the room's burst and the log's buffer.
	// So limit both the burst and the messages in flight; lost time counts as lag.
	const window = 500
	pace := rate.NewLimiter(perSecond, window)
	arrived := func(count int) func() bool { // with the replies among them
		return func() bool {
			return !slices.ContainsFunc(clients, func(c fixture.DataClient) bool { return len(c.Frames) < count+count/senders })
		}
	}
	defer func() {
		for i, c := range clients {
			if t.Failed() {
				t.Logf("client %d is %v and has %v", i, c.Channel.ReadyState(), c.CountFrames())
			}
		}
	}()
	for n := range total {
		time.Sleep(time.Until(start.Add(time.Duration(n) * time.Second / perSecond)))
		testwait.Eventually(t, "earlier messages and replies", arrived(n-window))
		if err := pace.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := clients[n%senders].Channel.SendText(fmt.Sprintf(`{"type":"message","text":"%d","body":%q}`, n, padding)); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Eventually(t, "all messages and replies", arrived(total))
	lag := time.Since(start) - seconds*time.Second
	t.Logf("%d messages reached %d channels; the last one %v after it was due", total, senders, lag.Round(time.Millisecond))
	if lag > testwait.Limit(500*time.Millisecond) {
		t.Errorf("want it within 500 ms")
	}

	order, next := make([]string, total), make([]int, senders)
	for i := range order {
		order[i] = clients[0].Next("message").Data.Text
		n, err := strconv.Atoi(order[i])
		if err != nil || n/senders != next[n%senders] {
			t.Fatalf("message %q overtook another of its sender", order[i])
		}
		next[n%senders]++
	}
	for _, c := range clients[1:] {
		for _, text := range order {
			c.WantMessage(text)
		}
	}
	late := viewDataOn(t, edge, 100)
	stalled.Next("messages.missed")
	for _, text := range order[total-50:] {
		late.WantMessage(text)
		stalled.WantMessage(text)
	}
	if state := stalled.PC.ConnectionState(); state != webrtc.PeerConnectionStateConnected {
		t.Errorf("the stalled client is %v", state)
	}
}
