package whep

import (
	"net/url"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// PlaybackOf returns what a POST with the given query asks for, as far as that is known
// without its offer.
func PlaybackOf(room, publication string, query url.Values) sfu.Playback {
	q, _ := parseOfferQuery(query, publication) // Post reports the error
	return sfu.Playback{
		Room: room, Publication: publication,
		NoAudio: q.steering.NoAudio, NoVideo: q.steering.NoVideo, Speakers: q.speakers, Selection: q.resume(query).Selection,
	}
}
