package gateway_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestSecondNodeListsAllBusyPorts(t *testing.T) {
	t.Parallel()
	log := slog.New(slog.DiscardHandler)
	first, cfg := gatewaytest.Run(t, fixture.LoopbackConfig(t), log), fixture.LoopbackConfig(t)
	cfg.HTTP, cfg.Admin = strings.TrimPrefix(first.LocalURL(), "http://"), strings.TrimPrefix(first.AdminURL(), "http://")
	cfg.Media = first.MediaAddr().String()
	want := "--http " + cfg.HTTP + ", --media " + cfg.Media + ", --admin " + cfg.Admin + ";"
	if _, err := gateway.New(cfg, log); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q in it", err, want)
	}
}
