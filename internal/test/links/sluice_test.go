package links

import (
	"bytes"
	"io"
	"log/slog"
	"net/netip"
	"sync"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const profile = srtp.ProtectionProfileAeadAes128Gcm

// sluice is a real room and send path. It must run in a synctest bubble.
type sluice struct {
	w                    *world
	start                time.Time
	rooms                *sfu.Rooms
	plane                *egress.Plane
	sources              map[uint32]source // by SSRC
	viewer               *egress.Viewer
	keys                 egress.Keys
	decrypter, encrypter *srtp.Context

	mu   sync.Mutex // guards sent
	sent [][]byte   // since the last call of settle
}

func newSluice(w *world) server {
	key, salt, log := make([]byte, 16), make([]byte, 12), slog.New(slog.DiscardHandler)
	s := &sluice{
		w: w, start: time.Now(), sources: map[uint32]source{audioSSRC: make(source), videoSSRC: make(source)},
		keys:      egress.Keys{Profile: profile, LocalKey: key, LocalSalt: salt, RemoteKey: key, RemoteSalt: salt},
		decrypter: must(srtp.CreateContext(key, salt, profile)), encrypter: must(srtp.CreateContext(key, salt, profile)),
	}
	w.verbose = *showEvents
	var last adapt.Decision
	trace := func(_ string, _ adapt.Input, d adapt.Decision) {
		if d.Choice != last.Choice || d.Pace != last.Pace {
			w.logEvent("decision %+v", d)
		}
		last = d
	}
	s.rooms, s.plane = sfu.NewRooms(sfu.Config{Adapt: true, Trace: trace}, log), egress.NewPlane(log, s)
	w.Cleanup(func() {
		for _, src := range s.sources {
			close(src)
		}
		s.rooms.Close()
		s.plane.Close()
	})
	claim := must(s.rooms.Publish("show", "", sfu.ClaimConfig{Video: true}))
	must(0, claim.Start())
	opus, vp8 := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000}, webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}
	vp8.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack"}, {Type: "nack", Parameter: "pli"}}
	must(claim.AddTrack(sfu.TrackConfig{Kind: "audio", Codec: opus, SSRC: audioSSRC}, s.sources[audioSSRC]))
	must(claim.AddTrack(sfu.TrackConfig{Kind: "video", Codec: vp8, SSRC: videoSSRC}, s.sources[videoSSRC]))
	return s
}

// join sets up a viewer as package whep does with the latency auto.
func (s *sluice) join() {
	c := s.w.client
	audio, opus := egress.StreamConfig{Kind: "audio", SSRC: audioSSRC}, packet.Format{PayloadType: opusType, ClockRate: 48000}
	video := egress.StreamConfig{Kind: "video", SSRC: videoSSRC, RTXSSRC: rtxSSRC, Extensions: map[packet.ExtensionKind]uint8{}}
	if c.transportFeedback {
		video.Extensions[packet.ExtensionTransportCC] = transportID
	}
	if c.playoutDelay {
		video.Extensions[packet.ExtensionPlayoutDelay] = playoutID
	}
	if c.redundancy {
		opus.REDPayloadType = redType
		video.FECSSRC, video.FECPayloadType = fecSSRC, fecType
	}
	s.viewer = s.plane.NewViewer(egress.ViewerConfig{CNAME: "c", Streams: []egress.StreamConfig{audio, video}})
	must(0, s.viewer.Start(s.keys, netip.MustParseAddrPort("192.0.2.1:5000")))
	s.viewer.Stream("video").ProtectNextKeyframe()
	if c.playoutDelay {
		s.viewer.Stream("video").RetimeStart()
		s.viewer.Stream("video").AdaptPlayoutDelay()
	}
	sink := func(kind string, f packet.Format) *sfu.Sink {
		return &sfu.Sink{Stream: s.viewer.Stream(kind), Format: func(webrtc.RTPCodecCapability) (packet.Format, bool) { return f, true }}
	}
	vp8 := packet.Format{PayloadType: videoType, RTXPayloadType: rtxType, ClockRate: 90000, NACK: true}
	if c == gstreamer { // see whep.freezesWithRTX
		vp8.RTXPayloadType = 0
	}
	must(s.rooms.Subscribe("show", "", sfu.SubscriptionConfig{})).Start(sink("audio", opus), sink("video", vp8))
	s.settle()
}

func (s *sluice) advance() {
	time.Sleep(time.Until(s.start.Add(s.w.now)))
	s.settle()
}

func (s *sluice) publish(packets ...*rtp.Packet) {
	for _, p := range packets {
		s.sources[p.SSRC] <- p
	}
	s.settle()
}

// feedback gives each packet its own datagram, so that the work for one cannot race with that for the next.
func (s *sluice) feedback(packets []rtcp.Packet) {
	for _, p := range packets {
		must(0, s.viewer.HandleRTCP(must(s.encrypter.EncryptRTCP(nil, must(p.Marshal()), nil))))
		s.settle()
	}
}

// settle waits until the server is idle, and passes what it has sent to the link.
func (s *sluice) settle() {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.sent {
		if isRTCP := b[1] >= 192 && b[1] < 224; !isRTCP {
			s.w.sendRTP(must(s.decrypter.DecryptRTP(b[:0], b, nil)))
			continue
		}
		for _, p := range must(rtcp.Unmarshal(must(s.decrypter.DecryptRTCP(nil, b, nil)))) {
			if report, ok := p.(*rtcp.SenderReport); ok && report.SSRC == videoSSRC {
				s.w.sendReport(report)
			}
		}
	}
	s.sent = s.sent[:0]
}

// WriteToUDPAddrPort implements egress.PacketWriter.
func (s *sluice) WriteToUDPAddrPort(b []byte, _ netip.AddrPort) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = append(s.sent, bytes.Clone(b))
	return len(b), nil
}

// source implements sfu.Source.
type source chan *rtp.Packet

func (s source) Read(b []byte) (int, error) {
	if p, ok := <-s; ok {
		return p.MarshalTo(b)
	}
	return 0, io.EOF
}

func (source) WriteRTCP([]rtcp.Packet) error { return nil }
