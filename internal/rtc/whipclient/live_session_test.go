package whipclient

import (
	"context"
	"testing"

	"github.com/pion/ice/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A probe can run while pion starts the transport, which the race detector checks here.
func TestIsReceivingWhileICEStarts(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var settings webrtc.SettingEngine
	settings.SetInterfaceFilter(func(string) bool { return false })
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	newPeer := func() *webrtc.PeerConnection {
		pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
		must(err)
		t.Cleanup(func() { must(pc.GracefulClose()) })
		return pc
	}
	pc, remote := newPeer(), newPeer()
	_, err := remote.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio)
	must(err)
	offer, err := remote.CreateOffer(nil)
	must(err)

	ctx, cancel := context.WithCancel(t.Context())
	cancel() // the probe reads the statistics without waiting
	must(pc.SetRemoteDescription(offer))
	if (&liveSession{pc: pc, ctx: ctx}).isReceiving(false) {
		t.Error("a session without candidates is receiving")
	}
	testwait.Eventually(t, "ICE starts", func() bool { return pc.ICEConnectionState() != webrtc.ICEConnectionStateNew })
}
