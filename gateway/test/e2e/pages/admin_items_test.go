//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestE2EAdminRoomItems(t *testing.T) {
	const room = "/v1/rooms/stage"
	n := startAdminNode(t, func(c *gateway.Config) { c.DialAllow = []string{"127.0.0.1/32"} })
	p := openAdmin(t, n.URL()+"/admin?room=stage#token=owner-key")
	p.call("POST", "/v1/rooms", `{"name":"stage"}`)
	key := p.call("POST", room+"/keys", `{"name":"`+hostileText+`"}`)
	remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	t.Cleanup(remote.Close)
	p.call("PUT", room+"/sources/yard", `{"url":"`+remote.URL+`/whep"}`)
	p.call("PUT", room+"/destinations/mirror", `{"url":"`+remote.URL+`/whip","enabled":false}`)
	p.WaitText("[data-items=keys]", "Idle")
	p.WaitText("[data-items=sources]", "refused the user or password")
	p.WaitText("[data-items=destinations]", "Off")

	fixture.Room{T: t, Node: fixture.AsNode(n)}.Offer("", "/whip/stage", fmt.Sprint(key["secret"]))
	p.Click(".show-details")
	p.WaitText(".sessions", "WebRTC")
	p.Click(".show-overview")
	p.WaitText("[data-items=keys]", "In use")
	p.Run(`q('[data-items=keys]').scrollIntoView()`, nil)
	p.inspect("room-items")

	p.call("DELETE", fmt.Sprint(room, "/keys/", key["id"]), "")
	p.Until(`q('[data-items=keys]').hidden`)
}
