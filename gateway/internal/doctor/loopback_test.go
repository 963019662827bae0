package doctor_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
)

const firefoxHint = "Firefox needs --media 0.0.0.0:%d, which opens the media port to the network"

func TestLoopbackMediaMentionsFirefox(t *testing.T) {
	t.Parallel()
	expect(t, doctor.Examine(t.Context(), healthy(t)), "address", doctor.OK, fmt.Sprintf(firefoxHint, 8189), "")
	n := gatewaytest.Start(t)
	expect(t, visit(t, doctor.Target{URL: n.URL()}), "candidates", doctor.OK, fmt.Sprintf(firefoxHint, n.MediaAddr().Port()), "")
}

// Following the advice for Firefox opens only the media port, not the HTTP API.
func TestOpenMediaPortNeedsNoAuthentication(t *testing.T) {
	t.Parallel()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.HTTP, cfg.Media, cfg.Admin, cfg.TURN, cfg.Data = "127.0.0.1:0", "0.0.0.0:0", "127.0.0.1:0", "off", t.TempDir()
	expect(t, doctor.Examine(t.Context(), cfg.Examined(t.Context())), "access", doctor.OK, "only this machine", "")
}
