package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/whip"
)

// keyframeInterval is in frames: one second.
const keyframeInterval = 30

// Publisher sends H264 and Opus with pion until it is closed.
type Publisher struct {
	PC      *webrtc.PeerConnection
	Session *whip.ClientSession

	http    *http.Client
	stop    context.CancelFunc
	running sync.WaitGroup
	up      chan struct{} // closed once connected
}

// Publish starts a publisher at a WHIP endpoint and returns once it is connected. ctx
// limits the call, not the lifetime of the publisher.
func Publish(ctx context.Context, endpoint string, target *Target) (*Publisher, error) {
	return publish(ctx, endpoint, target, func(p *Publisher, sendCtx context.Context) error {
		return p.add(sendCtx, webrtc.MimeTypeH264, "video", time.Second/30, func(n int) []byte { return frameH264(n, n%keyframeInterval == 0) })
	})
}

// publish starts a publisher with Opus and the video that addVideo adds.
func publish(ctx context.Context, endpoint string, target *Target, addVideo func(*Publisher, context.Context) error) (*Publisher, error) {
	pc, err := newPionAPI().NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, fmt.Errorf("conformance: create peer connection: %w", err)
	}
	sendCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	p := &Publisher{PC: pc, http: target.newClient(), stop: stop, up: make(chan struct{})}
	var once sync.Once
	pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateConnected {
			once.Do(func() { close(p.up) })
		}
	})
	err = errors.Join(
		p.add(sendCtx, webrtc.MimeTypeOpus, "audio", 20*time.Millisecond, func(n int) []byte { return frameOpus(n) }),
		addVideo(p, sendCtx))
	if err == nil {
		following := *p.http
		following.CheckRedirect = nil // let the WHIP client follow redirects
		client := whip.Client{URL: endpoint, Token: target.Token, HTTP: &following}
		p.Session, err = client.Publish(ctx, pc)
	}
	if err == nil {
		select {
		case <-p.up:
		case <-ctx.Done():
			err = fmt.Errorf("conformance: the publisher did not connect: %w", ctx.Err())
		}
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// add adds a track that sends frames of one codec once the connection is up.
func (p *Publisher) add(ctx context.Context, mime, kind string, every time.Duration, frame func(int) []byte) error {
	track, err := webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: mime}, kind, "conformance")
	if err != nil {
		return fmt.Errorf("conformance: create track: %w", err)
	}
	sender, err := p.PC.AddTrack(track)
	if err == nil {
		err = offerOnly(p.PC, sender, mime)
	}
	if err != nil {
		return fmt.Errorf("conformance: add track: %w", err)
	}
	p.running.Go(func() { // pion answers NACKs only while RTCP is being read
		buf := make([]byte, 1500)
		for {
			if _, _, err := sender.Read(buf); err != nil {
				return
			}
		}
	})
	p.running.Go(func() {
		select {
		case <-p.up:
		case <-ctx.Done():
			return
		}
		tick := time.NewTicker(every)
		defer tick.Stop()
		for n := 0; ; n++ {
			// Ignore errors: some checks end the connection on purpose.
			_ = track.WriteSample(media.Sample{Data: frame(n), Duration: every})
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}

// offerOnly restricts a sender's section to one codec and its RTX, so that the server
// has to select that codec.
func offerOnly(pc *webrtc.PeerConnection, sender *webrtc.RTPSender, mime string) error {
	var list []webrtc.RTPCodecParameters
	for _, c := range sender.GetParameters().Codecs {
		switch {
		case c.MimeType != mime:
			continue
		case mime == webrtc.MimeTypeH264 && !strings.Contains(c.SDPFmtpLine, "packetization-mode=1;profile-level-id=42e01f"):
			continue
		}
		list = append(list, c)
		for _, rtx := range sender.GetParameters().Codecs {
			if rtx.SDPFmtpLine == fmt.Sprintf("apt=%d", c.PayloadType) {
				list = append(list, rtx)
			}
		}
	}
	for _, t := range pc.GetTransceivers() {
		if t.Sender() == sender {
			return t.SetCodecPreferences(list)
		}
	}
	return errors.New("conformance: a sender without a transceiver")
}

// Close deletes the session and closes the connection.
func (p *Publisher) Close() {
	p.stop()
	if p.Session != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second) //nolint:forbidigo // the caller's context may be done
		_ = p.Session.Close(ctx)                                                // the session may already have ended
		cancel()
	}
	p.http.CloseIdleConnections()
	_ = p.PC.Close() // best effort
	p.running.Wait()
}

// newPionAPI returns a pion API with the default codecs and interceptors that also
// gathers loopback candidates.
func newPionAPI(change ...func(*webrtc.SettingEngine)) *webrtc.API {
	engine, registry := &webrtc.MediaEngine{}, &interceptor.Registry{}
	settings := webrtc.SettingEngine{}
	settings.SetIncludeLoopbackCandidate(true)
	for _, c := range change {
		c(&settings)
	}
	// Both calls fail only on conflicting codecs or extensions, and pion's defaults
	// have none.
	_ = engine.RegisterDefaultCodecs()
	_ = webrtc.RegisterDefaultInterceptors(engine, registry)
	return webrtc.NewAPI(webrtc.WithMediaEngine(engine), webrtc.WithInterceptorRegistry(registry), webrtc.WithSettingEngine(settings))
}
