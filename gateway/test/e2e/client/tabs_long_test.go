//go:build e2e && long && linux

package client_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// Over HTTP/1.1, all tabs share six connections, and each session has an event stream.
func TestE2EMoreTabsThanConnections(t *testing.T) {
	s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{Size: "64x36", FPS: 5, GOP: 5, Bitrate: "20k"})
	var tabs []harness.Page
	for i := range 8 {
		t.Log("opening tab ", i+1)
		p := s.Open(s.URL + "/play/show#token=watch-key")
		p.Until(harness.IsPlaying)
		tabs = append(tabs, p)
	}
	for _, p := range tabs {
		p.Until(`q('#viewer-count').textContent === '8' && sluice.session.attempts === 1`) // the count is an event
		harness.CheckNoPageErrors(t, p.Page)
	}
}
