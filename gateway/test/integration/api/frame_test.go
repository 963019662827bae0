//go:build e2e

package api_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestFrameAncestors(t *testing.T) {
	t.Parallel()
	for want, ancestors := range map[string][]string{
		"frame-ancestors 'none'":                                   nil,
		"frame-ancestors https://a.example https://b.example:8443": {"https://a.example", "https://b.example:8443"},
	} {
		n := fixture.Start(t, func(c *gateway.Config) { c.FrameAncestors = ancestors })
		a := n.Do(t, "GET", "/play/demo", nil, "")
		if policy := a.Header.Get("Content-Security-Policy"); !strings.Contains(policy, want) {
			t.Errorf("%v: got the policy %q, want %q in it", ancestors, policy, want)
		}
	}
	cfg := fixture.LoopbackConfig(t)
	cfg.FrameAncestors = []string{"https://a.example; script-src *"}
	if g, err := gateway.New(cfg, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "not an origin") {
		t.Errorf("an origin with a semicolon: got %v, want an error", err)
		if g != nil {
			_ = g.Close() // the test has failed
		}
	}
}
