//go:build e2e

package calls_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestSessionChangesPublication checks that the response's timestamp separates the frames of the
// two publications, which differ in their layer number.
func TestSessionChangesPublication(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		for layer, name := range []string{"ann", "bob"} {
			encoders := []*gatewaytest.Encoder{gatewaytest.FakeEncoder("", layer, 100)}
			gatewaytest.PublishClips(t, n.LocalURL()+"/whip/demo/"+name, gatewaytest.Way{}, gatewaytest.Senders(encoders, recordingtest.FakeAudio())...)
		}
		fixture.WaitPublications(t, n, "demo", 2)
		p := gatewaytest.Play(t, n.LocalURL()+"/whep/demo/ann?priority=1&"+fixture.BudgetQuery, gatewaytest.Way{})
		session := strings.TrimPrefix(p.Session.Location(), n.URL())
		seen := func() gatewaytest.Viewing { return p.Seen(time.Time{}, time.Now()) }
		testwait.Eventually(t, "ann is shown", func() bool { return len(seen().Frames) > 0 })
		for body, status := range map[string]int{
			`{"publication":"eve"}`: http.StatusConflict, `{"publication":"../bob"}`: http.StatusUnprocessableEntity,
			`{"priority":10}`: http.StatusUnprocessableEntity, `{"except":["ann"]}`: http.StatusUnprocessableEntity,
			`{"video":"no"}`: http.StatusBadRequest, `{"priority":2,"maxHeight":1}`: http.StatusOK,
		} {
			if got := n.DoJSON(t, "POST", session+"/layer", "", body); got.StatusCode != status {
				t.Errorf("%s: got %d %s, want %d", body, got.StatusCode, got.Body, status)
			}
		}
		var cut struct{ After *uint32 }
		if got := n.DoJSON(t, "POST", session+"/layer", "", `{"publication":"bob"}`); json.Unmarshal([]byte(got.Body), &cut) != nil || cut.After == nil {
			t.Fatalf("got %d %s", got.StatusCode, got.Body)
		}
		testwait.Eventually(t, "bob is shown", func() bool { return len(seen().Layers()) == 2 })
		for _, f := range seen().Frames {
			if isBob := f.Layer == 1; isBob != (int32(f.Timestamp-*cut.After) > 0) {
				t.Errorf("a frame of publication %d has the timestamp %d, and the cut is after %d", f.Layer, f.Timestamp, *cut.After)
			}
		}
		var status struct{ Publication string }
		n.Get(t, session+"/status", &status)
		if status.Publication != "bob" {
			t.Errorf("the session plays %q, want bob", status.Publication)
		}
	})
}

// TestCallInCluster checks that a budget's sessions meet on one node, and that speakers are
// reported before and after the room moves.
func TestCallInCluster(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) { c.Relay = "always" })
		talk := gatewaytest.Talk{Video: [][]byte{fixture.CodecNamed(t, "VP8").Frame(0, true)}, FrameLength: 200 * time.Millisecond, Speech: recordingtest.FakeAudio().Frames}
		ann := gatewaytest.PublishTalk(t, nodes[0].URL()+"/whip/demo/ann", gatewaytest.Way{}, talk)
		bob := gatewaytest.PublishTalk(t, nodes[0].URL()+"/whip/demo/bob", gatewaytest.Way{}, talk)
		fixture.WaitPublications(t, nodes[0], "demo", 2)
		ann.SetSpeaking(true)
		stream := fixture.OpenStream(t, sim.Client(t), nodes[1].URL()+"/v1/rooms/demo/events?transient=true")
		stream.WaitContaining(t, "speakers.changed", `"publications":["ann"]`)
		stream.Close()

		var placed []string
		for _, n := range nodes {
			location := gatewaytest.Play(t, n.URL()+"/whep/demo/ann?"+fixture.BudgetQuery, gatewaytest.Way{}).Session.Location()
			_, id, _ := strings.Cut(location, "/s/")
			placed = append(placed, id[:len("n1")])
		}
		if placed[0] != placed[1] {
			t.Errorf("the sessions of one budget are on the nodes %v", placed)
		}

		nodes[0].Drain(time.Minute)
		testwait.Eventually(t, "the room has moved", func() bool { return nodes[1].OwnerOf("demo") == "n2" })
		ann.SetSpeaking(false)
		bob.SetSpeaking(true)
		// A stream that opens before the room's log has arrived is closed, and its client reconnects.
		stream = fixture.OpenStream(t, sim.Client(t), nodes[1].URL()+"/v1/rooms/demo/events?transient=true")
		testwait.Eventually(t, "Bob speaks", func() bool {
			select {
			case e, open := <-stream.Events:
				if !open {
					stream = fixture.OpenStream(t, sim.Client(t), nodes[1].URL()+"/v1/rooms/demo/events?transient=true")
				}
				return e.Kind == "speakers.changed" && strings.Contains(e.Data, `"bob"`) || strings.Contains(e.Data, `"speakers":["bob"`)
			default:
				return false
			}
		})
	})
}

// Anonymous viewers cannot list a room, so they must not hear publications that they cannot name.
func TestSpeakerSessionNeedsToken(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	n.CreateRoom(t, "all-admin-key", `{"name":"demo","public":true,"wait":true}`)
	watch := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
	for _, c := range []struct {
		query   string
		headers []string
		status  int
	}{
		{"", nil, http.StatusCreated},
		{"&follow=speakers", nil, http.StatusUnauthorized},
		{"&follow=speakers", []string{"Authorization", "Bearer watch-key-1"}, http.StatusCreated},
	} {
		headers := append([]string{"Content-Type", "application/sdp"}, c.headers...)
		if got := n.Do(t, "POST", "/whep/demo?"+fixture.BudgetQuery+c.query, headers, watch); got.StatusCode != c.status {
			t.Errorf("%q with %q: got %d %s, want %d", c.query, c.headers, got.StatusCode, got.Body, c.status)
		}
	}
}
