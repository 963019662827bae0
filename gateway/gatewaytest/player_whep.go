package gatewaytest

import (
	"bytes"
	"sync"
	"testing"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whep"
)

// WHEPPlayer is a Player with a video-only WHEP session.
type WHEPPlayer struct {
	Player
	Session *whep.ClientSession
	tap     *playerTap
}

// Play starts a WHEPPlayer that runs until the test ends.
func Play(t testing.TB, url string, way Way) *WHEPPlayer {
	t.Helper()
	p := &WHEPPlayer{}
	tap := &playerTap{player: &p.Player}
	pc := way.newPeer(t, newAPIWith(t, nil, way.Tune, tap.register))
	tap.pc, p.tap = pc, tap
	var ticking sync.WaitGroup
	t.Cleanup(func() {
		closeSession(t, p.Session, pc)
		ticking.Wait()
	})
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) { drain(track.Read) })
	p.Session = way.play(t, url, pc, webrtc.RTPCodecTypeVideo)
	ticking.Go(func() {
		for ticks := time.Tick(PlayerTick); t.Context().Err() == nil; <-ticks {
			tap.send(p.Tick())
		}
	})
	return p
}

// playerTap is an interceptor that passes raw packets to a Player, because pion's
// tracks hide padding and RTX.
type playerTap struct {
	interceptor.NoOp
	player *Player
	pc     *webrtc.PeerConnection
}

func (t *playerTap) register(m *webrtc.MediaEngine, r *interceptor.Registry) error {
	if err := m.RegisterDefaultCodecs(); err != nil {
		return err
	}
	r.Add(t)
	m.RegisterFeedback(webrtc.RTCPFeedback{Type: webrtc.TypeRTCPFBTransportCC}, webrtc.RTPCodecTypeVideo)
	return m.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: sdp.TransportCCURI}, webrtc.RTPCodecTypeVideo)
}

func (t *playerTap) NewInterceptor(string) (interceptor.Interceptor, error) { return t, nil }

func (t *playerTap) BindRemoteStream(info *interceptor.StreamInfo, next interceptor.RTPReader) interceptor.RTPReader {
	t.player.mu.Lock()
	defer t.player.mu.Unlock()
	if t.player.SSRC == 0 { // the RTX stream is bound next
		t.player.SSRC = info.SSRC
	}
	for _, e := range info.RTPHeaderExtensions {
		if e.URI == sdp.TransportCCURI {
			t.player.TransportID = uint8(e.ID)
		}
	}
	return interceptor.RTPReaderFunc(func(b []byte, a interceptor.Attributes) (int, interceptor.Attributes, error) {
		n, a, err := next.Read(b, a)
		if packet := new(rtp.Packet); err == nil && packet.Unmarshal(bytes.Clone(b[:n])) == nil {
			t.send(t.player.Receive(packet, time.Now()))
		}
		return n, a, err
	})
}

func (t *playerTap) send(packets []rtcp.Packet) {
	if len(packets) > 0 {
		_ = t.pc.WriteRTCP(packets) // fails when the connection ends
	}
}
