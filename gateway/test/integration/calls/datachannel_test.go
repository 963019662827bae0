//go:build e2e

package calls_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestDataChannelsCarryMessages(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		chair := fixture.Mint(t, fixture.ClaimsWith("chair", "demo", auth.Publish))
		first := b.Call("", "POST", "/v1/rooms/demo/messages", chair, `{"text":"history"}`)
		publisher := fixture.ConnectData(t, b.Node.LocalURL()+"/whip/demo", chair, 1000)
		if got := publisher.WantMessage("history"); got.Text != first.Body {
			t.Errorf("got %s, want %s", got.Text, first.Body)
		}
		publisher.Say("from the publisher")
		publisher.WantMessage("from the publisher")

		viewer := fixture.ConnectData(t, b.Node.LocalURL()+"/whep/demo", b.Guest("ann"), 1000)
		viewer.WantMessage("history")
		if got := viewer.WantMessage("from the publisher").Data; got.Identity != "chair" || got.Claimed {
			t.Errorf("got %+v, want the proved identity chair", got)
		}
		viewer.Send(`{"type":"message","ref":"1","text":"from the viewer"}`)
		got := publisher.WantMessage("from the viewer")
		if ack := viewer.Next("ack"); ack.Ref != "1" || ack.Seq != got.Seq || got.Data.Identity != "ann" || !got.Data.Claimed {
			t.Errorf("got %s and %s", ack.Text, got.Text)
		}
		b.WantText(b.Call("", "GET", "/v1/rooms/demo/messages", chair, ""), "from the publisher", "from the viewer")
		b.Node.WantMetrics(t, "sluice_data_channels 2")

		for command, problem := range map[string]string{
			``: "json-malformed", `{"type":"message","text":"x","identity":"chair"}`: "json-malformed", `{"type":"message"}`: "field-invalid",
			`{"type":"message","text":"x","to":"someone"}`: "not-a-participant", `{"type":"state","state":{}}`: "not-a-participant",
		} {
			viewer.Send(command)
			viewer.WantProblem(problem)
		}

		b.Set(`{"password":"another password"}`)
		viewer.Await(webrtc.DataChannelStateClosed)
		b.Node.WaitMetric(t, "sluice_data_channels 1")
		b.Node.Revoke(t, "all-admin-key", `{"identity":"chair"}`)
		publisher.Await(webrtc.DataChannelStateClosed)
		b.Node.WaitMetric(t, "sluice_data_channels 0")
	})
}

// A sender has one rate limit, whichever way its messages take.
func TestDataChannelSharesRateLimit(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		token := b.Guest("ann")
		c := fixture.ConnectData(t, b.Node.LocalURL()+"/whep/demo", token, 10_000)
		c.Await(webrtc.DataChannelStateOpen)
		start, accepted := time.Now(), 0
		for range 55 {
			b.Call("", "POST", "/v1/rooms/demo/messages", token, `{"text":"x"}`)
		}
		for range 55 {
			c.Say("x")
		}
		for replies := 0; replies < 55; {
			switch f := c.Next(""); cmp.Or(f.Problem.Type, f.Type) {
			case "ack":
				accepted++
				replies++
			case "/problems/too-many-messages":
				replies++
			}
		}
		if limit := 5 + int(20*time.Since(start).Seconds()); accepted > limit {
			t.Errorf("%d messages were accepted, want at most %d", accepted, limit)
		}
		testwait.Eventually(t, "a flood closes the channel", func() bool {
			for range 100 {
				_ = c.Channel.SendText(`{"type":"ping"}`) // fails once the channel is closed
			}
			return c.Channel.ReadyState() == webrtc.DataChannelStateClosed
		})
	})
}

func TestPublicViewerGetsNoDataChannel(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Node.CreateRoom(t, "all-admin-key", `{"name":"open","public":true,"wait":true}`)
		c := fixture.ConnectData(t, b.Node.LocalURL()+"/whep/open", "", 1)
		if answer := c.PC.RemoteDescription().SDP; !strings.Contains(answer, "m=application 0 ") {
			t.Errorf("the answer is\n%s", answer)
		}
		testwait.Eventually(t, "the viewer connects", func() bool { return c.PC.ConnectionState() == webrtc.PeerConnectionStateConnected })
	})
}
