package uplink

import "time"

const (
	// packetOverhead is the size in bytes of the headers around a viewer's RTP payload.
	packetOverhead = 82
	// otherOverhead is the factor for the headers of TCP and TLS, or of TURN.
	otherOverhead = 1.06
)

// Traffic holds the cumulative counters of what a node has sent.
type Traffic struct {
	// Packets counts those to WebRTC viewers, including the Retransmitted ones and those that
	// this host has Dropped.
	Packets, Retransmitted, Dropped uint64
	Payload                         uint64    // bytes of Packets, without retransmissions
	Other                           uint64    // bytes of the traffic that the consumers and CountDownload leave out
	FullAt                          time.Time // of the last sign of a full link
	Redundant                       uint64    // bytes of redundancy for viewers, with headers

	// Viewers counts those that are connected now, and Room those that the node's load would still admit.
	Viewers, Room int
}

// ratesSince returns the rate that has left the host since an earlier reading, in two parts.
// Retransmissions count as other traffic. They and the dropped packets are taken to be of
// average size.
func (t Traffic) ratesSince(before Traffic, elapsed time.Duration) (viewers, other int64) {
	rate := func(before, now uint64) float64 { return float64(max(before, now)-before) / elapsed.Seconds() }
	repeated := rate(before.Retransmitted, t.Retransmitted)
	first := rate(before.Packets, t.Packets) - repeated
	bits := 8 * (rate(before.Payload, t.Payload)/max(1, first) + packetOverhead)
	delivered := max(0, 1-rate(before.Dropped, t.Dropped)/max(1, first+repeated))
	return int64(first * delivered * bits), int64(repeated*delivered*bits + 8*otherOverhead*rate(before.Other, t.Other))
}
