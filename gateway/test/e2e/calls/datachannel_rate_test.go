//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const maxMessageLag = 500 * time.Millisecond

// TestDataChannelThroughput runs in virtual time, where a slow machine cannot make a queue
// overflow or a timer expire. TestE2EDataChannelFigures sends the same in real time.
func TestDataChannelThroughput(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		if lag := floodDataChannels(t); lag > maxMessageLag {
			t.Errorf("got the last message %v late, want at most %v", lag, maxMessageLag)
		}
	})
}

// floodDataChannels checks that a room carries 1,000 messages a second to data channels on its
// owner and on an edge, in one order, while another client does not read. It returns how late
// the last one arrived.
func floodDataChannels(t *testing.T) time.Duration {
	t.Helper()
	const senders, perSecond, seconds = 20, 1000, 10
	const total = perSecond * seconds
	owner, edge := fixture.StartEdgeRoom(t)
	clients := make([]fixture.DataClient, senders)
	for i := range clients {
		clients[i] = fixture.ViewDataOn(t, []fixture.Node{owner, edge}[i%2], 2*total)
		clients[i].Next("pong")
	}
	stalled := fixture.ViewDataOn(t, edge, 0)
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
	late := fixture.ViewDataOn(t, edge, 100)
	stalled.Next("messages.missed")
	for _, text := range order[total-50:] {
		late.WantMessage(text)
		stalled.WantMessage(text)
	}
	if state := stalled.PC.ConnectionState(); state != webrtc.PeerConnectionStateConnected {
		t.Errorf("the stalled client is %v", state)
	}
	return lag
}
