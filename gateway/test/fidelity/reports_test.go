package fidelity

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// What happens to the first sender report of a track.
const (
	reportEarly = "early" // it precedes the first packet, and the next one follows after 5 s
	reportLate  = "late"  // the node has time to act on the first frame
	reportLost  = "lost"
	reportNever = "never" // nor does any other come
)

func TestNoReports(t *testing.T) {
	scenario{
		protocol: whipProtocol, codec: [2]string{frames.H264, frames.Opus}, gop: 2 * time.Second, length: 22 * time.Second,
		firstReport: [2]string{reportNever, reportNever},
	}.test(t)
}
