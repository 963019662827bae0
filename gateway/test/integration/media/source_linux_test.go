package media_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// TestMediaFromAdvertisedAddress advertises addresses that no interface lists and that
// routing does not select as the source. Clients accept STUN responses and media only
// from the advertised addresses.
func TestMediaFromAdvertisedAddress(t *testing.T) { //nolint:paralleltest // real sockets; see the package comment
	n := fixture.Start(t, func(c *gateway.Config) {
		c.Media, c.TURN = "0.0.0.0:0", "0.0.0.0:0"
		c.Advertise = []string{"127.0.0.2", "127.0.0.3"}
	})
	codec := fixture.CodecNamed(t, "VP8")
	gatewaytest.Publish(t, n.URL(), "demo", 30, codec)
	fixture.WaitLive(t, n.URL(), "demo")
	for name, v := range map[string]*gatewaytest.Viewer{
		"directly": gatewaytest.View(t, n.URL(), "demo", codec),
		"by TURN":  gatewaytest.ViewRelayed(t, n.URL(), "demo", "transport=udp", codec),
	} {
		select {
		case <-v.Frames:
		case <-time.After(fixture.WaitTimeout):
			t.Errorf("no video %s", name)
		}
	}
}
