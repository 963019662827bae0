package srt

import (
	"net/url"
	"strings"

	"github.com/sluicemedia/sluice/internal/bridge"
)

const maxStreamID = 512

// parseStreamID parses publish:ROOM[/PUB][:KEY] or #!::m=publish,r=ROOM[/PUB],s=KEY.
func parseStreamID(id string) (r bridge.Request, ok bool) {
	// Older versions of ffmpeg do not decode their URL's query.
	if decoded, err := url.PathUnescape(id); err == nil {
		id = decoded
	}
	var mode, resource string
	if pairs, found := strings.CutPrefix(id, "#!::"); found {
		for pair := range strings.SplitSeq(pairs, ",") {
			switch name, value, _ := strings.Cut(pair, "="); name {
			case "m":
				mode = value
			case "r":
				resource = value
			case "s":
				r.Key = value
			}
		}
	} else {
		mode, resource, _ = strings.Cut(id, ":")
		resource, r.Key, _ = strings.Cut(resource, ":")
	}
	r.Protocol = bridge.SRT
	r.Room, r.Publication, _ = strings.Cut(resource, "/")
	return r, mode == "publish" && r.Room != ""
}
