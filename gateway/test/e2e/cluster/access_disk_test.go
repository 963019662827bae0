//go:build e2e && linux

package cluster_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestE2EJoinAndKickOnAFullDisk(t *testing.T) {
	disk := gatewaytest.NewDisk(t, 24)
	b := fixture.StartRoom(t, func(c *gateway.Config) { c.Data = filepath.Join(disk.Dir, "data") })
	disk.Fill()
	// Even after a large write has failed, a small one may fit into the log's free pages. An
	// immutable file refuses all of them.
	setLogAttribute := func(attribute string) {
		log := filepath.Join(disk.Dir, "data", "registry", "log.db")
		if out, err := exec.Command(gatewaytest.Tool(t, "chattr"), attribute, log).CombinedOutput(); err != nil {
			t.Fatalf("chattr: %v: %s", err, out)
		}
	}
	setLogAttribute("+i")
	defer setLogAttribute("-i")
	b.Call("registry-unavailable", "PATCH", "/v1/rooms/demo", "all-admin-key", `{"max_viewers":10}`)
	token := b.Guest("ann")
	session := b.Offer("", "/whep/demo", token)
	b.Call("registry-unavailable", "DELETE", "/v1/rooms/demo/sessions/"+strings.TrimPrefix(session, "/s/"), "moderate-key", "")
	b.WantCause(session, "kicked")
	b.Offer("token-revoked", "/whep/demo", token)
	b.Publish("bob", b.Guest("bob"), "bob")
	b.Call("registry-unavailable", "POST", "/v1/rooms/demo/mute", "moderate-key", `{"video":true}`)
	b.WantText(b.Call("", "GET", "/v1/rooms/demo/publications/bob", "all-admin-key", ""), `"video":true`)
	disk.Free()
	setLogAttribute("-i")
	gatewaytest.Eventually(t, "the kick is stored", func() bool {
		return strings.Contains(b.Node.DoJSON(t, "GET", "/v1/revocations", "all-admin-key", "").Body, `"token_id"`)
	})
}
