package gatewaytest

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media/samplebuilder"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// newAPI returns a pion API with only the given codecs, the default interceptors and
// loopback candidates.
func newAPI(t testing.TB, list []Codec, tune func(*webrtc.SettingEngine)) *webrtc.API {
	t.Helper()
	return newAPIWith(t, list, tune, webrtc.RegisterDefaultInterceptors)
}

// newAPIWith is newAPI with other interceptors.
func newAPIWith(
	t testing.TB, list []Codec, tune func(*webrtc.SettingEngine), intercept func(*webrtc.MediaEngine, *interceptor.Registry) error,
) *webrtc.API {
	t.Helper()
	engine := &webrtc.MediaEngine{}
	for _, c := range list {
		if err := engine.RegisterCodec(c.Parameters, c.Kind); err != nil {
			t.Fatal(err)
		}
	}
	registry := &interceptor.Registry{}
	if err := intercept(engine, registry); err != nil {
		t.Fatal(err)
	}
	settings := sim.Settings(t)
	settings.SetIncludeLoopbackCandidate(true)
	if tune != nil {
		tune(&settings)
	}
	return webrtc.NewAPI(webrtc.WithMediaEngine(engine), webrtc.WithInterceptorRegistry(registry), webrtc.WithSettingEngine(settings))
}

// Publisher is a pion publisher that sends numbered frames.
type Publisher struct {
	PC      *webrtc.PeerConnection
	Session *whip.ClientSession

	conn *publisherConn

	mu   sync.Mutex          // guards sent
	sent map[string][][]byte // frames by codec name
}

// Publish starts a publisher in a room, with one track per codec and at most one per
// kind. It sends a keyframe every interval frames and none on request, and runs until
// Close or the end of the test.
func Publish(t testing.TB, base, room string, interval int, list ...Codec) *Publisher {
	t.Helper()
	return PublishWith(t, base, room, interval, nil, list...)
}

// PublishWith is like Publish, but lets tune change pion's settings.
func PublishWith(t testing.TB, base, room string, interval int, tune func(*webrtc.SettingEngine), list ...Codec) *Publisher {
	t.Helper()
	return PublishBy(t, base, room, interval, Way{Tune: tune}, list...)
}

// Way holds the settings with which a publisher or a viewer connects to a node.
type Way struct {
	HTTP  *http.Client // nil: http.DefaultClient
	Token string
	ICE   webrtc.Configuration
	Tune  func(*webrtc.SettingEngine) // optional
}

// client returns the HTTP client to use, or nil for http.DefaultClient.
func (w Way) client(t testing.TB) *http.Client {
	t.Helper()
	if w.HTTP == nil && sim.Network(t) != nil {
		return sim.Client(t)
	}
	return w.HTTP
}

func (w Way) newPeer(t testing.TB, api *webrtc.API) *webrtc.PeerConnection {
	t.Helper()
	pc, err := api.NewPeerConnection(w.ICE)
	if err != nil {
		t.Fatal(err)
	}
	return pc
}

// play opens a WHEP session in which pc receives one track of each kind.
func (w Way) play(t testing.TB, url string, pc *webrtc.PeerConnection, kinds ...webrtc.RTPCodecType) *whep.ClientSession {
	t.Helper()
	for _, kind := range kinds {
		if err := addReceiver(pc, kind); err != nil {
			t.Fatal(err)
		}
	}
	session, err := (&whep.Client{URL: url, HTTP: w.client(t), Token: w.Token}).Play(t.Context(), pc)
	if err != nil {
		t.Fatalf("play %s: %v", url, err)
	}
	return session
}

func addReceiver(pc *webrtc.PeerConnection, kind webrtc.RTPCodecType) error {
	_, err := pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	return err
}

// PublishBy is like Publish, but connects with the given settings.
func PublishBy(t testing.TB, base, room string, interval int, way Way, list ...Codec) *Publisher {
	t.Helper()
	conn := newPublisherConn(t, way, list)
	p := &Publisher{PC: conn.pc, conn: conn, sent: map[string][][]byte{}}
	t.Cleanup(func() { p.Close(t) })
	for _, c := range list {
		sender := conn.addTrack(t, c, func(n int) []byte {
			frame := c.Frame(n, n%interval == 0)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.sent[c.Name] = append(p.sent[c.Name], frame)
			return frame
		})
		conn.running.Go(func() { drain(sender.Read) })
	}
	p.Session = conn.publish(t, base+"/whip/"+room)
	return p
}

// drain reads RTCP so that pion's interceptors see it.
func drain(read func([]byte) (int, interceptor.Attributes, error)) {
	buf := make([]byte, 1500)
	for {
		if _, _, err := read(buf); err != nil {
			return
		}
	}
}

