package remote

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// A camera that has sent nothing over TCP is asked for UDP first, for a time between these limits.
// It doubles whenever TCP is silent again, because each such attempt delays the video by 10 s.
const minUDPTime, maxUDPTime = 10 * time.Minute, 24 * time.Hour

// transportChoice decides whether the next connection to a camera begins with UDP. It returns to
// TCP, which loses no packets, because a camera that restarts is often silent only once.
type transportChoice struct {
	silences int // over TCP, in a row
	udpUntil time.Time
}

func (c *transportChoice) prefersUDP() bool { return time.Now().Before(c.udpUntil) }

// record notes the end of a connection.
func (c *transportChoice) record(preferredUDP, wasSilent bool) {
	switch {
	case wasSilent && !preferredUDP:
		c.silences++
		c.udpUntil = time.Now().Add(retry.Backoff(minUDPTime, maxUDPTime, c.silences))
	case wasSilent, !preferredUDP: // UDP does not help, or TCP works
		*c = transportChoice{}
	}
}
