package rtsp

import (
	"strings"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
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
	case name == transportStreamName:
		d = &transportStream{}
	case e.video:
		d = newVideo(e)
	case name == "OPUS":
		d = wholePackets{&bridge.Format{Codec: frames.Opus, Rate: 48000, Channels: 2}}
	case name == frames.PCMU, name == frames.PCMA, name == bridge.L16:
		d = wholePackets{&bridge.Format{Codec: name, Rate: e.rate, Channels: e.channels}}
	case name == frames.G722:
		d = wholePackets{&bridge.Format{Codec: name, Rate: 16000, Channels: e.channels}}
	case name == "L8", name == "L24":
		d = newPCM(e)
	case strings.Contains(name, bridge.G726):
		d = newG726(e)
	case name == "MPEG4-GENERIC":
		d = newAAC(e)
	case name == "MP4A-LATM":
		d = newLATM(e)
	case name == "MPA":
		d = &mpegAudio{rate: e.rate}
	}
	if d == nil {
		d = &unsupported{&bridge.Format{Video: e.video, Codec: name}}
	}
	return d
}

func isSupported(d depacketizer) bool {
	_, lacking := d.(*unsupported)
	return !lacking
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
