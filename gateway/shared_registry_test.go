package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/calls"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// testRegistryIsShared lets the tenant "acme-*" store one kind of data until it is refused.
// The room "demo" loses nothing, and the tenant's rooms can still be protected.
func testRegistryIsShared(t *testing.T) {
	var names []string
	for i := range 20 { // the registry stores "<" as six bytes
		names = append(names, fmt.Sprintf(`"%d%s"`, i, strings.Repeat("<", 124)))
	}
	members, long := strings.Join(names, ","), strings.Repeat("<", 256)
	for _, c := range []struct {
		name, path  string
		maxRooms    int
		body        func(i int) string
		within      int // requests
		stillRevoke bool
	}{
		{"revocations", "/v1/revocations", 0, func(i int) string {
			return fmt.Sprintf(`{"room":"acme-%d","token_id":%q,"identity":%[2]q}`, i, long)
		}, 15, false},
		{"large rooms", "/v1/rooms", 0, func(i int) string { return fmt.Sprintf(`{"name":"acme-%d","members":[%s]}`, i, members) }, 20, true},
		{"results of requests", "/v1/rooms", 0, func(int) string { return `{"name":"acme-large"}` }, 20, true},
		{"invites", "/v1/rooms/acme-large/invites", 0, func(int) string { return `{"name":"` + long[:128] + `"}` }, 100, true},
		{"many rooms", "/v1/rooms", 20, func(i int) string { return fmt.Sprintf(`{"name":"acme-%d"}`, i) }, 20, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := startRoomFixture(t, func(cfg *gateway.Config) { cfg.MaxRooms = c.maxRooms })
			b.n.SetRegistryQuota(16 << 10)
			tenant := func(i int) string { return mint(t, claimsWith(fmt.Sprint("eve", i), "acme-*", auth.All)) }
			b.n.createRoom(t, tenant(0), `{"name":"acme-large","wait":true,"members":[`+members+`]}`)
			for i, problem := 0, ""; problem != "registry-quota"; i++ {
				if i == c.within {
					t.Fatalf("not refused after %d requests; the last got %q", i, problem)
				}
				problem = problemName(t, b.n.doJSON(t, "POST", c.path, tenant(i), c.body(i), "Idempotency-Key", "k"))
			}

			other := mint(t, claimsWith("ann", "demo*", auth.Admin))
			b.n.createRoom(t, other, `{"name":"demo2"}`)
			b.set(`{"members":["chair","ann"]}`)
			b.invite(`{}`)
			b.n.revoke(t, other, `{"room":"demo","identity":"bob"}`)
			b.n.user(t, "ann").place(`{"to":["bob"]}`, calls.Unavailable)

			const room = "/v1/rooms/acme-large"
			intruder := mint(t, claimsWith("intruder", "acme-large", auth.Subscribe))
			session := b.offer("", "/whep/acme-large", intruder)
			b.call("", http.MethodDelete, room+"/sessions/"+strings.TrimPrefix(session, "/s/"), tenant(0), "")
			b.offer("token-revoked", "/whep/acme-large", intruder)
			b.call("", "PATCH", room, tenant(0), `{"locked":true,"password":"another one","members":["chair"]}`)
			if c.stillRevoke {
				b.n.revoke(t, tenant(0), `{"room":"acme-large","identity":"intruder"}`)
			}
			b.n.revoke(t, tenant(0), `{"room":"acme-large"}`)
			b.call("", "DELETE", room, "all-admin-key", "")
		})
	}
}

// A change registers an implicit room, which then keeps its place without a publisher.
func TestRegisteringAnImplicitRoomIsCharged(t *testing.T) {
	t.Parallel()
	const places, kept = 20, 2
	b := startRoomFixture(t, func(cfg *gateway.Config) { cfg.MaxRooms = places })
	tenant := mint(t, claimsWith("eve", "acme-*", auth.All))
	for i := range places - kept - 1 { // "demo" has one
		b.n.createRoom(t, tenant, fmt.Sprintf(`{"name":"acme-%d"}`, i))
	}
	b.call("room-not-found", "PATCH", "/v1/rooms/acme-a", tenant, `{}`)
	for _, room := range []string{"acme-a", "acme-b"} {
		gatewaytest.Publish(t, b.n.URL(), room+"/main?token="+tenant, 30, codecNamed(t, "VP8"))
		testwait.Eventually(t, "the room is live", func() bool {
			return strings.Contains(b.n.doJSON(t, "GET", "/v1/rooms/"+room, tenant, "").Body, `"live":true`)
		})
	}
	b.call("registry-quota", "PATCH", "/v1/rooms/acme-a", tenant, `{}`)
	b.call("registry-quota", "PATCH", "/v1/rooms/acme-a/publications/main", tenant, `{"program":true}`)
	b.call("", "PATCH", "/v1/rooms/acme-a", tenant, `{"locked":true}`)
	b.call("", "PATCH", "/v1/rooms/acme-a", tenant, `{"wait":true}`)
	b.call("registry-quota", "PATCH", "/v1/rooms/acme-b", tenant, `{"locked":true}`)
	b.call("", "PATCH", "/v1/rooms/acme-b", "all-admin-key", `{"locked":true}`)
}
