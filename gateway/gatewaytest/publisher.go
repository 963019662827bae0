package gatewaytest

import (
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/whip"
)

// publisherConn is the connection and the goroutines of a publisher with a single session.
type publisherConn struct {
	pc        *webrtc.PeerConnection
	way       Way
	connected <-chan struct{}
	stopped   chan struct{}
	stop      func()
	running   sync.WaitGroup

	mu   sync.Mutex // guards errs
	errs []error
}

func newPublisherConn(t testing.TB, way Way, list []Codec) *publisherConn {
	t.Helper()
	return newPublisherConnWith(t, way, newAPI(t, list, way.Tune))
}

// newPublisherConnWith is newPublisherConn with another API.
func newPublisherConnWith(t testing.TB, way Way, api *webrtc.API) *publisherConn {
	t.Helper()
	pc := way.newPeer(t, api)
	c := &publisherConn{pc: pc, way: way, connected: watchState(pc), stopped: make(chan struct{})}
	c.stop = sync.OnceFunc(func() { close(c.stopped) })
	return c
}

// addTrack adds a track that sends frame(0), frame(1) and so on once the connection is
// up. The caller must read RTCP from the returned sender.
func (c *publisherConn) addTrack(t testing.TB, codec Codec, frame func(n int) []byte) *webrtc.RTPSender {
	t.Helper()
	track, err := webrtc.NewTrackLocalStaticSample(codec.Parameters.RTPCodecCapability, codec.Kind.String(), "test")
	if err != nil {
		t.Fatal(err)
	}
	sender, err := c.pc.AddTrack(track)
	if err != nil {
		t.Fatal(err)
	}
	c.every(codec.FrameLength, func(n int) bool {
		return c.check(track.WriteSample(media.Sample{Data: frame(n), Duration: codec.FrameLength}))
	})
	return sender
}

// onKeyframeRequest starts a goroutine that reads a sender's RTCP and calls handle for each
// PLI and FIR.
func (c *publisherConn) onKeyframeRequest(sender *webrtc.RTPSender, handle func()) {
	c.running.Go(func() {
		for {
			packets, _, err := sender.ReadRTCP()
			if err != nil {
				return
			}
			for _, packet := range packets {
				switch packet.(type) {
				case *rtcp.PictureLossIndication, *rtcp.FullIntraRequest:
					handle()
				}
			}
		}
	})
}

// publish opens the WHIP session.
func (c *publisherConn) publish(t testing.TB, url string) *whip.ClientSession {
	t.Helper()
	client := &whip.Client{URL: url, HTTP: c.way.client(t), Token: c.way.Token}
	session, err := client.Publish(t.Context(), c.pc)
	if err != nil {
		t.Fatalf("publish %s: %v", url, err)
	}
	return session
}

// every starts a goroutine that waits for the connection and then calls send at each
// interval, until send returns false or c is closed.
func (c *publisherConn) every(interval time.Duration, send func(n int) bool) {
	c.running.Go(func() {
		select {
		case <-c.connected:
		case <-c.stopped:
			return
		}
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for n := 0; send(n); n++ {
			select {
			case <-tick.C:
			case <-c.stopped:
				return
			}
		}
	})
}

// check reports whether err is nil or caused by a closed connection. It keeps other
// errors for close to report.
func (c *publisherConn) check(err error) bool {
	if err == nil || errors.Is(err, io.ErrClosedPipe) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.errs = append(c.errs, err)
	return false
}

// close sends DELETE if session is not nil, closes the connection and reports the
// errors that check has kept.
func (c *publisherConn) close(t testing.TB, session *whip.ClientSession) {
	t.Helper()
	c.stop()
	closeSession(t, session, c.pc)
	c.running.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, err := range c.errs {
		t.Errorf("publisher: %v", err)
	}
	c.errs = nil
}
