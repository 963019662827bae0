//go:build e2e

package limits_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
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
		{"stream keys", "/v1/rooms/acme-large/keys", 0, func(int) string { return `{"name":"` + long[:128] + `"}` }, 100, true},
		{"invites", "/v1/rooms/acme-large/invites", 0, func(int) string { return `{"name":"` + long[:128] + `"}` }, 100, true},
		{"many rooms", "/v1/rooms", 20, func(i int) string { return fmt.Sprintf(`{"name":"acme-%d"}`, i) }, 20, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := fixture.StartRoom(t, func(cfg *gateway.Config) { cfg.MaxRooms = c.maxRooms })
			b.Node.SetRegistryQuota(16 << 10)
			tenant := func(i int) string {
				return fixture.Mint(t, fixture.ClaimsWith(fmt.Sprint("eve", i), "acme-*", auth.All))
			}
			b.Node.CreateRoom(t, tenant(0), `{"name":"acme-large","wait":true,"members":[`+members+`]}`)
			for i, problem := 0, ""; problem != "registry-quota"; i++ {
				if i == c.within {
					t.Fatalf("not refused after %d requests; the last got %q", i, problem)
				}
				problem = fixture.ProblemName(t, b.Node.DoJSON(t, "POST", c.path, tenant(i), c.body(i), "Idempotency-Key", "k"))
			}

			other := fixture.Mint(t, fixture.ClaimsWith("ann", "demo*", auth.Admin))
			b.Node.CreateRoom(t, other, `{"name":"demo2"}`)
			b.Set(`{"members":["chair","ann"]}`)
			b.Invite(`{}`)
			b.Node.Revoke(t, other, `{"room":"demo","identity":"bob"}`)
			b.Node.User(t, "ann").Place(`{"to":["bob"]}`, calls.Unavailable)

			const room = "/v1/rooms/acme-large"
			intruder := fixture.Mint(t, fixture.ClaimsWith("intruder", "acme-large", auth.Subscribe))
			session := b.Offer("", "/whep/acme-large", intruder)
			b.Call("", http.MethodDelete, room+"/sessions/"+strings.TrimPrefix(session, "/s/"), tenant(0), "")
			b.Offer("token-revoked", "/whep/acme-large", intruder)
			b.Call("", "PATCH", room, tenant(0), `{"locked":true,"password":"another one","members":["chair"]}`)
			if c.stillRevoke {
				b.Node.Revoke(t, tenant(0), `{"room":"acme-large","identity":"intruder"}`)
			}
			b.Node.Revoke(t, tenant(0), `{"room":"acme-large"}`)
			b.Call("", "DELETE", room, "all-admin-key", "")
		})
	}
}

// A change registers an implicit room, which then keeps its place without a publisher.
func TestRegisteringAnImplicitRoomIsCharged(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const places, kept = 20, 2
		b := fixture.StartRoom(t, func(cfg *gateway.Config) { cfg.MaxRooms = places })
		tenant := fixture.Mint(t, fixture.ClaimsWith("eve", "acme-*", auth.All))
		for i := range places - kept - 1 { // "demo" has one
			b.Node.CreateRoom(t, tenant, fmt.Sprintf(`{"name":"acme-%d"}`, i))
		}
		b.Call("room-not-found", "PATCH", "/v1/rooms/acme-a", tenant, `{}`)
		for _, room := range []string{"acme-a", "acme-b"} {
			gatewaytest.Publish(t, b.Node.URL(), room+"/main?token="+tenant, 30, fixture.CodecNamed(t, "VP8"))
			testwait.Eventually(t, "the room is live", func() bool {
				return strings.Contains(b.Node.DoJSON(t, "GET", "/v1/rooms/"+room, tenant, "").Body, `"live":true`)
			})
		}
		b.Call("registry-quota", "PATCH", "/v1/rooms/acme-a", tenant, `{}`)
		b.Call("registry-quota", "PATCH", "/v1/rooms/acme-a/publications/main", tenant, `{"program":true}`)
		b.Call("", "PATCH", "/v1/rooms/acme-a", tenant, `{"locked":true}`)
		b.Call("", "PATCH", "/v1/rooms/acme-a", tenant, `{"wait":true}`)
		b.Call("registry-quota", "PATCH", "/v1/rooms/acme-b", tenant, `{"locked":true}`)
		b.Call("", "PATCH", "/v1/rooms/acme-b", "all-admin-key", `{"locked":true}`)
	})
}
