package doctor_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/doctor"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const firefoxHint = "Firefox needs --media 0.0.0.0:8189, which opens the media port to the network"

func TestLoopbackMediaMentionsFirefox(t *testing.T) {
	t.Parallel()
	expect(t, doctor.Examine(t.Context(), healthy(t)), "address", doctor.OK, firefoxHint, "")
	expect(t, visit(t, doctor.Target{URL: gatewaytest.Start(t).URL()}), "candidates", doctor.OK, firefoxHint, "")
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
