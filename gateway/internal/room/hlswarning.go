package room

import (
	"fmt"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Transcoder says which publications can be transcoded. It is a *transcode.Service.
type Transcoder interface {
	CanTranscode(room, publication string) bool
}

// BlocksHLS reports whether the room's HLS viewers get nothing while a track of this codec
// is on air. HLS carries every other video codec as it is.
func BlocksHLS(r cluster.Room, publication, codec string, transcoder Transcoder) bool {
	return r.HLS && codec == "VP8" && !transcoder.CanTranscode(r.Name, publication)
}

// HLSWarnings returns a warning each for the program and the backup if HLS cannot carry them.
func HLSWarnings(r cluster.Room, info sfu.RoomInfo, transcoder Transcoder) (warnings []string) {
	remedy := `set "transcode":"auto"`
	if r.Transcode {
		remedy = "install an ffmpeg that can transcode it"
	}
	for _, p := range info.Publications {
		for _, t := range p.Tracks {
			if (p.Name == info.Program || p.Name == r.Backup) && BlocksHLS(r, p.Name, t.Codec, transcoder) {
				warnings = append(warnings, fmt.Sprintf(
					`HLS cannot carry %s, so its viewers get nothing from the publication %q. Publish H264, or %s.`, t.Codec, p.Name, remedy))
			}
		}
	}
	return warnings
}
