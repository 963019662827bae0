//go:build e2e

package adapt_test

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// These tests run the whole control loop under testing/synctest: real rooms, a real
// plane, the link emulator and a player. SLUICE_TRACE=1 prints every controller step.
//
// A run is reproducible. Goroutines that wake at the same virtual time run in random order,
// so each source of input is an actor that has instants of its own.

const (
	second = time.Second
	ms     = time.Millisecond

	low, middle, high = 0, 1, 2 // layers of 150, 500 and 2,500 kbit/s

	videoSSRC, rtxSSRC, audioSSRC = 10, 11, 20
)

var constrained, simulcast = gatewaytest.Narrow, gatewaytest.FakeSimulcast

type simulation struct {
	*testing.T
	rooms    *sfu.Rooms
	claim    *sfu.Claim
	plane    *egress.Plane
	encoders []*gatewaytest.Encoder
	tracks   []*sfu.Track // parallel to encoders, then the audio
	epoch    time.Time    // of the encoders
	viewers  sync.Map     // by port
	ports    uint16
	wg       sync.WaitGroup

	actors actor // the last one created

	mu     sync.Mutex // guards the fields below
	events []sfu.Event
	onSend func(port uint16, size int)
}

// actor is a goroutine that gives input to the system. Its value is the nanosecond of each
// microsecond at which it may act.
type actor int64

// script is the actor of the test function.
const script actor = 0

func (w *simulation) newActor() actor {
	w.actors++
	if w.actors >= actor(time.Microsecond) {
		w.Fatal("too many actors")
	}
	return w.actors
}

// awaitTurn waits for the actor's next instant, which may be the current one, and until the
// system has handled all earlier input and its own timers.
func (a actor) awaitTurn() {
	const period = int64(time.Microsecond)
	time.Sleep(time.Duration((int64(a) + period - time.Now().UnixNano()%period) % period))
	synctest.Wait()
}

// sleep is time.Sleep for the test function, which calls it or script.awaitTurn between any
// two actions that make the system send.
func sleep(d time.Duration) {
	script.awaitTurn()
	time.Sleep(d)
	script.awaitTurn()
}

// simulate runs a test after the encoders and an audio track have been live for a few
// seconds.
func simulate(t *testing.T, encoders []*gatewaytest.Encoder, test func(*simulation)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w, log := &simulation{T: t}, slog.New(slog.DiscardHandler)
		cfg := sfu.Config{Adapt: true, OnEvent: func(e sfu.Event) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if e.Type == sfu.LayerChanged {
				w.events = append(w.events, e)
			}
		}}
		if os.Getenv("SLUICE_TRACE") != "" {
			cfg.Trace = func(session string, in adapt.Input, d adapt.Decision) {
				t.Logf("%s%s", session, must(json.Marshal(step{in, d})))
			}
		}
		w.rooms, w.plane = sfu.NewRooms(cfg, log), egress.NewPlane(log, w)
		t.Cleanup(func() {
			w.wg.Wait()
			w.rooms.Close()
			w.plane.Close()
		})
		w.publish(encoders)
		sleep(4300 * ms)
		test(w)
	})
}

// step is a line of a trace.
type step struct {
	Input    adapt.Input    `json:"input"`
	Decision adapt.Decision `json:"decision"`
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *simulation) publish(encoders []*gatewaytest.Encoder) { w.publishAs("", encoders) }

func (w *simulation) publishAs(name string, encoders []*gatewaytest.Encoder) {
	w.encoders, w.claim = encoders, must(w.rooms.Publish("demo", name, sfu.ClaimConfig{Video: true, Identity: "anna"}))
	must(0, w.claim.Start())
	w.tracks, w.epoch = nil, time.Now()
	for i, s := range gatewaytest.Senders(encoders, recordingtest.FakeAudio()) {
		s.Late = time.Duration(i+1) * 37 * time.Microsecond // encoders do not finish their frames at once
		codec := s.Clip.Codec
		codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack", Parameter: "pli"}}
		src := &source{actor: w.newActor(), packets: make(chan *rtp.Packet, 256), request: s.OnRequest}
		src.track = must(w.claim.AddTrack(sfu.TrackConfig{Kind: s.Clip.Kind(), Codec: codec, SSRC: uint32(i + 1), RID: s.RID}, src))
		w.tracks = append(w.tracks, src.track)
		w.wg.Go(func() {
			s.Run(w.Context(), time.Now(), src)
			close(src.packets)
		})
	}
}

// source connects a sender to a track.
type source struct {
	actor   actor
	packets chan *rtp.Packet
	track   *sfu.Track
	request func()
}

func (s *source) Packet(p *rtp.Packet) {
	s.actor.awaitTurn()
	select {
	case s.packets <- p:
	default: // its claim has ended
	}
}

func (s *source) Report(ntp uint64, timestamp uint32) {
	s.actor.awaitTurn()
	s.track.SenderReport(ntp, timestamp, time.Now())
}

func (s *source) Read(b []byte) (int, error) {
	if p, ok := <-s.packets; ok {
		return p.MarshalTo(b)
	}
	return 0, io.EOF
}

func (s *source) WriteRTCP([]rtcp.Packet) error {
	s.request() // only PLI was negotiated
	return nil
}

type viewer struct {
	*sfu.Subscription
	player               gatewaytest.Player
	media                *egress.Viewer
	down, up             *gatewaytest.Direction
	feedback             actor // delivers what leaves up
	decrypter, encrypter *srtp.Context
	encryptMu            sync.Mutex
	audioPackets         atomic.Int64
	onAudio              func() // may be nil
	sharesLink           bool   // down belongs to a participant
}

