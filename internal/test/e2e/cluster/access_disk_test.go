//go:build e2e && linux

package cluster_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/fixture"
)

func TestE2EJoinAndKickOnAFullDisk(t *testing.T) {
	disk := gatewaytest.NewDisk(t, 24)
	b := fixture.StartRoom(t, func(c *gateway.Config) { c.Data = filepath.Join(disk.Dir, "data") })
	disk.Fill()
	members := make([]string, 400)
	for i := range members {
		members[i] = fmt.Sprintf(`"%0100d"`, i)
	}
	writes := 0
	gatewaytest.Eventually(t, "the registry refuses writes", func() bool {
		writes++
		body := fmt.Sprintf(`{"max_viewers":%d,"members":[%s]}`, writes, strings.Join(members, ","))
		return b.Node.DoJSON(t, "PATCH", "/v1/rooms/demo", "all-admin-key", body).StatusCode == http.StatusServiceUnavailable
	})
	token := b.Guest("ann")
	session := b.Offer("", "/whep/demo", token)
	b.Call("registry-unavailable", "DELETE", "/v1/rooms/demo/sessions/"+strings.TrimPrefix(session, "/s/"), "moderate-key", "")
	b.WantCause(session, "kicked")
	b.Offer("token-revoked", "/whep/demo", token)
	b.Publish("bob", b.Guest("bob"), "bob")
	b.Call("registry-unavailable", "POST", "/v1/rooms/demo/mute", "moderate-key", `{"video":true}`)
	b.WantText(b.Call("", "GET", "/v1/rooms/demo/publications/bob", "all-admin-key", ""), `"video":true`)
	disk.Free()
	gatewaytest.Eventually(t, "the kick is stored", func() bool {
		return strings.Contains(b.Node.DoJSON(t, "GET", "/v1/revocations", "all-admin-key", "").Body, `"token_id"`)
	})
}
