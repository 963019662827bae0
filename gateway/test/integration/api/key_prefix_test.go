//go:build e2e

package api_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// A token file may be older than stream keys.
func TestStaticKeyWithPrefixOfStreamKeys(t *testing.T) {
	t.Parallel()
	const key = "sluicekey_demo_0123456789"
	n := fixture.Start(t, fixture.WithTokens(t), func(c *gateway.Config) { fixture.WriteFile(t, c.AuthTokenFile, key+" * all\n") })
	n.CreateRoom(t, key, `{"name":"demo"}`)
	fixture.Room{T: t, Node: n}.Offer("", "/whip/demo", key)
}
