//go:build e2e

package webhook_test

import (
	"errors"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
)

func TestInUse(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	open(t, cfg)
	if _, err := webhook.Open(cfg); !errors.Is(err, webhook.ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
}
