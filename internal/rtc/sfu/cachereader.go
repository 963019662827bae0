package sfu

import (
	"slices"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// CacheReader follows a track's keyframe cache, and returns it as the publisher's RTP packets, so that
// a track of another process can begin with them. It is not safe for concurrent use.
type CacheReader struct {
	track       *Track
	payloadType uint8
	count       int            // of the cached packets that Read has returned
	last        *packet.Packet // of those
}

// NewCacheReader returns a reader whose packets have the given payload type.
func (t *Track) NewCacheReader(payloadType uint8) *CacheReader {
	return &CacheReader{track: t, payloadType: payloadType}
}

// Read returns the packets that were cached since the last call. After a keyframe or a late packet, it
// returns the whole cache instead, which replaces all earlier results.
func (r *CacheReader) Read() (list [][]byte, replaces bool) {
	t := r.track
	t.mu.Lock()
	cached := t.cache.packets
	replaces = r.count > len(cached) || r.count > 0 && cached[r.count-1] != r.last
	if replaces {
		r.count = 0
	}
	added := slices.Clone(cached[r.count:])
	offset := t.inserted.latestOffset() // the track inserts packets only before a keyframe
	t.mu.Unlock()
	for _, p := range added {
		r.count++
		r.last = p
		if b, err := r.marshal(p, uint16(p.Seq-offset)); err == nil {
			list = append(list, b)
		}
	}
	return list, replaces
}

func (r *CacheReader) marshal(p *packet.Packet, number uint16) ([]byte, error) {
	cfg := &r.track.cfg
	out := rtp.Packet{
		Version: 2, Marker: p.Marker, PayloadType: r.payloadType, SSRC: cfg.SSRC, SequenceNumber: number, Timestamp: p.Timestamp, Payload: p.Payload,
	}
	for id, kind := range cfg.Extensions {
		if value := p.Extension(kind); value != nil {
			out.Extension = true
			out.ExtensionProfile = rtp.ExtensionProfileTwoByte
			_ = out.SetExtension(id, value) // that profile takes all that can arrive
		}
	}
	return out.Marshal()
}
