package egress

import "time"

const (
	// A policer must show in policerWindows windows in a row, of at least policerPackets each.
	// Random loss and single bursts then rarely pass for one.
	policerWindows, policerPackets = 2, 40
	// policerTTL is how long a policer is remembered. Finding it again costs a short freeze.
	policerTTL = time.Minute
)

// policerMeter finds the rate of a link that drops its excess without delaying anything, so that
// packet pairs do not measure it. Such a link loses much of what is sent beyond the stream, and
// delivers as much as the stream needs. Unless the rate is limited, retransmissions keep it overflowing.
type policerMeter struct {
	packets, lost int // in the current window
	overflows     int // windows in a row

	rate float64 // bit/s of video; 0 if there is no sign of a policer
	at   time.Duration
}

// observe takes a report about video with the given rate in bit/s, and reports whether it has
// measured the policer.
func (m *policerMeter) observe(r linkReport, video float64, now time.Duration) (measured bool) {
	if now-m.at > policerTTL || m.rate < video { // a link that is too slow is left to adaptation
		m.rate = 0
	}
	m.packets, m.lost = m.packets+r.received+r.lost, m.lost+r.lost
	if m.packets < policerPackets {
		return false
	}
	m.overflows++
	if float64(m.lost) < overloadLoss*float64(m.packets) || r.queued > queueLow { // packet pairs measure a link with a queue
		m.overflows = 0
	}
	m.packets, m.lost = 0, 0
	if m.overflows < policerWindows || video == 0 || r.acknowledged < video {
		return false
	}
	m.rate, m.at = lowerRate(m.rate, r.acknowledged), now
	return true
}
