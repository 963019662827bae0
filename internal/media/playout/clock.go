package playout

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/sfu"
)

const (
	// A frame's time is kept within these bounds, whatever the publisher's timestamps say.
	maxFrameAge  = time.Minute
	maxFrameLead = 2 * time.Second
)

// TimeOf puts an RTP timestamp on the timeline. The SFU's estimate keeps a publisher's
// tracks in sync, and the 32-bit difference survives the wrap of the timestamps.
func TimeOf(epoch time.Time, t *sfu.Track, timestamp int64, rate uint32) time.Duration {
	now := time.Now()
	moment, _, ok := t.Moment(now)
	if !ok {
		return now.Sub(epoch)
	}
	age := rtptime.Duration32(int32(moment-uint32(timestamp)), rate)
	return now.Sub(epoch) - min(max(age, -maxFrameLead), maxFrameAge)
}
