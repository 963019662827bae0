//go:build e2e

package events_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestParquetSettings(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, set := range map[string]func(*gateway.Config){
		"is not a directory":         func(c *gateway.Config) { c.AnalyticsStore = file },
		"neither s3://":              func(c *gateway.Config) { c.AnalyticsStore = "ftp://127.0.0.1/bucket" },
		"require a URL":              func(c *gateway.Config) { c.AnalyticsStore, c.AnalyticsStoreRegion = t.TempDir(), "eu-west-1" },
		"must be between 1s and 24h": func(c *gateway.Config) { c.AnalyticsStoreInterval = -time.Second },
		"must be at least 1MiB":      func(c *gateway.Config) { c.AnalyticsStoreBacklog = 256 },
	} {
		cfg, err := gateway.DefaultConfig()
		if err != nil {
			t.Fatal(err)
		}
		cfg.Data, cfg.FFmpeg = t.TempDir(), "off"
		set(&cfg)
		_, refusals := cfg.Preflight(t.Context())
		if len(refusals) != 1 || !strings.Contains(refusals[0].Error(), want) || !strings.Contains(refusals[0].Error(), "analytics-store") {
			t.Errorf("got %v, want the setting and %q", refusals, want)
		}
	}
}

// The time to write at shutdown is limited, so on a busy machine the next start may have to.
func TestParquetExport(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		data, store := t.TempDir(), t.TempDir()
		set := func(c *gateway.Config) { c.Data, c.Analytics, c.AnalyticsStore, c.TURN = data, "off", store, "" }
		n := gatewaytest.Start(t, set)
		n.WaitReady(t)
		gatewaytest.Publish(t, n.URL(), "demo", 10, gatewaytest.Codecs()[0]).Close(t)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		gatewaytest.Start(t, set, func(c *gateway.Config) { c.AnalyticsStoreInterval = time.Second })

		type event struct {
			Type string `parquet:"type"`
			Room string `parquet:"room,optional"`
		}
		gatewaytest.Eventually(t, "the files have the session's summary", func() bool {
			names, _ := filepath.Glob(filepath.Join(store, "date=*", "*.parquet"))
			return slices.ContainsFunc(names, func(name string) bool {
				events, err := parquet.ReadFile[event](name)
				if err != nil {
					t.Error(err)
				}
				return slices.Contains(events, event{"session.summary", "demo"})
			})
		})
	})
}
