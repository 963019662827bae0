package frames

import (
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// vp8 depacketizes RFC 7741.
type vp8 struct{}

func (vp8) isFrameStart(payload []byte) bool {
	d := bitstream.ParseVP8(payload)
	return d.Length > 0 && d.Start
}

func (vp8) join(packets []*packet.Packet) (j joinResult) {
	j.data = make([]byte, 0, payloadSize(packets))
	for i, p := range packets {
		if len(p.Payload) == 0 {
			continue
		}
		d := bitstream.ParseVP8(p.Payload)
		if d.Length == 0 || i == 0 && !d.Start {
			return joinResult{}
		}
		j.data = append(j.data, p.Payload[d.Length:]...)
	}
	j.ok, j.hasMedia = true, true
	if j.data[0]&1 == 0 {
		size := bitstream.KeyframeSize(bitstream.VP8, packets[0].Payload)
		j.ok, j.track = size.Area() > 0, videoTrack(VP8, size, nil)
	}
	return j
}
