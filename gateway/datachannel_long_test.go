//go:build long

package gateway_test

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
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// startEdgeRoom returns the owner of the live room demo and an edge.
func startEdgeRoom(t *testing.T) (owner, edge node) {
	t.Helper()
	nodes := startNodes(t, 2, withRelayAlways)
	gatewaytest.Publish(t, nodes[0].LocalURL(), "demo", 10, codecNamed(t, "opus"))
	waitLive(t, nodes[0].LocalURL(), "demo")
	if nodes[0].OwnerOf("demo") == nodes[0].Name() {
		return nodes[0], nodes[1]
	}
	return nodes[1], nodes[0]
}

// viewDataOn opens a viewer's data channel on the given node.
func viewDataOn(t *testing.T, n node, capacity int) dataClient {
	t.Helper()
	c := connectData(t, n.LocalURL()+"/whep/demo", "", capacity)
	if !strings.HasPrefix(c.location, "/s/"+n.Name()+".") {
		t.Fatalf("the session %s is not on %s", c.location, n.Name())
	}
	c.send(`{"type":"ping"}`)
	return c
}

// countFrames empties the queue and counts its frames by type and problem.
func (q frameQueue) countFrames() map[string]int {
	counts := map[string]int{}
	for len(q.frames) > 0 {
		f := q.next("")
		counts[f.Type+f.Problem.Type]++
	}
	return counts
}

// Data channels and participants keep their messages and their order while the room
// moves back and forth.
func TestDataChannelsSurviveMoves(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		from, to := startEdgeRoom(t)
		a, b := viewDataOn(t, from, 1000), viewDataOn(t, to, 1000)
		b.send(`{"type":"message"}`)
		b.wantProblem("field-invalid")
		ann := openRoomTab(t, from, "", tabQuery("ann")+`&state={"hand":true}`)
		for round := range 6 {
			openRoomTab(t, to, "", tabQuery("bob"))
			if r := from.doJSON(t, "POST", "/v1/rooms/demo/move", "", `{"to":"`+to.Name()+`"}`); r.StatusCode != http.StatusOK {
				t.Fatalf("got %d %s", r.StatusCode, r.Body)
			}
			for i, c := range []dataClient{a, b} {
				text := fmt.Sprint(round, i)
				c.say(text)
				for _, c := range []dataClient{a, b} {
					f := c.next("")
					for ; f.Type == "ack" || f.Type == "pong"; f = c.next("") {
					}
					if f.Data.Text != text {
						t.Fatalf("got %s, want the message %q", f.text, text)
					}
				}
			}
			from.doJSON(t, "POST", "/v1/rooms/demo/messages"+tabQuery("bob"), "", `{"text":"while away","to":"`+ann.id+`"}`)
			again := openRoomTab(t, from, "", tabQuery("ann"))
			if snapshot := again.next("snapshot"); again.id != ann.id || !strings.Contains(snapshot.text, `"state":{"hand":true}`) {
				t.Fatalf("%s came back as %s to %s", ann.id, again.id, snapshot.text)
			}
			again.wantMessage("while away")
			from, to = to, from
		}
		late := viewDataOn(t, to, 1000)
		late.wantMessage("0 0")
		late.wantMessage("0 1")
	})
}

// Characters that JSON encoders escape count once on an edge, as they do on the owner.
func TestDataChannelBodyLimitOnEdge(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		_, edge := startEdgeRoom(t)
		c := viewDataOn(t, edge, 10)
		c.send(`{"type":"message","text":"markup","body":"` + strings.Repeat("<", events.MaxBody-2) + `"}`)
		c.next("ack")
	})
}

// A room carries 1,000 messages a second to data channels on its owner and on an edge, in
// one order, while another client does not read.
func TestDataChannelThroughput(t *testing.T) {
	const senders, perSecond, seconds = 20, 1000, 10
	const total = perSecond * seconds
	owner, edge := startEdgeRoom(t)
	clients := make([]dataClient, senders)
	for i := range clients {
		clients[i] = viewDataOn(t, []node{owner, edge}[i%2], 2*total)
		clients[i].next("pong")
	}
	stalled := viewDataOn(t, edge, 0)
	stalled.next("pong")

	padding := strings.Repeat("x", 200) // the stalled client's buffers must overflow
	start := time.Now()
	// After a stall, catching up at once would exceed the room's burst and the log's buffer.
	// So limit both the burst and the messages in flight; lost time counts as lag.
	const window = 500
	pace := rate.NewLimiter(perSecond, window)
	arrived := func(count int) func() bool { // with the replies among them
		return func() bool {
			return !slices.ContainsFunc(clients, func(c dataClient) bool { return len(c.frames) < count+count/senders })
		}
	}
	defer func() {
		for i, c := range clients {
			if t.Failed() {
				t.Logf("client %d is %v and has %v", i, c.channel.ReadyState(), c.countFrames())
			}
		}
	}()
	for n := range total {
		time.Sleep(time.Until(start.Add(time.Duration(n) * time.Second / perSecond)))
		testwait.Eventually(t, "earlier messages and replies", arrived(n-window))
		if err := pace.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := clients[n%senders].channel.SendText(fmt.Sprintf(`{"type":"message","text":"%d","body":%q}`, n, padding)); err != nil {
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
		order[i] = clients[0].next("message").Data.Text
		n, err := strconv.Atoi(order[i])
		if err != nil || n/senders != next[n%senders] {
			t.Fatalf("message %q overtook another of its sender", order[i])
		}
		next[n%senders]++
	}
	for _, c := range clients[1:] {
		for _, text := range order {
			c.wantMessage(text)
		}
	}
	late := viewDataOn(t, edge, 100)
	stalled.next("messages.missed")
	for _, text := range order[total-50:] {
		late.wantMessage(text)
		stalled.wantMessage(text)
	}
	if state := stalled.pc.ConnectionState(); state != webrtc.PeerConnectionStateConnected {
		t.Errorf("the stalled client is %v", state)
	}
}
