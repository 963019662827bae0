package srt

import (
	"net/url"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const maxStreamID = 512

// StreamIDForms lists the forms that ParseStreamID accepts, for messages.
const StreamIDForms = "publish:ROOM[/PUBLICATION][:KEY], #!::r=ROOM[/PUBLICATION],s=KEY or ROOM[/PUBLICATION]"

// ParseStreamID parses one of StreamIDForms. The mode may be left out, because the listener
// serves only publishers.
func ParseStreamID(id string) (r bridge.Request, ok bool) {
	// Older versions of ffmpeg do not decode their URL's query.
	if decoded, err := url.PathUnescape(id); err == nil {
		id = decoded
	}
	id = strings.TrimSpace(id)
	mode, resource := "publish", id
	if pairs, found := strings.CutPrefix(id, "#!::"); found {
		resource = ""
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
	} else if strings.Contains(id, ":") {
		mode, resource, _ = strings.Cut(id, ":")
		resource, r.Key, _ = strings.Cut(resource, ":")
	}
	r.Protocol = bridge.SRT
	r.Room, r.Publication, _ = strings.Cut(resource, "/")
	return r, mode == "publish" && r.Room != ""
}
