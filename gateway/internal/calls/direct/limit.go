package direct

import "time"

const (
	// maxLimit is the largest direct call. Each peer encodes its video once for every
	// other one, which soon exhausts a laptop or a phone whatever its uplink.
	maxLimit = 4
	// busyLoad is the node load from which the gateway's capacity is worth a peer's
	// third encoder.
	busyLoad = 0.6
	// copyBitrate is the uplink, in bit/s, that one receiver needs: video of 360p,
	// audio, and a reserve.
	copyBitrate = 750_000

	// Beyond the fair values, only two participants connect directly. Beyond the poor
	// ones none do, because the gateway repairs loss on each half of the path.
	fairRTT, poorRTT   = 150 * time.Millisecond, 400 * time.Millisecond
	fairLoss, poorLoss = 0.03, 0.1

	// margin is the share by which conditions must exceed a threshold to raise a limit.
	margin = 0.2
)

// conditions holds the worst measurements of a room's peers, and the node's load.
type conditions struct {
	uplink int64 // bit/s; 0 if unknown
	rtt    time.Duration
	loss   float64 // 0 to 1
	load   float64 // 0 to 1
}

// limit returns the largest number of participants that should connect directly, from 1
// (none) to maxLimit. It never falls with more uplink or load, and never rises with more
// RTT or loss.
func (c conditions) limit() int {
	switch {
	case c.rtt > poorRTT || c.loss > poorLoss:
		return 1
	case c.rtt > fairRTT || c.loss > fairLoss:
		return 2
	}
	ceiling := int64(maxLimit - 1)
	if c.load >= busyLoad {
		ceiling = maxLimit
	}
	// The first copy is free: a publisher would send it to the gateway instead.
	copies := max(1, c.uplink/copyBitrate)
	return int(min(1+copies, ceiling))
}

// discounted returns conditions that favor direct connections less, by the margin.
func (c conditions) discounted() conditions {
	return conditions{
		uplink: int64(float64(c.uplink) * (1 - margin)),
		rtt:    time.Duration(float64(c.rtt) * (1 + margin)),
		loss:   c.loss * (1 + margin),
		load:   c.load * (1 - margin),
	}
}
