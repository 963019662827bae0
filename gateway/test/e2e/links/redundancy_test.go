//go:build e2e && long && linux

package links_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// Chromium can use the redundancy, on a link where retransmissions come too late. The control has
// the same link and no redundancy.
func TestE2EControlRedundancy(t *testing.T) {
	publish, link := ffmpegPublisher(encodeH264(t, 60)), faults{rtt: 240 * ms, loss: 0.04}
	const warmUp, frames = 150, 450
	type outcome struct {
		concealed float64
		freezes   int
		repairs   repairs
	}
	var outcomes [2]outcome
	for i, mode := range []string{"auto", "off"} {
		t.Run(mode, func(t *testing.T) {
			s := startSession(t, sluice(gatewaytest.Build(t), "--redundancy", mode), publish, false, 1)
			s.join(t, func() { link.apply(t, s.downlink, 1) })
			before, after := s.decode(warmUp), s.decode(warmUp+frames)
			outcomes[i] = outcome{after.In("audio").ConcealedSince(before.In("audio")), after.In("video").FreezeCount - before.In("video").FreezeCount, s.repairs("video")}
			harness.CheckNoPageErrors(t, s.page)
		})
	}
	with, without := outcomes[0], outcomes[1]
	t.Logf("with redundancy %+v, without %+v", with, without)
	if with.repairs.FECPacketsReceived == 0 || without.repairs.FECPacketsReceived > 0 {
		t.Error("want FlexFEC with redundancy, and only then")
	}
	if with.concealed > without.concealed/2 || with.freezes > without.freezes/2 {
		t.Error("want at most half of the control's concealed audio and freezes")
	}
}

// OBS retransmits audio although its offer does not say so. The publisher imitates it.
func TestE2ELostAudioIsRequestedFromOBS(t *testing.T) {
	video, audio := harness.EncodeMedia(t)
	publish := func(t *testing.T, from *gatewaytest.Namespace, url string) {
		t.Helper()
		way := wayFrom(t, from)
		obs, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{
			URL: url, HTTP: way.HTTP, Settings: way.Tune, Video: gatewaytest.LoopH264(video), Audio: func(n int) []byte { return audio[n%len(audio)] },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = obs.Stop() })
	}
	s := startSession(t, sluice(gatewaytest.Build(t)), publish, false, 1)
	s.join(t, func() { faults{rtt: 60 * ms, loss: 0.1}.apply(t, s.uplink, 1) })
	got := s.decode(450).In("audio")
	t.Logf("%d packets received, %d lost, %.1f %% concealed", got.PacketsReceived, got.PacketsLost, got.ConcealedSince(gatewaytest.RTPStats{}))
	if got.PacketsReceived == 0 || got.PacketsLost > got.PacketsReceived/30 {
		t.Error("want under a third of the loss on the encoder's link")
	}
}
