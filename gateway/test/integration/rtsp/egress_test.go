//go:build e2e

package rtsp_test

import (
	"io"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestPlayersGiveWayOnAFullLink(t *testing.T) {
	t.Parallel()
	// The players' own caller gets in only because nothing is sent to them.
	for newcomer, stopped := range map[string]bool{"ann": true, "bob": false} {
		sim.Run(t, func(t *testing.T) {
			r := startRoom(t, func(c *gateway.Config) { c.MaxEgress = "1.8Mbit" }) // five streams
			r.Set(`{"wait":true}`)
			r.Node.CreateRoom(t, admin, `{"name":"other"}`)
			tokenOf := func(identity string) string {
				return fixture.Mint(t, fixture.ClaimsWith(identity, "*", auth.Publish, auth.Subscribe))
			}
			publish := func(room string) *gatewaytest.ClipPublisher {
				return gatewaytest.PublishClips(t, r.Node.URL()+"/whip/"+room, gatewaytest.Way{Token: tokenOf("studio")}, &gatewaytest.FakeEncoder("", 0, 300).Sender)
			}
			publisher := publish("demo")
			publish("other")
			time.Sleep(5 * time.Second)
			ended := make(chan error, 5)
			for range cap(ended) {
				c := r.dial(tokenOf("ann"))
				c.do(200, "DESCRIBE", "", "")
				c.do(200, "SETUP", "/track=video", "RTP/AVP/TCP;interleaved=0-1")
				c.do(200, "PLAY", "/", "")
				go func() {
					_, err := io.Copy(io.Discard, c)
					ended <- err
				}()
			}
			time.Sleep(time.Second)
			if stopped {
				publisher.Close()
			}
			time.Sleep(15 * time.Second)
			fixture.NextFrame(t, gatewaytest.ViewBy(t, r.Node.LocalURL(), "other", gatewaytest.Way{Token: tokenOf(newcomer)}, fixture.CodecNamed(t, "VP8")))
			time.Sleep(time.Second)
			if len(ended) != 1 {
				t.Errorf("stopped = %t: %d players were disconnected, want 1", stopped, len(ended))
			}
		})
	}
}
