//go:build e2e && long && linux

package media_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/bench"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// show is a stream with a keyframe every ten seconds and none on request, and a warm browser.
type show struct {
	node      *gatewaytest.Binary
	publisher *gatewaytest.FFmpeg
	browser   *gatewaytest.Browser
}

const showGOP = 300

func startShow(t *testing.T) show {
	t.Helper()
	s := show{node: gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})}
	s.publisher = gatewaytest.StartFFmpeg(t, s.node.URL+"/whip/demo", gatewaytest.FFmpegOptions{GOP: showGOP, Size: "320x180", Bitrate: "400k"})
	s.browser = gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	warm := s.browser.Open(s.node.URL+"/play/demo", gatewaytest.PageOptions{})
	warm.WaitFrames(30, harness.JoinLimit)
	warm.Close()
	return s
}

// join plays through link just after a keyframe, and checks that the page does not wait for the next.
func (s show) join(t *testing.T, link *gatewaytest.UDPRelay) {
	t.Helper()
	for next := (s.publisher.Frames()/showGOP+1)*showGOP + 5; s.publisher.Frames() < next; {
		harness.Pause(t, 10*time.Millisecond)
	}
	p := s.browser.Open(s.node.URL+"/play/demo", gatewaytest.PageOptions{Via: link})
	defer p.Close()
	r := p.WaitFrames(1, harness.JoinLimit)
	took := harness.Milliseconds(r.FirstFrame - r.Started)
	t.Logf("Chromium's first frame: %v", took)
	if took > 1500*time.Millisecond {
		t.Error("want 1.5 s at most")
	}
}

func TestE2EBrowserInAJoinBurst(t *testing.T) {
	s := startShow(t)
	c := bench.DefaultConfig()
	c.WHEP, c.Viewers, c.Parallel, c.Duration, c.Settle = s.node.URL+"/whep/demo", []int{200}, 200, time.Second, time.Second
	for range 3 {
		var crowd sync.WaitGroup
		burst := sync.OnceFunc(func() {
			crowd.Go(func() {
				report, err := bench.Run(t.Context(), c)
				if err != nil || report.Steps[0].Viewers.Connected != 200 || report.Steps[0].Join.FirstKeyframe == nil {
					t.Errorf("got %+v and %v, want 200 viewers with video", report, err)
					return
				}
				t.Logf("the others' first keyframes, in ms: %+v", *report.Steps[0].Join.FirstKeyframe)
			})
		})
		// The browser's first connectivity check starts the burst, so its handshake is among the others.
		s.join(t, gatewaytest.NewUDPRelay(t, s.node.Media, 1, func([]byte, gatewaytest.Fate) { burst() }, nil))
		crowd.Wait()
	}
}

func TestE2EBrowserMissesItsStart(t *testing.T) {
	// Types of DTLS records and messages. ChangeCipherSpec begins the last flight.
	const changeCipherSpec, handshake, serverHello = 20, 22, 2
	s := startShow(t)
	for _, name := range []string{"last flight", "first media"} {
		t.Run(name, func(t *testing.T) {
			var link atomic.Pointer[gatewaytest.UDPRelay]
			outage := sync.OnceFunc(func() {
				link.Load().Down.Set(gatewaytest.Impairment{Down: true})
				time.AfterFunc(30*time.Millisecond, func() { link.Load().Down.Set(gatewaytest.Impairment{}) })
			})
			var hello atomic.Bool // the node has sent its ServerHello
			up := func(b []byte, _ gatewaytest.Fate) {
				if name == "last flight" && hello.Load() && b[0] == handshake {
					outage()
				}
			}
			down := func(b []byte, _ gatewaytest.Fate) {
				if b[0] == handshake && b[13] == serverHello {
					hello.Store(true)
				} else if b[0] == changeCipherSpec {
					outage()
				}
			}
			link.Store(gatewaytest.NewUDPRelay(t, s.node.Media, 1, up, down))
			s.join(t, link.Load())
			if link.Load().Down.Counts().Lost == 0 {
				t.Error("nothing was lost")
			}
		})
	}
}
