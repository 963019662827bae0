//go:build e2e

package limits_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// One address claims many identities. Time stands still, so that no limit refills.
func sharedMessageRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := events.NewHub(events.Config{})
		send := func(room, address, identity string) error {
			var guest access.Principal
			guest.Identity, guest.Claimed = identity, true
			_, err := hub.Send(room, events.Draft{Text: "hello", Sender: guest.Sender(netip.MustParseAddr(address))})
			return err
		}
		const accepted = 1000 + 500 - 63 // the address's burst and what the room spares, where first messages count for both
		for i := range 63 * 50 {
			if err := send("loud", "192.0.2.1", fmt.Sprint("guest", i%63)); (err == nil) != (i < accepted) {
				t.Fatalf("message %d: got %v, want only the first %d accepted", i, err, accepted)
			}
		}
		for room, address := range map[string]string{"loud": "192.0.2.2", "quiet": "192.0.2.1"} {
			if err := send(room, address, "ann"); err != nil {
				t.Errorf("%s in %s: %v", address, room, err)
			}
		}
	})
}

// Senders fill the logs of rooms that were never created, with text that needs escapes.
func sharedEventLogMemory(t *testing.T) {
	hub := events.NewHub(events.Config{})
	send := func(room, sender, text string) {
		t.Helper()
		if _, err := hub.Send(room, events.Draft{Text: text, Sender: sender}); err != nil {
			t.Fatal(err)
		}
	}
	send("quiet", "ann", "before")
	const rooms, each = 150, 10
	for i := range rooms * each {
		send(fmt.Sprint("loud", i/each), fmt.Sprint("mallory", i/each%3), strings.Repeat("\x01", events.MaxText))
	}
	send("quiet", "ann", "after")
	send("new", "bob", "hello")
	kept := 0
	for i := range rooms {
		state, _ := hub.State(fmt.Sprint("loud", i))
		kept += len(state.Messages)
	}
	if state, _ := hub.State("quiet"); len(state.Messages) != 2 || kept == rooms*each {
		t.Errorf("got %d messages in the other room and %d of the flood, want 2 and fewer than %d", len(state.Messages), kept, rooms*each)
	}
}

// A publisher writes to a channel that nothing reads.
func sharedSCTPBuffers(t *testing.T) {
	n := fixture.Start(t, fixture.WithKeys(t))
	publish := func(room string) fixture.DataClient {
		c := fixture.ConnectData(t, n.LocalURL()+"/whip/"+room, fixture.Mint(t, fixture.ClaimsWith("host", room, auth.Publish)), 10)
		c.Await(webrtc.DataChannelStateOpen)
		return c
	}
	loud, quiet := publish("loud"), publish("quiet")
	unread, err := loud.PC.CreateDataChannel("", &webrtc.DataChannelInit{Negotiated: new(true), ID: new(uint16(100))})
	if err != nil {
		t.Fatal(err)
	}
	for range 2000 {
		_ = unread.SendText("x") // fails once the channel has closed
	}
	loud.Await(webrtc.DataChannelStateClosed)
	quiet.Say("hello")
	quiet.WantMessage("hello")
}
