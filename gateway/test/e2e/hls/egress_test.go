//go:build e2e && long && linux

package hls_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestE2EPlayerFallsBackOnFullLink(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{Flags: []string{"--max-egress", "100kbit"}}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	p := s.Watch("/play/show?stats=1#token=watch-key", gatewaytest.PageOptions{})
	p.Until(harness.PlaysHLS)
	p.WaitText("#stats", "no capacity")
}
