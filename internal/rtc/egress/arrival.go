package egress

const (
	// largePayload is the payload size in bytes from which some paths with a small MTU
	// (tunnels, mobile networks) drop packets. Encoders fill packets up to 1200.
	largePayload = 1000
	// stuckAfter is the number of retransmissions after which a packet counts as
	// undeliverable. Random loss rarely needs that many.
	stuckAfter = 3
)

// Arrival holds the counters used to diagnose which packets fail to reach a viewer.
type Arrival struct {
	Reports  uint64 // receiver reports received
	Progress uint64 // reports in which the highest sequence number changed

	// Video packets by payload size: those sent, and those retransmitted repeatedly.
	Large, Small, StuckLarge, StuckSmall uint64
}

// sent counts a packet that is sent for the first time.
func (a *Arrival) sent(payload int) {
	if payload >= largePayload {
		a.Large++
	} else {
		a.Small++
	}
}

// stuck counts a packet that has reached stuckAfter retransmissions.
func (a *Arrival) stuck(payload int) {
	if payload >= largePayload {
		a.StuckLarge++
	} else {
		a.StuckSmall++
	}
}
