//go:build linux

package gatewaytest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// PlainPlayer is a WHEP viewer without support for events. When ICE reports a lost
// connection, which takes 5 s as in browsers, it opens a new session at the same URL.
type PlainPlayer struct {
	Seen Reel

	c    *Cluster
	url  string
	end  context.CancelFunc
	work sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	sessions int
	refused  []error // errors of failed attempts to open a session
}

// PlayPlainly starts a PlainPlayer that runs until the test ends.
func (c *Cluster) PlayPlainly(url string) *PlainPlayer {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.t.Context()))
	p := &PlainPlayer{c: c, url: url, end: cancel}
	p.work.Go(func() {
		for ctx.Err() == nil {
			if err := p.session(ctx); err != nil && ctx.Err() == nil {
				p.mu.Lock()
				p.refused = append(p.refused, err)
				p.mu.Unlock()
				select {
				case <-time.After(500 * time.Millisecond):
				case <-ctx.Done():
				}
			}
		}
	})
	c.t.Cleanup(p.Stop)
	return p
}

// browserDisconnectDelay is how long Chromium takes to report a lost connection after
// the peer's close_notify.
const browserDisconnectDelay = 5200 * time.Millisecond

// session plays until the connection is lost, as seen by a page that watches only the
// connection state.
func (p *PlainPlayer) session(ctx context.Context) (err error) {
	pc, err := p.c.Peer(nil)
	if err != nil {
		return err
	}
	var reading sync.WaitGroup
	defer func() {
		err = errors.Join(err, pc.Close())
		reading.Wait()
	}()
	gone := make(chan struct{})
	var once sync.Once
	pc.OnICEConnectionStateChange(func(s webrtc.ICEConnectionState) {
		if s == webrtc.ICEConnectionStateDisconnected || s == webrtc.ICEConnectionStateFailed {
			once.Do(func() { close(gone) })
		}
	})
	// Pion reports a close_notify at once, and its ICE agent continues. A browser's
	// connection state changes only after about five seconds.
	pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateClosed && ctx.Err() == nil {
			time.AfterFunc(browserDisconnectDelay, func() { once.Do(func() { close(gone) }) })
		}
	})
	pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		reading.Go(func() { drain(receiver.Read) })
		reading.Go(func() { p.Seen.Watch(track) })
	})
	if err := addReceiver(pc, webrtc.RTPCodecTypeVideo); err != nil {
		return err
	}
	opening, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	session, err := (&whep.Client{URL: p.url, HTTP: p.c.HTTP()}).Play(opening, pc)
	if err != nil {
		return fmt.Errorf("play: %w", err)
	}
	p.mu.Lock()
	p.sessions++
	p.mu.Unlock()
	select {
	case <-gone:
	case <-ctx.Done():
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = session.Close(closing) // the node may be gone
	}
	return nil
}

// Stop ends the player.
func (p *PlainPlayer) Stop() {
	p.end()
	p.work.Wait()
}

// PlainPublisher is a publisher that ignores reconnect events.
type PlainPublisher struct {
	PC      *webrtc.PeerConnection
	Session *whip.ClientSession
}

// PublishPlainly publishes a Studio's frames until the test ends. It returns once it is
// connected.
func (c *Cluster) PublishPlainly(url string, s *Studio) *PlainPublisher {
	c.t.Helper()
	pc, err := c.Peer(s)
	if err != nil {
		c.t.Fatal(err)
	}
	var reading sync.WaitGroup
	c.t.Cleanup(func() {
		pc.Close()
		reading.Wait()
	})
	up := watchState(pc)
	sender, err := pc.AddTrack(s.Track)
	if err != nil {
		c.t.Fatal(err)
	}
	p := &PlainPublisher{PC: pc}
	p.Session, err = (&whip.Client{URL: url, HTTP: c.HTTP()}).Publish(c.t.Context(), pc)
	if err != nil {
		c.t.Fatalf("publish %s: %v", url, err)
	}
	reading.Go(func() { drain(sender.Read) })
	select {
	case <-up:
	case <-time.After(20 * time.Second):
		c.t.Fatalf("publish %s: no connection", url)
	}
	return p
}
