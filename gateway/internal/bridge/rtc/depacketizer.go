package rtc

import (
	"fmt"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// How long frames wait for a lost packet. Players conceal lost audio, but not late audio.
const videoHold, audioHold = 500 * time.Millisecond, 100 * time.Millisecond

// depacketizer turns the packets of a pulled track into frames.
type depacketizer struct {
	hold      time.Duration
	epoch     time.Time         // time 0 of both tracks
	assembler *frames.Assembler // nil before the first payload
	mimeType  string
	ssrc      uint32
	newest    uint64 // extended sequence number; 0 before the first packet
	format    *bridge.Format
	clock     clock
	began     time.Time    // the arrival of the first payload; zero before it
	first     bridge.Frame // while it waits for sender reports
	flowing   bool         // the reader has returned a frame
}

// push adds a packet. A server may change to another negotiated codec at any time.
func (d *depacketizer) push(p *rtp.Packet, codec webrtc.RTPCodecCapability, color []byte, arrived time.Time) error {
	if d.newest == 0 {
		d.newest, d.ssrc = 2<<16+uint64(p.SequenceNumber), p.SSRC
	}
	seq := d.newest + uint64(int16(p.SequenceNumber-uint16(d.newest)))
	d.newest = max(d.newest, seq)
	if codec.MimeType != d.mimeType && len(p.Payload) > 0 {
		if seq < d.newest {
			return nil // a late packet of the previous codec
		}
		assembler, err := frames.New(frames.Config{Codec: codec, Hold: d.hold, TrustMarker: true})
		if err != nil {
			return fmt.Errorf("%w: a codec that was not offered", bridge.ErrMalformed)
		}
		next := clock{rate: int64(codec.ClockRate)}
		if d.assembler == nil { // a report may precede the first packet
			d.began, next.report = arrived, d.clock.report
		}
		d.assembler, d.mimeType, d.format, d.clock = assembler, codec.MimeType, nil, next
	}
	if d.assembler != nil {
		shared := &packet.Packet{Seq: seq, Timestamp: p.Timestamp, Marker: p.Marker, Payload: p.Payload, Arrived: arrived}
		if color != nil {
			shared.Extensions = []packet.HeaderExtension{{Kind: packet.ExtensionColorSpace, Value: color}}
		}
		d.assembler.Push(shared)
	}
	return nil
}

// next returns a frame if one is ready.
func (d *depacketizer) next(now time.Time) (bridge.Frame, bool) {
	for d.assembler != nil {
		u, ok := d.assembler.Next(now)
		if !ok {
			break
		}
		if u.Data == nil {
			continue
		}
		if t := u.Track; d.format == nil || t != nil && t.OuterColor() != d.format.Color { // the first frame has a Track
			d.format = &bridge.Format{Video: t.Kind == "video", Codec: t.Codec, Color: t.OuterColor()}
			if !d.format.Video {
				d.format.Rate, d.format.Channels = int(t.Rate), t.Channels
			}
		}
		at := d.clock.advance(u.Time, u.Arrived.Sub(d.epoch))
		return bridge.Frame{Format: d.format, PTS: at, DTS: at, Key: u.Key, Data: u.Data}, true
	}
	return bridge.Frame{}, false
}

// size returns the bytes of the packets that are not in a frame yet, and of a frame that waits.
func (d *depacketizer) size() int {
	if d.assembler == nil {
		return 0
	}
	return d.assembler.Buffered() + len(d.first.Data)
}
