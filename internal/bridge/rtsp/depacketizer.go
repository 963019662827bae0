package rtsp

import (
	"fmt"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/recording/frames"
)

// emitter receives a frame without times, and its RTP timestamp.
type emitter func(timestamp uint32, f bridge.Frame)

// depacketizer turns the packets of a track into frames. It skips damaged ones.
type depacketizer interface {
	push(p *rtp.Packet, emit emitter)
}

func newDepacketizer(e encoding) (d depacketizer) {
	name := e.name
	switch {
	case e.video:
		d = newVideo(e)
	case name == "OPUS":
		d = wholePackets{&bridge.Format{Codec: frames.Opus, Rate: 48000, Channels: 2}}
	case (name == frames.PCMU || name == frames.PCMA) && e.rate == 8000 && e.channels == 1:
		d = wholePackets{&bridge.Format{Codec: name, Rate: 8000, Channels: 1}}
	case name == "MPEG4-GENERIC":
		d = newAAC(e)
	case name == "MP4A-LATM":
		d = newLATM(e)
	case name == "MPA":
		d = &mpegAudio{rate: e.rate}
	default: // with the rate, so that G.711 at 16 kHz has another name than the codec of WebRTC
		name = fmt.Sprintf("%s/%d/%d", name, e.rate, e.channels)
	}
	if d == nil {
		d = &unsupported{&bridge.Format{Video: e.video, Codec: name}}
	}
	return d
}

// wholePackets is an audio format with one frame in each packet.
type wholePackets struct{ format *bridge.Format }

func (w wholePackets) push(p *rtp.Packet, emit emitter) {
	if len(p.Payload) > 0 {
		emit(p.Timestamp, bridge.Frame{Format: w.format, Data: p.Payload})
	}
}

// unsupported only reports the name of its codec.
type unsupported struct{ format *bridge.Format }

func (u *unsupported) push(p *rtp.Packet, emit emitter) {
	emit(p.Timestamp, bridge.Frame{Format: u.format})
}
