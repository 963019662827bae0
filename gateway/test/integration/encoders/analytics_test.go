//go:build e2e

package encoders_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// The session is recorded once, by the room's owner.
func TestAnalytics(t *testing.T) {
	t.Parallel()
	for entry, name := range []string{"local", "forwarded"} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				nodes, tap := fixture.StartTappedNodes(t, 2, fixture.WithKeys(t), func(c *gateway.Config) { c.Open, c.RTMP = false, rtmpAddress(c.Node) })
				r := fixture.Room{T: t, Node: nodes[0]}
				r.Node.CreateRoom(t, admin, fixture.DemoRoomJSON)
				<-watch(t, r.Node, "H264").Up
				e := publish(t, nodes[entry], r.StreamKey().Secret, opus, h264)
				e.wantConnected(t, 10*time.Second, true)
				_ = e.Close()
				time.Sleep(5 * time.Second)
				started, ended := tap.Of(schema.SessionStarted), tap.Of(schema.SessionSummary)
				if len(started) != 2 || len(ended) != 1 {
					t.Fatalf("got %+v and %+v, want the starts of viewer and encoder, and one end", started, ended)
				}
				got := ended[0]
				if want := [...]string{"n1", "demo", "main", "publisher", "rtmp", "tcp", "closed-by-peer"}; got.Dropped ||
					want != [...]string{got.Node, got.Room, got.Publication, got.Role, got.Protocol, got.Transport, got.Cause} {
					t.Errorf("got %+v, want %v", got, want)
				}
				const sent = 2 * 500 * 160 // bytes
				if got.DurationMS < 9900 || got.DurationMS > 10100 || got.Bytes < sent*0.99 || got.Bytes > sent*1.2 {
					t.Errorf("got %d bytes in %d ms, want about %d in 10 s", got.Bytes, got.DurationMS, sent)
				}
			})
		})
	}
}
