package picture

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	colorURI       = "http://www.webrtc.org/experiments/rtp-hdrext/color-space"
	orientationURI = "urn:3gpp:video-orientation"
)

// extensionIDs has the IDs of header extensions, or 0 for one that was not negotiated.
type extensionIDs struct{ color, orientation uint8 }

func newPeer(t *testing.T, codec string) *webrtc.PeerConnection {
	t.Helper()
	engine := &webrtc.MediaEngine{}
	must(t, engine.RegisterCodec(fixture.CodecNamed(t, codec).Parameters, webrtc.RTPCodecTypeVideo))
	settings := sim.Settings(t)
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetIPFilter(net.IP.IsLoopback)
	api := webrtc.NewAPI(webrtc.WithMediaEngine(engine), webrtc.WithSettingEngine(settings), webrtc.WithInterceptorRegistry(&interceptor.Registry{}))
	pc, err := api.NewPeerConnection(webrtc.Configuration{})
	must(t, err)
	t.Cleanup(func() { must(t, pc.GracefulClose()) })
	return pc
}

// connect opens a session, and returns the IDs that the node has accepted. It adds the extensions
// to the text of the offer, because pion chooses its own IDs, and none above 14.
func connect(t *testing.T, n fixture.Node, path string, pc *webrtc.PeerConnection, ids extensionIDs) extensionIDs {
	t.Helper()
	offer, err := pc.CreateOffer(nil)
	must(t, err)
	must(t, pc.SetLocalDescription(offer))
	colorLine := fmt.Sprintf("a=extmap:%d %s\r\n", ids.color, colorURI)
	orientationLine := fmt.Sprintf("a=extmap:%d %s\r\n", ids.orientation, orientationURI)
	_, answer := n.Post(t, path, "", offer.SDP+colorLine+orientationLine)
	forPion := strings.NewReplacer(colorLine, "", orientationLine, "").Replace(answer.Body) // it refuses the highest IDs
	must(t, pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: forPion}))
	testwait.Eventually(t, path+" is connected", func() bool { return pc.ConnectionState() == webrtc.PeerConnectionStateConnected })
	if !strings.Contains(answer.Body, colorLine) {
		ids.color = 0
	}
	if !strings.Contains(answer.Body, orientationLine) {
		ids.orientation = 0
	}
	return ids
}

// publisher sends a clip in a loop. Like OBS, it ignores keyframe requests.
type publisher struct {
	packetizer
	t        *testing.T
	track    *webrtc.TrackLocalStaticRTP
	ids      extensionIDs
	units    [][][]byte
	sequence uint16
}

func publish(t *testing.T, n fixture.Node, room string, s scenario) *publisher {
	t.Helper()
	pc := newPeer(t, s.codec)
	track, err := webrtc.NewTrackLocalStaticRTP(fixture.CodecNamed(t, s.codec).Parameters.RTPCodecCapability, "video", "picture")
	must(t, err)
	_, err = pc.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	must(t, err)
	ids := extensionIDs{color: 8, orientation: 13}
	if s.form == highIDs {
		ids = extensionIDs{color: 16, orientation: 255}
	}
	ids = connect(t, n, "/whip/"+room, pc, ids)
	return &publisher{packetizer: newPacketizer(s), t: t, track: track, ids: ids, units: s.pictures(t), sequence: 65500}
}

// send sends count pictures, or fewer if ctx ends.
func (p *publisher) send(ctx context.Context, count int) {
	start := time.Now()
	for n := range count {
		select {
		case <-time.After(time.Until(start.Add(time.Duration(n) * time.Second / clipLength))):
		case <-ctx.Done():
			return
		}
		isKey := n%clipLength == 0
		payloads := p.payloads(p.units[n%clipLength], isKey)
		for i, payload := range payloads {
			p.sequence++
			packet := &rtp.Packet{Version: 2, SequenceNumber: p.sequence, Timestamp: uint32(n) * (90000 / clipLength), Payload: payload}
			if i == len(payloads)-1 {
				packet.Marker = true
				p.addExtensions(packet, isKey)
			}
			must(p.t, p.track.WriteRTP(packet))
		}
	}
}

// addExtensions follows libwebrtc, which repeats a rotation in every frame and a color only in keyframes.
func (p *publisher) addExtensions(last *rtp.Packet, isKey bool) {
	add := func(id uint8, value []byte) {
		if id > 14 {
			last.Extension = true
			last.ExtensionProfile = rtp.ExtensionProfileTwoByte
		}
		if id != 0 {
			must(p.t, last.SetExtension(id, value))
		}
	}
	if isKey && p.extension != (color{}) {
		value := p.extension.extension()
		if p.form == withHDR {
			value = append(value, make([]byte, 24)...)
		}
		add(p.ids.color, value)
	}
	if isKey || p.rotation != 0 {
		add(p.ids.orientation, []byte{byte(p.rotation / 90)})
	}
}

// viewer keeps the packets of a WHEP session.
type viewer struct {
	name  string
	codec string
	ids   extensionIDs

	mu      sync.Mutex // guards packets
	packets []*rtp.Packet
}

// watch connects a viewer, whose IDs differ from those of any publisher.
func watch(t *testing.T, n fixture.Node, room, codec, name string, form headerForm) *viewer {
	t.Helper()
	v := &viewer{name: name, codec: codec}
	pc := newPeer(t, codec)
	_, err := pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	must(t, err)
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for {
			packet, _, err := track.ReadRTP()
			if err != nil {
				return
			}
			v.mu.Lock()
			v.packets = append(v.packets, packet)
			v.mu.Unlock()
		}
	})
	ids := extensionIDs{color: 5, orientation: 7}
	if form == highIDs {
		ids = extensionIDs{color: 100, orientation: 15}
	}
	v.ids = connect(t, n, "/whep/"+room, pc, ids)
	return v
}

// output returns what has arrived so far.
func (v *viewer) output() output {
	v.mu.Lock()
	packets := slices.Clone(v.packets)
	v.mu.Unlock()
	slices.SortFunc(packets, func(a, b *rtp.Packet) int { return int(int16(a.SequenceNumber - b.SequenceNumber)) })
	pictures, err := (&assembler{codec: v.codec, ids: v.ids}).assemble(packets)
	return output{name: v.name, codec: v.codec, pictures: pictures, err: err}
}
