//go:build e2e && linux

package links_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// A page that decrypts audio would be handed whole packets of RED.
func TestE2EEncryptedRoomGetsNoRedundantAudio(t *testing.T) {
	serve := func(t *testing.T, in *gatewaytest.Namespace) (whip, whep string) {
		t.Helper()
		whip, whep = sluice(gatewaytest.Build(t))(t, in)
		client := in.Client()
		defer client.CloseIdleConnections()
		response, err := client.Post(strings.TrimSuffix(whip, "/whip/show")+"/v1/rooms", "application/json", strings.NewReader(`{"name":"show","e2ee":true}`))
		if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusCreated {
			t.Fatalf("got %v and %v, want a new room", response, err)
		}
		return whip, whep
	}
	s := startSession(t, serve, vp8Publisher(t, 60), false, 1)
	s.join(t, func() { faults{rtt: 100 * ms, loss: 0.05}.apply(t, s.downlink, 1) })
	s.page.Wait("FlexFEC", harness.JoinLimit, func(gatewaytest.Report) bool { return s.repairs("video").FECPacketsReceived > 50 })
	if got := s.repairs("audio"); got.PacketsReceived == 0 || got.PacketsDiscarded > got.PacketsReceived/10 {
		t.Errorf("got %+v, want audio without the duplicates of RED", got)
	}
}
