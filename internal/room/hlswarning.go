package room

import (
	"fmt"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/sfu"
)

// BlocksHLS reports whether the room's HLS viewers get nothing while a track of this codec
// is on air. HLS carries every other video codec as it is.
func BlocksHLS(r cluster.Room, codec string) bool {
	return r.HLS && !r.Transcode && codec == "VP8"
}

// HLSWarnings returns a warning each for the program and the backup if HLS cannot carry them.
func HLSWarnings(r cluster.Room, info sfu.RoomInfo) (warnings []string) {
	for _, p := range info.Publications {
		for _, t := range p.Tracks {
			if (p.Name == info.Program || p.Name == r.Backup) && BlocksHLS(r, t.Codec) {
				warnings = append(warnings, fmt.Sprintf(
					`HLS cannot carry %s, so its viewers get nothing from the publication %q. Publish H264, or set "transcode":"auto".`, t.Codec, p.Name))
			}
		}
	}
	return warnings
}
