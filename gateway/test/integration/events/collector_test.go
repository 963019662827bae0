//go:build e2e

package events_test

import (
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestPreflightReadsCountries(t *testing.T) {
	t.Parallel()
	cfg, database := fixture.LoopbackConfig(t), fixture.LoopbackCountry(t, "SE")
	cfg.AnalyticsCountries = filepath.Join(t.TempDir(), "countries.mmdb")
	fixture.WriteFile(t, cfg.AnalyticsCountries, database[:len(database)/2])
	_, refusals := cfg.Preflight(t.Context())
	_, startErr := gateway.New(cfg, slog.New(slog.DiscardHandler))
	for _, err := range []error{errors.Join(refusals...), startErr} {
		if err == nil || !strings.Contains(err.Error(), "analytics-countries") || !strings.Contains(err.Error(), "truncated") {
			t.Errorf("got %v, want the setting and the cause", err)
		}
	}
}
