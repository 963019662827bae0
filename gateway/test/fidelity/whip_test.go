package fidelity

import (
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whip"
)

// whipEncoder ignores keyframe requests and stays on its node, like OBS.
type whipEncoder struct {
	*world
	pc          *webrtc.PeerConnection
	local       [2]*webrtc.TrackLocalStaticRTP
	packetizers [2]packetizer
	orientation uint8 // the ID of the header extension
}

func (w *world) connectWHIP(url string) encoder {
	const orientationURI = "urn:3gpp:video-orientation"
	e, engine := &whipEncoder{world: w}, &webrtc.MediaEngine{}
	w.must(engine.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: orientationURI}, webrtc.RTPCodecTypeVideo))
	var err error
	for k, name := range w.codec {
		if name != "" {
			codec := fixture.CodecNamed(w.t, name)
			w.must(engine.RegisterCodec(codec.Parameters, codec.Kind))
			e.local[k], err = webrtc.NewTrackLocalStaticRTP(codec.Parameters.RTPCodecCapability, name, "fidelity")
			w.must(err)
		}
	}
	api := webrtc.NewAPI(webrtc.WithMediaEngine(engine), webrtc.WithSettingEngine(sim.Settings(w.t)), webrtc.WithInterceptorRegistry(&interceptor.Registry{}))
	e.pc, err = api.NewPeerConnection(webrtc.Configuration{})
	w.must(err)
	for k, track := range e.local {
		if track != nil {
			sender, err := e.pc.AddTrack(track)
			w.must(err)
			e.packetizers[k].ssrc = uint32(sender.GetParameters().Encodings[0].SSRC)
		}
	}
	_, err = (&whip.Client{URL: url, HTTP: sim.Client(w.t)}).Publish(w.t.Context(), e.pc)
	w.must(err)
	testwait.Eventually(w.t, "the encoder is connected", func() bool { return e.pc.ConnectionState() == webrtc.PeerConnectionStateConnected })
	e.orientation = uint8(e.pc.GetSenders()[video].GetParameters().HeaderExtensions[0].ID)
	time.Sleep(setupTime)
	return e
}

func (e *whipEncoder) send(f *frame) {
	p, fate := &e.packetizers[f.kind], ""
	if p.nextReport == 0 {
		fate = e.firstReport[f.kind]
	}
	report := p.report(e.script, f)
	if fate == reportEarly {
		e.must(e.pc.WriteRTCP([]rtcp.Packet{report}))
		p.nextReport += 4 * time.Second
	}
	for _, packet := range p.packets(e.script, f) {
		if packet.Marker && e.hasChanged(f.kind, rotates, f.dts) {
			e.must(packet.SetExtension(e.orientation, []byte{1}))
		}
		if !e.loses(f) {
			e.must(e.local[f.kind].WriteRTP(packet))
		}
	}
	if fate == reportLate {
		time.Sleep(time.Millisecond)
	}
	if report != nil && fate != reportEarly && fate != reportLost && e.firstReport[f.kind] != reportNever {
		e.must(e.pc.WriteRTCP([]rtcp.Packet{report}))
	}
}

func (e *whipEncoder) close() {
	time.Sleep(setupTime)
	e.must(e.pc.GracefulClose())
}