// watchState returns a channel that is closed when the connection is up.
func watchState(pc *webrtc.PeerConnection) <-chan struct{} {
	up := make(chan struct{})
	var once sync.Once
	pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateConnected {
			once.Do(func() { close(up) })
		}
	})
	return up
}

// Sent returns frame n of a codec, or nil if it has not been sent.
func (p *Publisher) Sent(codec string, n int) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n < 0 || n >= len(p.sent[codec]) {
		return nil
	}
	return p.sent[codec][n]
}

// Close sends DELETE and then closes the connection.
func (p *Publisher) Close(t testing.TB) {
	t.Helper()
	p.conn.close(t, p.Session)
	p.Session = nil
}

type closer interface {
	Close(ctx context.Context) error
}

func closeSession[S interface {
	comparable
	closer
}](t testing.TB, s S, pc *webrtc.PeerConnection,
) {
	t.Helper()
	var none S
	if s != none {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 5*time.Second)
		defer cancel()
		_ = s.Close(ctx) // the node may already be gone
	}
	if err := pc.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
}

// Sample is a frame that a viewer has received.
type Sample struct {
	Codec  string
	Number int
	Data   []byte
	At     time.Time
}

// Viewer is a pion viewer that reassembles frames.
type Viewer struct {
	PC      *webrtc.PeerConnection
	Session *whep.ClientSession
	// Up is closed when the connection is up.
	Up <-chan struct{}
	// Frames receives every frame in order; a full channel drops the newest.
	Frames chan Sample

	reading sync.WaitGroup
}

// View starts a viewer of a room that offers the given codecs.
func View(t testing.TB, base, room string, list ...Codec) *Viewer {
	t.Helper()
	return ViewWith(t, base, room, nil, list...)
}

// ViewWith is like View, but lets tune change pion's settings.
func ViewWith(t testing.TB, base, room string, tune func(*webrtc.SettingEngine), list ...Codec) *Viewer {
	t.Helper()
	return ViewBy(t, base, room, Way{Tune: tune}, list...)
}

// ViewBy is like View, but connects with the given settings.
func ViewBy(t testing.TB, base, room string, way Way, list ...Codec) *Viewer {
	t.Helper()
	pc := way.newPeer(t, newAPI(t, list, way.Tune))
	v := newViewer(t, pc, list)
	var kinds []webrtc.RTPCodecType
	for _, c := range list {
		if !slices.Contains(kinds, c.Kind) {
			kinds = append(kinds, c.Kind)
		}
	}
	v.Session = way.play(t, base+"/whep/"+room, pc, kinds...)
	return v
}

// newViewer returns a Viewer that reads the tracks of pc until the test ends.
func newViewer(t testing.TB, pc *webrtc.PeerConnection, list []Codec) *Viewer {
	t.Helper()
	v := &Viewer{PC: pc, Up: watchState(pc), Frames: make(chan Sample, 4096)}
	t.Cleanup(func() { v.Close(t) })
	pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		v.reading.Go(func() { drain(receiver.Read) })
		v.reading.Go(func() { v.read(track, list) })
	})
	return v
}

// read reassembles frames. It follows the payload type, because a publisher may return
// with another codec.
func (v *Viewer) read(track *webrtc.TrackRemote, list []Codec) {
	var codec Codec
	var assemble func(*rtp.Packet)
	for {
		packet, _, err := track.ReadRTP()
		if err != nil {
			return
		}
		if assemble == nil || uint8(codec.Parameters.PayloadType) != packet.PayloadType {
			found := false
			for _, c := range list {
				if uint8(c.Parameters.PayloadType) == packet.PayloadType {
					codec, found = c, true
				}
			}
			if !found {
				continue
			}
			assemble = newAssembler(codec, v.Frames)
		}
		assemble(packet)
	}
}

// newAssembler returns a function that takes the packets of a codec and sends each complete
// frame to frames, unless that is full.
func newAssembler(codec Codec, frames chan<- Sample) func(*rtp.Packet) {
	builder := samplebuilder.New(256, codec.Depacketizer(), codec.Parameters.ClockRate)
	return func(packet *rtp.Packet) {
		builder.Push(packet)
		for s := builder.Pop(); s != nil; s = builder.Pop() {
			select {
			case frames <- Sample{Codec: codec.Name, Number: FrameNumber(s.Data), Data: s.Data, At: time.Now()}:
			default:
			}
		}
	}
}

// Close sends DELETE and then closes the connection.
func (v *Viewer) Close(t testing.TB) {
	t.Helper()
	closeSession(t, v.Session, v.PC)
	v.Session = nil
	v.reading.Wait()
}

var _ rtp.Depacketizer = rawDepacketizer{}
