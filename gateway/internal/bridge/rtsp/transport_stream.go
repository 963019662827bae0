package rtsp

import (
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
)

const transportStreamName = "MP2T"

// transportStream depacketizes MPEG-TS (RFC 2250 section 2). It holds both tracks and their times,
// so it emits nothing: the reader takes the frames from the demuxer.
type transportStream struct {
	ts.Demuxer
	err error // of the last packet
}

func (s *transportStream) push(p *rtp.Packet, _ emitter) { s.err = s.Write(p.Payload) }

// demux passes a packet to the transport stream of a track.
func (r *reader) demux(t *track, s *transportStream, p *rtp.Packet) {
	s.push(p, nil)
	t.size = s.Size()
	for f, ok := s.Next(); ok; f, ok = s.Next() {
		t.hasFrames = true
		r.ready = append(r.ready, f)
	}
}
