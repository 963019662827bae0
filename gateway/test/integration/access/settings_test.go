//go:build e2e

package access_test

import (
	"net/http"
	"net/netip"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestAccessPublicRoomsSetting(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t), func(c *gateway.Config) {
			c.PublicRooms, c.PublicViewersPerAddress = []string{"de*"}, 2
			c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		})}
		b.Offer("not-live", "/whep/demo", "")
		b.Offer("unauthorized", "/whep/other", "")
		b.Publish("main", "publish-key", "key-")
		from := []string{"X-Forwarded-For", "203.0.113.9"}
		first := b.Offer("", "/whep/demo", "", from...)
		b.Offer("", "/whep/demo", "", from...)
		b.Offer("too-many-sessions", "/whep/demo", "", from...)
		b.Offer("", "/whep/demo", "watch-key-1", from...)
		b.Offer("", "/whep/demo", "", "X-Forwarded-For", "203.0.113.10")
		for range 3 {
			b.Offer("", "/whep/demo", "", "X-Forwarded-For", "::1") // loopback is exempt
		}
		b.Call("", "DELETE", first, "", "")
		gatewaytest.Eventually(t, "the address is below its limit again", func() bool {
			return b.Node.Do(t, "POST", "/whep/demo", from, "").StatusCode != http.StatusTooManyRequests
		})
	})
}

func TestAccessMemberProofSetting(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t, func(c *gateway.Config) { c.MemberProof = "name" })
	b.Set(`{"member_proof":"token"}`)
	b.RefuseJoin("join-refused", "", `{"identity":"chair"}`)
	b.Set(`{"member_proof":null}`)
	b.Join("", `{"identity":"chair"}`)
}

func TestAccessCORSOriginsSetting(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, func(c *gateway.Config) { c.Open, c.CORSOrigins = false, []string{"https://App.example:443/"} })
	fixture.WantStatus(t, n, 200, "/v1/rooms", "Origin", "https://app.example")
	fixture.WantStatus(t, n, 403, "/v1/rooms", "Origin", "http://app.example")
	fixture.WantStatus(t, n, 200, "/v1/rooms", "Host", "app.example", "User-Agent", "Mozilla/5.0")
}
