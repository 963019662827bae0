package packet

import "time"

// Source is the incoming track that feeds streams. Its methods may be called from any
// goroutine, including from inside Bind and Write. They must not block, acquire a lock
// that is held around those calls, or call back into egress. Its dynamic type must be
// comparable, such as a pointer.
type Source interface {
	// Packet returns a recent packet for retransmission, or nil if it is not available.
	// It must be byte for byte the packet that was passed to Write, except for MarkerAdded,
	// because without RTX it is encrypted again under the same index.
	Packet(seq uint64) *Packet
	// Clock returns the RTP timestamp that corresponds to now on the gateway's clock,
	// for sender reports. Tracks of one publication share their mapping, so that
	// viewers can synchronize audio and video. It returns false until a packet has been
	// received.
	Clock(now time.Time) (timestamp uint32, ok bool)
	// Expected is like Clock but based on arrival times: it returns the timestamp of a
	// packet that arrives now with minimal delay.
	Expected(now time.Time) (timestamp uint32, ok bool)
	// Timeline returns a comparable value that is equal for sources with comparable
	// clocks, that is, those of one publisher.
	Timeline() any
	// RequestKeyframe asks the publisher for a keyframe; requests are merged
	// and throttled by the source. Audio sources ignore it.
	RequestKeyframe()
}

// Format holds the viewer's negotiated parameters for the codec of a stream's source.
type Format struct {
	PayloadType    uint8
	RTXPayloadType uint8 // 0 if not negotiated; NACKs are then answered with identical packets
	REDPayloadType uint8 // 0 if not negotiated; Packet.Redundant is then omitted
	ClockRate      uint32
	NACK           bool // generic NACK was negotiated for the payload type
}
