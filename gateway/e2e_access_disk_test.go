//go:build e2e && linux

package gateway_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestE2EJoinAndKickOnAFullDisk(t *testing.T) {
	disk := gatewaytest.NewDisk(t, 24)
	b := startRoomFixture(t, func(c *gateway.Config) { c.Data = filepath.Join(disk.Dir, "data") })
	disk.Fill()
	members := make([]string, 400)
	for i := range members {
		members[i] = fmt.Sprintf(`"%0100d"`, i)
	}
	writes := 0
	gatewaytest.Eventually(t, "the registry refuses writes", func() bool {
		writes++
		body := fmt.Sprintf(`{"max_viewers":%d,"members":[%s]}`, writes, strings.Join(members, ","))
		return b.n.doJSON(t, "PATCH", "/v1/rooms/demo", "all-admin-key", body).StatusCode == http.StatusServiceUnavailable
	})
	token := b.guest("ann")
	session := b.offer("", "/whep/demo", token)
	b.call("registry-unavailable", "DELETE", "/v1/rooms/demo/sessions/"+strings.TrimPrefix(session, "/s/"), "moderate-key", "")
	b.wantCause(session, "kicked")
	b.offer("token-revoked", "/whep/demo", token)
	b.publish("bob", b.guest("bob"), "bob")
	b.call("registry-unavailable", "POST", "/v1/rooms/demo/mute", "moderate-key", `{"video":true}`)
	b.wantText(b.call("", "GET", "/v1/rooms/demo/publications/bob", "all-admin-key", ""), `"video":true`)
	disk.Free()
	gatewaytest.Eventually(t, "the kick is stored", func() bool {
		return strings.Contains(b.n.doJSON(t, "GET", "/v1/revocations", "all-admin-key", "").Body, `"token_id"`)
	})
}
