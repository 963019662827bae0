//go:build e2e && long && linux

package media_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/bench"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// joinInBurst plays a show while other viewers join. It returns the page's time to its first
// frame, and what the others measured.
func joinInBurst(t *testing.T, s *show, b *gatewaytest.Browser, others int) (time.Duration, bench.Step) {
	t.Helper()
	c := bench.Config{
		WHEP: s.node.URL + "/whep/demo", Viewers: []int{others}, Parallel: others, Duration: time.Second, Settle: time.Second,
		Bitrate: 2_500_000, SRTP: []string{"cm", "gcm256", "gcm128"}, Sample: 10, JoinTimeout: 20 * time.Second,
		ServerCore: -1, MaxLatency: 250 * time.Millisecond,
	}
	var crowd sync.WaitGroup
	defer crowd.Wait()
	var step bench.Step
	burst := sync.OnceFunc(func() {
		crowd.Go(func() {
			report, err := bench.Run(t.Context(), c)
			if err != nil {
				t.Errorf("the other viewers: %v", err)
				return
			}
			step = report.Steps[0]
		})
	})
	// The browser's first connectivity check starts the burst, so its handshake is among the others.
	link := gatewaytest.NewUDPRelay(t, s.node.Media, 1, func([]byte, gatewaytest.Fate) { burst() }, nil)
	p := s.playFromCache(b, s.node.URL+"/play/demo", link)
	defer p.Close()
	crowd.Wait()
	return timeToFirstFrame(p), step
}

func TestE2EBrowserInAJoinBurst(t *testing.T) {
	const others = 40
	s := startChromiumShow(t, nil, h264Clip(t, "320x180", "200k"))
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	machine := realtime.Watch(t)
	if _, step := joinInBurst(t, s, b, others); step.Viewers.Connected != others || step.Join.FirstKeyframe == nil {
		machine.Errorf("got %+v and %+v, want %d viewers with video", step.Viewers, step.Join, others)
	}
}

// missedStarts names what a viewer can miss.
var missedStarts = []string{"last flight", "first media"}

// joinMissing plays a show over a link that loses one of missedStarts, and returns the time to the first frame.
func joinMissing(t *testing.T, s *show, b *gatewaytest.Browser, missed string) time.Duration {
	t.Helper()
	// Types of DTLS records and messages. ChangeCipherSpec begins the last flight.
	const changeCipherSpec, handshake, serverHello = 20, 22, 2
	const datagrams = 15 // more than the first burst of the cache
	var link atomic.Pointer[gatewaytest.UDPRelay]
	outage := sync.OnceFunc(func() { link.Load().Down.Set(gatewaytest.Impairment{Down: true}) })
	var hello atomic.Bool // the node has sent its ServerHello
	up := func(b []byte, _ gatewaytest.Fate) {
		if missed == "last flight" && hello.Load() && b[0] == handshake {
			outage()
		}
	}
	var lost atomic.Int64
	down := func(b []byte, fate gatewaytest.Fate) {
		switch {
		case fate == gatewaytest.Lost:
			if lost.Add(1) == datagrams {
				link.Load().Down.Set(gatewaytest.Impairment{})
			}
		case b[0] == handshake && b[13] == serverHello:
			hello.Store(true)
		case b[0] == changeCipherSpec:
			outage()
		}
	}
	link.Store(gatewaytest.NewUDPRelay(t, s.node.Media, 1, up, down))
	p := s.playFromCache(b, s.node.URL+"/play/demo", link.Load())
	defer p.Close()
	if lost.Load() == 0 {
		t.Error("nothing was lost")
	}
	return timeToFirstFrame(p)
}

func TestE2EBrowserMissesItsStart(t *testing.T) {
	s := startChromiumShow(t, nil, h264Clip(t, "320x180", "400k"))
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, missed := range missedStarts {
		t.Logf("without the %s: the first frame after %v", missed, joinMissing(t, s, b, missed))
	}
}
