package transport

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/test/sim"
)

// gatherDelay is how long gathering takes with a slowMux.
const gatherDelay = 100 * time.Millisecond

type slowMux struct{ ice.UDPMux }

func (m slowMux) GetListenAddresses() []net.Addr {
	time.Sleep(gatherDelay)
	return m.UDPMux.GetListenAddresses()
}

// Pion starts gathering for a restart in SetRemoteDescription, and may load its completion
// handler before answerOffer has registered one. The test has the same effect by replacing
// the handler.
func TestRestartIsAnsweredWithoutCompletionHandler(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		socket, err := sim.ClientEnv(t).ListenUDP("udp", netip.MustParseAddrPort("127.0.0.1:0"))
		if err != nil {
			t.Fatal(err)
		}
		g := &PublisherGroup{logs: pionLogs{slog.New(slog.DiscardHandler)}}
		udp := webrtc.NewICEUDPMux(g.logs.NewLogger("udpmux"), socket)
		defer udp.Close()
		settings := g.settings()
		settings.SetICEUDPMux(slowMux{udp})
		pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = pc.GracefulClose() }()
		offer := strings.Replace(playOffer, "recvonly", "sendonly", 1)
		if _, err := answerOffer(pc, fmt.Sprintf(offer, 0)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // pion starts ICE in the background

		time.AfterFunc(gatherDelay/2, func() { webrtc.GatheringCompletePromise(pc) })
		start := time.Now()
		if _, err := answerOffer(pc, fmt.Sprintf(offer, 1)); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took < gatherDelay || took > 2*gatherDelay {
			t.Errorf("got the answer after %v, want it when gathering ends after %v", took, gatherDelay)
		}
	})
}
