package gateway_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// roomFrame is an event or a reply, from a data channel or a WebSocket.
type roomFrame struct {
	Type, Ref string
	Seq       uint64
	Data      struct {
		events.Message
		Participant, Cause string
		State              any // an object for a participant, a string in quality.changed
	}
	Problem struct{ Type string }
	text    string
}

// frameQueue holds the frames that a client has received.
type frameQueue struct {
	t      *testing.T
	frames chan string
}

// next skips to the next frame of a type and decodes it.
func (q frameQueue) next(kind string) roomFrame {
	q.t.Helper()
	for {
		var f roomFrame
		var open bool
		select {
		case f.text, open = <-q.frames:
		case <-time.After(testwait.HangGuard):
		}
		if !open {
			q.t.Fatalf("no %s arrived", kind)
		}
		if err := json.Unmarshal([]byte(f.text), &f); err != nil {
			q.t.Fatalf("%s: %v", f.text, err)
		}
		if f.Type == kind || kind == "" {
			return f
		}
	}
}

func (q frameQueue) wantMessage(text string) roomFrame {
	q.t.Helper()
	f := q.next("message")
	if f.Data.Text != text {
		q.t.Fatalf("got %s, want the message %q", f.text, text)
	}
	return f
}

func (q frameQueue) wantProblem(name string) {
	q.t.Helper()
	if f := q.next("error"); f.Problem.Type != "/problems/"+name {
		q.t.Fatalf("got %s, want %s", f.text, name)
	}
}

// dataClient is a WHIP or WHEP session with a data channel.
type dataClient struct {
	frameQueue
	pc       *webrtc.PeerConnection
	channel  *webrtc.DataChannel
	location string
}

// connectData opens a session with an audio section and a data channel. The client stops
// reading while it has capacity frames queued.
func connectData(t *testing.T, url, token string, capacity int) dataClient {
	t.Helper()
	settings := sim.Settings(t)
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetIPFilter(net.IP.IsLoopback)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pc.GracefulClose() }) // the node may have closed it
	c := dataClient{frameQueue: frameQueue{t, make(chan string, capacity)}, pc: pc}
	if c.channel, err = pc.CreateDataChannel("chat", nil); err != nil {
		t.Fatal(err)
	}
	c.channel.OnMessage(func(m webrtc.DataChannelMessage) {
		select {
		case c.frames <- string(m.Data):
		case <-t.Context().Done():
		}
	})
	if _, err := pc.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio); err != nil {
		t.Fatal(err)
	}
	var s interface{ Location() string }
	if strings.Contains(url, "/whip/") {
		s, err = (&whip.Client{URL: url, Token: token, HTTP: sim.Client(t)}).Publish(t.Context(), pc)
	} else {
		s, err = (&whep.Client{URL: url, Token: token, HTTP: sim.Client(t)}).Play(t.Context(), pc)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.location = pathOf(t, s.Location())
	return c
}

func (c dataClient) await(state webrtc.DataChannelState) {
	c.t.Helper()
	testwait.Eventually(c.t, "the channel is "+state.String(), func() bool { return c.channel.ReadyState() == state })
}

func (c dataClient) send(command string) {
	c.t.Helper()
	c.await(webrtc.DataChannelStateOpen)
	if err := c.channel.SendText(command); err != nil {
		c.t.Fatal(err)
	}
}

func (c dataClient) say(text string) { c.send(fmt.Sprintf(`{"type":"message","text":%q}`, text)) }

func TestDataChannelsCarryMessages(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	chair := mint(t, claimsWith("chair", "demo", auth.Publish))
	first := b.call("", "POST", "/v1/rooms/demo/messages", chair, `{"text":"history"}`)
	publisher := connectData(t, b.n.LocalURL()+"/whip/demo", chair, 1000)
	if got := publisher.wantMessage("history"); got.text != first.Body {
		t.Errorf("got %s, want %s", got.text, first.Body)
	}
	publisher.say("from the publisher")
	publisher.wantMessage("from the publisher")

	viewer := connectData(t, b.n.LocalURL()+"/whep/demo", b.guest("ann"), 1000)
	viewer.wantMessage("history")
	if got := viewer.wantMessage("from the publisher").Data; got.Identity != "chair" || got.Claimed {
		t.Errorf("got %+v, want the proved identity chair", got)
	}
	viewer.send(`{"type":"message","ref":"1","text":"from the viewer"}`)
	got := publisher.wantMessage("from the viewer")
	if ack := viewer.next("ack"); ack.Ref != "1" || ack.Seq != got.Seq || got.Data.Identity != "ann" || !got.Data.Claimed {
		t.Errorf("got %s and %s", ack.text, got.text)
	}
	b.wantText(b.call("", "GET", "/v1/rooms/demo/messages", chair, ""), "from the publisher", "from the viewer")
	b.n.wantMetrics(t, "sluice_data_channels 2")

	for command, problem := range map[string]string{
		``: "json-malformed", `{"type":"message","text":"x","identity":"chair"}`: "json-malformed", `{"type":"message"}`: "field-invalid",
		`{"type":"message","text":"x","to":"someone"}`: "not-a-participant", `{"type":"state","state":{}}`: "not-a-participant",
	} {
		viewer.send(command)
		viewer.wantProblem(problem)
	}

	b.set(`{"password":"another password"}`)
	viewer.say("after the password changed")
	if f := viewer.next("error"); !strings.Contains(f.text, `"status":401`) {
		t.Errorf("got %s, want 401", f.text)
	}
	b.n.revoke(t, "all-admin-key", `{"identity":"chair"}`)
	publisher.await(webrtc.DataChannelStateClosed)
	b.n.waitMetric(t, "sluice_data_channels 1")
}

// A sender has one rate limit, whichever way its messages take.
func TestDataChannelSharesRateLimit(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	token := b.guest("ann")
	c := connectData(t, b.n.LocalURL()+"/whep/demo", token, 10_000)
	c.await(webrtc.DataChannelStateOpen)
	start, accepted := time.Now(), 0
	for range 55 {
		b.call("", "POST", "/v1/rooms/demo/messages", token, `{"text":"x"}`)
	}
	for range 55 {
		c.say("x")
	}
	for replies := 0; replies < 55; {
		switch f := c.next(""); cmp.Or(f.Problem.Type, f.Type) {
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
			_ = c.channel.SendText(`{"type":"ping"}`) // fails once the channel is closed
		}
		return c.channel.ReadyState() == webrtc.DataChannelStateClosed
	})
}

func TestPublicViewerGetsNoDataChannel(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	b.n.createRoom(t, "all-admin-key", `{"name":"open","public":true,"wait":true}`)
	c := connectData(t, b.n.LocalURL()+"/whep/open", "", 1)
	if answer := c.pc.RemoteDescription().SDP; !strings.Contains(answer, "m=application 0 ") {
		t.Errorf("the answer is\n%s", answer)
	}
	testwait.Eventually(t, "the viewer connects", func() bool { return c.pc.ConnectionState() == webrtc.PeerConnectionStateConnected })
}
