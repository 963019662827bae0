//go:build linux

package gatewaytest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// OwnClient is a viewer or publisher that uses the Stay method of package whep or whip,
// so it follows reconnect events and recovers from a lost session.
type OwnClient struct {
	Seen Reel // frames that a viewer has received

	t    testing.TB
	name string
	end  context.CancelFunc
	work sync.WaitGroup
	up   chan struct{} // closed when the first session is open

	mu    sync.Mutex // guards the fields below
	isUp  bool       // up is closed
	steps []OwnStep
}

// OwnStep is a step of an OwnClient with its time.
type OwnStep struct {
	whep.Step
	At time.Time
}

func (s OwnStep) String() string {
	text := fmt.Sprintf("%s %s %s", s.At.Format("05.000"), s.What, s.URL)
	if s.Err != nil {
		text += " " + s.Err.Error()
	}
	return text
}

// start runs stay until the test ends.
func (c *Cluster) start(name string, stay func(ctx context.Context, o *OwnClient) error) *OwnClient {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.t.Context()))
	o := &OwnClient{t: c.t, name: name, end: cancel, up: make(chan struct{})}
	o.work.Go(func() {
		if err := stay(ctx, o); err != nil {
			o.t.Errorf("%s gave up: %v", name, err)
		}
	})
	c.t.Cleanup(o.Stop)
	return o
}

func (o *OwnClient) record(s whep.Step) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if s.What == whep.Up && !o.isUp {
		o.isUp = true
		close(o.up)
	}
	o.steps = append(o.steps, OwnStep{s, time.Now()})
}

// Steps returns all steps so far.
func (o *OwnClient) Steps() []OwnStep {
	o.mu.Lock()
	defer o.mu.Unlock()
	return append([]OwnStep(nil), o.steps...)
}

// Count returns how many steps of a kind have occurred.
func (o *OwnClient) Count(what string) (n int) {
	for _, s := range o.Steps() {
		if string(s.What) == what {
			n++
		}
	}
	return n
}

// WaitUp waits for the first session.
func (o *OwnClient) WaitUp() {
	o.t.Helper()
	select {
	case <-o.up:
	case <-time.After(20 * time.Second):
		o.t.Fatalf("%s has no session: %v", o.name, o.Steps())
	}
}

// Stop ends the client's session.
func (o *OwnClient) Stop() {
	o.end()
	o.work.Wait()
}

// Play starts a viewer that runs until the test ends.
func (c *Cluster) Play(url string) *OwnClient {
	c.t.Helper()
	return c.start("viewer of "+url, func(ctx context.Context, o *OwnClient) error {
		connect := func() (*webrtc.PeerConnection, error) {
			pc, err := c.Peer(nil)
			if err != nil {
				return nil, err
			}
			err = addReceiver(pc, webrtc.RTPCodecTypeVideo)
			return pc, err
		}
		var a frameAssembler
		read := func(track *webrtc.TrackRemote, p *rtp.Packet) {
			if n := a.add(p, track.Codec().MimeType); n >= 0 {
				o.Seen.Saw(n, time.Now())
			}
		}
		return (&whep.Client{URL: url, HTTP: c.HTTP()}).Stay(ctx, connect, read, o.record)
	})
}

// Publish publishes a Studio's frames until the test ends. It returns once the session
// is open.
func (c *Cluster) Publish(url string, s *Studio) *OwnClient {
	c.t.Helper()
	o := c.start("publisher at "+url, func(ctx context.Context, o *OwnClient) error {
		connect := func() (*webrtc.PeerConnection, error) {
			pc, err := c.Peer(s)
			if err != nil {
				return nil, err
			}
			sender, err := pc.AddTrack(s.Track)
			if err == nil {
				o.work.Go(func() { drain(sender.Read) })
			}
			return pc, err
		}
		return (&whip.Client{URL: url, HTTP: c.HTTP()}).Stay(ctx, connect, o.record)
	})
	o.WaitUp()
	return o
}
