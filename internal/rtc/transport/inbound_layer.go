package transport

import "github.com/pion/rtp"

// repairWindow is how far the sequence number of a retransmitted packet may be behind
// the newest packet of its stream.
const repairWindow = 1024

// track returns the section's current track with this SSRC, or nil.
func (s *inboundSection) track(ssrc uint32) *IncomingTrack {
	for _, l := range s.layers {
		if l.track != nil && l.track.SSRC == ssrc {
			return l.track
		}
	}
	return nil
}

// layer returns the layer of a packet with a new SSRC, or nil if the packet does not
// identify one. Publishers send the rid only in the first packets of a stream (RFC 8852
// section 3.3). Packets that arrive before one with a rid are dropped and requested
// again.
func (s *inboundSection) layer(h *rtp.Header) *inboundLayer {
	if first := s.layers[0]; first.rid == "" {
		return first
	}
	if l := s.layerByRID(h, s.ridID); l != nil {
		return l
	}
	for _, l := range s.layers {
		if l.track == nil && l.earlierSSRC == h.SSRC {
			return l
		}
	}
	return nil
}

// layerByRID returns the layer that header extension id names, or nil.
func (s *inboundSection) layerByRID(h *rtp.Header, id uint8) *inboundLayer {
	if id == 0 {
		return nil
	}
	rid := h.GetExtension(id)
	for _, l := range s.layers {
		if len(rid) > 0 && string(rid) == l.rid {
			return l
		}
	}
	return nil
}

// repairedTrack returns the track that an RTX packet belongs to, or nil if it is
// unknown. It tries the RTX SSRC, then the repaired rid, then the original sequence
// number (RFC 4588 section 5.3).
func (s *inboundSection) repairedTrack(h *rtp.Header, number uint16) *IncomingTrack {
	if only := s.layers[0]; only.rid == "" {
		if only.rtxSSRC != 0 && only.rtxSSRC != h.SSRC {
			return nil
		}
		return only.track
	}
	for _, l := range s.layers {
		if l.rtxSSRC == h.SSRC {
			return l.track
		}
	}
	l := s.layerByRID(h, s.repairedID)
	if l == nil {
		l = s.layerBySequence(number)
	}
	if l == nil {
		return nil
	}
	l.rtxSSRC = h.SSRC
	return l.track
}

// layerBySequence returns the layer whose recent sequence numbers include number, or
// nil unless exactly one layer matches.
func (s *inboundSection) layerBySequence(number uint16) (found *inboundLayer) {
	for _, l := range s.layers {
		if l.rtxSSRC != 0 || l.track == nil || !l.track.reception.isRecent(number) {
			continue
		}
		if found != nil {
			return nil
		}
		found = l
	}
	return found
}

// isRecent reports whether number is within repairWindow of the highest sequence number
// received.
func (r *reception) isRecent(number uint16) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.started && uint16(r.highest)-number < repairWindow
}