func withoutTransportCC(v *viewer) { v.player.TransportID = 0 }

func pinned(rid string) func(*viewer) {
	return func(v *viewer) { must(0, v.Select(sfu.Selection{RID: rid})) }
}

// addViewer adds a viewer behind link.
func (w *simulation) addViewer(link gatewaytest.Impairment, options ...func(*viewer)) *viewer {
	return w.resumeViewer(sfu.Resume{}, link, options...)
}

// resumeViewer is addViewer for a viewer that has had another session.
func (w *simulation) resumeViewer(from sfu.Resume, link gatewaytest.Impairment, options ...func(*viewer)) *viewer {
	return w.openViewer("", sfu.SubscriptionConfig{Resume: from}, link, options...)
}

func (w *simulation) openViewer(publication string, cfg sfu.SubscriptionConfig, link gatewaytest.Impairment, options ...func(*viewer)) *viewer {
	defer script.awaitTurn()
	cfg.LayersChanged = func() {}
	const profile = srtp.ProtectionProfileAeadAes128Gcm
	key, salt := make([]byte, 16), make([]byte, 12)
	w.ports++
	v := &viewer{
		Subscription: must(w.rooms.Subscribe("demo", publication, cfg)),
		player:       gatewaytest.Player{SSRC: videoSSRC, TransportID: 3},
		down:         gatewaytest.NewDirection(uint64(w.ports), nil), up: gatewaytest.NewDirection(0, nil),
		feedback:  w.newActor(),
		decrypter: must(srtp.CreateContext(key, salt, profile)), encrypter: must(srtp.CreateContext(key, salt, profile)),
	}
	for _, o := range options {
		o(v)
	}
	v.set(link)
	w.viewers.Store(w.ports, v)
	v.media = w.plane.NewViewer(egress.ViewerConfig{CNAME: "c", Streams: []egress.StreamConfig{
		{Kind: "audio", SSRC: audioSSRC},
		{Kind: "video", SSRC: videoSSRC, RTXSSRC: rtxSSRC, Extensions: map[packet.ExtensionKind]uint8{packet.ExtensionTransportCC: v.player.TransportID}},
	}})
	must(0, v.media.Start(egress.Keys{Profile: profile, LocalKey: key, LocalSalt: salt, RemoteKey: key, RemoteSalt: salt}, netip.AddrPortFrom(netip.IPv6Loopback(), w.ports)))
	format := func(c webrtc.RTPCodecCapability) (packet.Format, bool) {
		return packet.Format{PayloadType: 96, RTXPayloadType: 97, ClockRate: c.ClockRate}, true
	}
	v.Start(&sfu.Sink{Stream: v.media.Stream("audio"), Format: format}, &sfu.Sink{Stream: v.media.Stream("video"), Format: format})
	ticker := w.newActor()
	w.wg.Go(func() {
		for time.Sleep(16011 * time.Microsecond); w.Context().Err() == nil; time.Sleep(gatewaytest.PlayerTick) {
			ticker.awaitTurn()
			v.send(v.player.Tick())
		}
		if !v.sharesLink {
			v.down.Close()
		}
		v.up.Close()
	})
	return v
}

// observe has f called for each packet that the plane sends. nil ends that.
func (w *simulation) observe(f func(port uint16, size int)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onSend = f
}

// WriteToUDPAddrPort implements egress.PacketWriter.
func (w *simulation) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	found, _ := w.viewers.Load(to.Port())
	v := found.(*viewer)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.onSend != nil {
		w.onSend(to.Port(), len(b))
	}
	v.down.Send(bytes.Clone(b), v.receive)
	return len(b), nil
}

func (v *viewer) receive(b []byte) {
	if b[1]&0x7f < 96 {
		return // RTCP
	}
	p := new(rtp.Packet)
	must(0, p.Unmarshal(must(v.decrypter.DecryptRTP(b[:0], b, nil))))
	if p.SSRC == audioSSRC {
		v.audioPackets.Add(1)
		if v.onAudio != nil {
			v.onAudio()
		}
		return
	}
	v.send(v.player.Receive(p, time.Now()))
}

// send gives each packet its own datagram. In a compound one, the retransmissions for a NACK
// would race with the layer change that the feedback before it causes.
func (v *viewer) send(packets []rtcp.Packet) {
	v.encryptMu.Lock()
	defer v.encryptMu.Unlock()
	for _, p := range packets {
		v.up.Send(must(v.encrypter.EncryptRTCP(nil, must(p.Marshal()), nil)), func(b []byte) {
			v.feedback.awaitTurn()
			must(0, v.media.HandleRTCP(b))
		})
	}
}

func (v *viewer) set(link gatewaytest.Impairment) {
	v.down.Set(link)
	v.up.Set(gatewaytest.Impairment{Delay: link.Delay, Down: link.Down})
}

// watch returns what the player shows during the next d.
func (v *viewer) watch(d time.Duration) gatewaytest.Viewing {
	from := time.Now()
	sleep(d)
	return v.player.Seen(from, time.Now())
}

// watchOver switches to link and then calls watch.
func (v *viewer) watchOver(link gatewaytest.Impairment, d time.Duration) gatewaytest.Viewing {
	v.set(link)
	return v.watch(d)
}

func (v *viewer) reception() sfu.Reception {
	r, _ := v.Reception()
	return r
}
