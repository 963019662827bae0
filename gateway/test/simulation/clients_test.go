package simulation

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

const (
	frameInterval    = 100 * time.Millisecond
	keyframeInterval = 10 // frames
	stampSize        = 19
)

var vp8 = webrtc.RTPCodecParameters{PayloadType: 96, MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}

// client is a publisher or a viewer that reconnects: the product's Go client, or a standardClient.
type client struct {
	cancel   context.CancelFunc
	running  sync.WaitGroup
	newest   atomic.Int64 // when the newest frame of a viewer was sent, in Unix nanoseconds
	sessions atomic.Int64 // opened by a standardClient
	missed   atomic.Int64 // frames between the first and the newest that a viewer did not get
}

// receive records a frame by the time at which it was sent.
func (c *client) receive(sent int64) {
	newest := c.newest.Load()
	if sent <= newest {
		return
	}
	if newest != 0 {
		c.missed.Add((sent-newest)/int64(frameInterval) - 1)
	}
	c.newest.Store(sent)
}

func (c *client) close() {
	c.cancel()
	c.running.Wait()
}

func (c *client) hasFrameSince(at time.Time) bool { return c.newest.Load() >= at.UnixNano() }

func (w *world) newClient() (*client, context.Context, *webrtc.API) {
	ctx, cancel := context.WithCancel(w.Context())
	c := &client{cancel: cancel}
	w.Cleanup(c.close)
	var engine webrtc.MediaEngine
	h264 := fixture.CodecNamed(w.T, "H264").Parameters
	if err := errors.Join(engine.RegisterCodec(vp8, webrtc.RTPCodecTypeVideo), engine.RegisterCodec(h264, webrtc.RTPCodecTypeVideo)); err != nil {
		w.Fatal(err)
	}
	return c, ctx, webrtc.NewAPI(webrtc.WithSettingEngine(sim.Settings(w.T)), webrtc.WithMediaEngine(&engine), webrtc.WithInterceptorRegistry(&interceptor.Registry{}))
}

func (w *world) noteSteps(name string) func(whip.Step) {
	return func(s whip.Step) { w.note("  %s: %s (%v)", name, s.What, s.Err) }
}

// frame returns a VP8 frame of one packet, which ends with the time.
func frame(n int) []byte {
	header := []byte{0x11, 0, 0}
	if n%keyframeInterval == 0 {
		header = []byte{0x10, 0, 0, 0x9d, 0x01, 0x2a, 160, 0, 90, 0}
	}
	return stamp(header)
}

// stamp appends the time as text, which has no H264 start code.
func stamp(b []byte) []byte { return fmt.Appendf(b, "%0*d", stampSize, time.Now().UnixNano()) }

func (w *world) startPublisher(name, room, token string) *client {
	return w.startPublisherAs(nil, name, room, token)
}

func (w *world) startStandardPublisher(name, room, token string) *client {
	return w.startPublisherAs(&standardClient{delay: time.Second}, name, room, token)
}

// startPublisherAs uses the product's client if standard is nil.
func (w *world) startPublisherAs(standard *standardClient, name, room, token string) *client {
	c, ctx, pion := w.newClient()
	track, err := webrtc.NewTrackLocalStaticSample(vp8.RTPCodecCapability, "video", name)
	if err != nil {
		w.Fatal(err)
	}
	connect := func() (*webrtc.PeerConnection, error) {
		pc, err := pion.NewPeerConnection(webrtc.Configuration{})
		if err == nil {
			_, err = pc.AddTrack(track)
		}
		return pc, err
	}
	endpoint := &whip.Client{URL: publicURL + "/whip/" + room, Token: token, HTTP: w.machines.balancer(w.random.Uint64())}
	stay := func() error { return endpoint.Stay(ctx, connect, w.noteSteps(name)) }
	if standard != nil {
		stay = func() error {
			return standard.run(ctx, c, connect, func(pc *webrtc.PeerConnection) error {
				_, err := endpoint.Publish(ctx, pc)
				w.note("  %s: offers (%v)", name, err)
				return err
			})
		}
	}
	c.running.Go(func() { w.note("  %s: ended (%v)", name, stay()) })
	c.running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			_ = track.WriteSample(media.Sample{Data: frame(n), Duration: frameInterval}) // fails while a session closes
			time.Sleep(frameInterval)
		}
	})
	return c
}

func (w *world) startViewer(name, room, token string) *client {
	return w.startViewerAs(nil, name, room, token)
}

// startViewerAs uses the product's client if standard is nil.
func (w *world) startViewerAs(standard *standardClient, name, room, token string) *client {
	c, ctx, pion := w.newClient()
	connect := func() (*webrtc.PeerConnection, error) {
		pc, err := pion.NewPeerConnection(webrtc.Configuration{})
		if err == nil {
			_, err = pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		}
		return pc, err
	}
	read := func(_ *webrtc.TrackRemote, p *rtp.Packet) {
		if sent, err := strconv.ParseInt(string(p.Payload[max(0, len(p.Payload)-stampSize):]), 10, 64); err == nil {
			c.receive(sent)
		}
	}
	endpoint := &whep.Client{URL: publicURL + "/whep/" + room, Token: token, HTTP: w.machines.balancer(w.random.Uint64())}
	stay := func() error { return endpoint.Stay(ctx, connect, read, w.noteSteps(name)) }
	if standard != nil {
		stay = func() error {
			return standard.run(ctx, c, connect, func(pc *webrtc.PeerConnection) error {
				pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
					for p, _, err := track.ReadRTP(); err == nil; p, _, err = track.ReadRTP() {
						read(track, p)
					}
				})
				_, err := endpoint.Play(ctx, pc)
				w.note("  %s: offers (%v)", name, err)
				return err
			})
		}
	}
	c.running.Go(func() { w.note("  %s: ended (%v)", name, stay()) })
	return c
}
