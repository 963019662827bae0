package egress

import "time"

const (
	// burstTime is the longest queue that video may cause on a link of known rate. It also limits
	// the sending time that a late tick of the pacer may make up for.
	burstTime = 20 * time.Millisecond

	// The allowance grows by the bytes of media that are sent, and by a small amount per second.
	repairPerSec  = 16 << 10 // bytes
	repairReserve = 64 << 10 // bytes, at the start
	// maxRepair holds the thousand packets that a browser requests after an outage.
	maxRepair = 1280 << 10
)

// spareCapacity accounts for what a viewer's link carries beyond the stream. The backlog,
// retransmissions and redundancy all draw on it (ADR 97). It is guarded by Viewer.mu, and its times are
// those of Viewer.age.
type spareCapacity struct {
	// credit is how many bytes of video the link takes now. It means nothing while rate is 0.
	credit float64
	rate   float64 // bit/s at which the credit grows; 0 if the link sets no limit
	filled time.Duration

	// allowance is how many bytes of retransmissions and redundancy may be sent. It limits what
	// false feedback can cause.
	allowance float64
	allowedAt time.Duration
}

func (c *spareCapacity) start() { *c = spareCapacity{allowance: repairReserve} }

// fill adds the credit earned since the last call, at the new rate.
func (c *spareCapacity) fill(rate float64, now time.Duration) {
	burst := rate / 8 * burstTime.Seconds()
	if c.rate == 0 {
		c.credit, c.filled = burst, now
	}
	c.rate = rate
	if elapsed := now - c.filled; elapsed > 0 { // NACK handlers and the shard read the clock separately
		c.credit, c.filled = max(c.credit, min(c.credit+rate/8*elapsed.Seconds(), burst)), now
	}
}

// restart replaces the credit.
func (c *spareCapacity) restart(rate, credit float64, now time.Duration) {
	c.rate, c.credit, c.filled = rate, credit, now
}

// isFull reports whether the credit is overdrawn by the given bytes or more.
func (c *spareCapacity) isFull(overdraft float64) bool { return c.rate > 0 && c.credit <= -overdraft }

// earn raises the allowance for a packet of media.
func (c *spareCapacity) earn(bytes int) { c.allowance = min(c.allowance+float64(bytes), maxRepair) }

// spend debits the allowance. It returns false if less than keep would remain.
func (c *spareCapacity) spend(bytes, keep int, now time.Duration) bool {
	if elapsed := now - c.allowedAt; elapsed > 0 {
		c.allowance, c.allowedAt = min(c.allowance+repairPerSec*elapsed.Seconds(), maxRepair), now
	}
	if c.allowance < float64(bytes+keep) {
		return false
	}
	c.allowance -= float64(bytes)
	return true
}
