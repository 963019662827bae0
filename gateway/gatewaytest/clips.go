package gatewaytest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/whip"
)

// ClipPublisher publishes clips with package whip's client. It answers NACKs and
// follows its room to another node. Senders with a RID are the layers of one video and
// must come first.
type ClipPublisher struct {
	api     *webrtc.API
	tracks  []*clipTrack
	stop    context.CancelFunc
	sending sync.WaitGroup
	working sync.WaitGroup
}

// PublishClips starts a ClipPublisher and returns once it is connected. The senders
// start shortly afterwards. It runs until Close or the end of the test.
func PublishClips(t testing.TB, url string, way Way, senders ...*recordingtest.Sender) *ClipPublisher {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	p := &ClipPublisher{stop: cancel}
	t.Cleanup(p.Close)
	var list []Codec
	for _, s := range senders {
		all := Codecs()
		c := all[slices.IndexFunc(all, func(c Codec) bool { return strings.EqualFold(c.Parameters.MimeType, s.Clip.Codec.MimeType) })]
		track, err := webrtc.NewTrackLocalStaticRTP(c.Parameters.RTPCodecCapability, c.Kind.String(), "clips", webrtc.WithRTPStreamID(s.RID))
		if err != nil {
			t.Fatal(err)
		}
		if c.Kind == webrtc.RTPCodecTypeAudio { // NACK for audio, which browsers do not offer
			c.Parameters.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack"}}
		}
		list, p.tracks = append(list, c), append(p.tracks, &clipTrack{track: track, request: s.OnRequest})
	}
	p.api = newAPIWith(t, list, way.Tune, func(m *webrtc.MediaEngine, r *interceptor.Registry) error {
		return errors.Join(webrtc.ConfigureNack(m, r), webrtc.ConfigureSimulcastExtensionHeaders(m)) // the senders write their own sender reports
	})
	p.working.Go(func() {
		err := (&whip.Client{URL: url, HTTP: way.client(t), Token: way.Token}).Stay(ctx, p.connect, func(whip.Step) {})
		if err != nil && ctx.Err() == nil {
			t.Errorf("the publisher at %s gave up: %v", url, err)
		}
	})
	Eventually(t, "the publisher is connected", func() bool {
		sender := p.tracks[0].sender.Load()
		return sender != nil && sender.Transport().State() == webrtc.DTLSTransportStateConnected
	})
	epoch := time.Now().Add(100 * time.Millisecond) // pion drops what is written before SRTP is ready
	for i, s := range senders {
		p.sending.Go(func() { s.Run(ctx, epoch, p.tracks[i]) })
	}
	return p
}

func (p *ClipPublisher) connect() (*webrtc.PeerConnection, error) {
	pc, err := p.api.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, err
	}
	var sender *webrtc.RTPSender
	for _, t := range p.tracks {
		if t.track.RID() != "" && sender != nil {
			err = sender.AddEncoding(t.track)
		} else {
			sender, err = pc.AddTrack(t.track)
		}
		if err != nil {
			return nil, errors.Join(err, pc.Close())
		}
		t.sender.Store(sender)
	}
	for _, t := range p.tracks {
		sender := t.sender.Load()
		p.working.Go(func() { t.listen(sender) })
	}
	return pc, nil
}

// Wait waits until all senders have finished.
func (p *ClipPublisher) Wait() { p.sending.Wait() }

// Close ends the session.
func (p *ClipPublisher) Close() {
	p.stop()
	p.sending.Wait()
	p.working.Wait()
}

// clipTrack writes to all current connections. Packets for a closing connection are
// lost, as intended.
type clipTrack struct {
	track   *webrtc.TrackLocalStaticRTP
	sender  atomic.Pointer[webrtc.RTPSender] // of the newest connection
	request func()
	packets int
}

func (t *clipTrack) Packet(p *rtp.Packet) {
	t.packets++
	if t.packets <= 10*ridPackets && t.track.RID() != "" {
		for _, e := range t.sender.Load().GetParameters().HeaderExtensions {
			if value := map[string]string{uriMID: "0", uriRID: t.track.RID()}[e.URI]; value != "" {
				_ = p.SetExtension(uint8(e.ID), []byte(value)) // both are short
			}
		}
	}
	_ = t.track.WriteRTP(p)
}

func (t *clipTrack) Report(ntp uint64, timestamp uint32) {
	sender := t.sender.Load()
	for _, e := range sender.GetParameters().Encodings {
		if e.RID == t.track.RID() {
			_, _ = sender.Transport().WriteRTCP([]rtcp.Packet{&rtcp.SenderReport{SSRC: uint32(e.SSRC), NTPTime: ntp, RTPTime: timestamp}})
		}
	}
}

func (t *clipTrack) listen(sender *webrtc.RTPSender) {
	for {
		packets, _, err := sender.ReadSimulcastRTCP(t.track.RID())
		if err != nil {
			return
		}
		for _, packet := range packets {
			if _, ok := packet.(*rtcp.PictureLossIndication); ok && t.request != nil {
				t.request()
			}
		}
	}
}
