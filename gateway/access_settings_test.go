package gateway_test

import (
	"net/http"
	"net/netip"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestAccessPublicRoomsSetting(t *testing.T) {
	t.Parallel()
	b := roomFixture{t, start(t, withKeys(t), func(c *gateway.Config) {
		c.PublicRooms, c.PublicViewersPerAddress = []string{"de*"}, 2
		c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	})}
	b.offer("not-live", "/whep/demo", "")
	b.offer("unauthorized", "/whep/other", "")
	b.publish("main", "publish-key", "key-")
	from := []string{"X-Forwarded-For", "203.0.113.9"}
	first := b.offer("", "/whep/demo", "", from...)
	b.offer("", "/whep/demo", "", from...)
	b.offer("too-many-sessions", "/whep/demo", "", from...)
	b.offer("", "/whep/demo", "watch-key-1", from...)
	b.offer("", "/whep/demo", "", "X-Forwarded-For", "203.0.113.10")
	for range 3 {
		b.offer("", "/whep/demo", "", "X-Forwarded-For", "::1") // loopback is exempt
	}
	b.call("", "DELETE", first, "", "")
	gatewaytest.Eventually(t, "the address is below its limit again", func() bool {
		return b.n.do(t, "POST", "/whep/demo", from, "").StatusCode != http.StatusTooManyRequests
	})
}

func TestAccessMemberProofSetting(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t, func(c *gateway.Config) { c.MemberProof = "token" })
	b.refuseJoin("join-refused", "", `{"identity":"chair"}`)
	b.set(`{"member_proof":"name"}`)
	b.join("", `{"identity":"chair"}`)
}

func TestAccessCORSOriginsSetting(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *gateway.Config) { c.Open, c.CORSOrigins = false, []string{"https://App.example:443/"} })
	wantStatus(t, n, 200, "/v1/rooms", "Origin", "https://app.example")
	wantStatus(t, n, 403, "/v1/rooms", "Origin", "http://app.example")
	wantStatus(t, n, 200, "/v1/rooms", "Host", "app.example", "User-Agent", "Mozilla/5.0")
}
