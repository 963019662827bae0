package negotiate_test

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// Stream ids do not matter as long as there is one track of each kind.
func TestPublisherStreamIDs(t *testing.T) {
	t.Parallel()
	table := newTable(t, enableSimulcast)
	for _, tt := range []struct{ name, audio, video, want string }{
		{"a stream for each track", "a=msid:one a", "a=msid:two v", ""},
		{"a stream for each SSRC", "a=ssrc:1 msid:one a", "a=ssrc:2 msid:two v", ""},
		{"a track in two streams", "a=msid:one a", "a=msid:one v\na=msid:two v", ""},
		{"no track ids", "a=msid:one", "a=msid:two", ""},
		{"the same track id", "a=msid:one t", "a=msid:two t", ""},
		{"a stream for each line", "a=msid:one a", "a=ssrc-group:FID 2 3\na=ssrc:2 msid:two v\na=ssrc:3 msid:three v\na=msid:four v", ""},
		{"a track id for retransmissions", "a=msid:one a", "a=ssrc-group:FID 2 3\na=ssrc:2 msid:two v\na=ssrc:3 msid:three rtx", ""},
		{"two tracks in one section", "a=msid:one a", "a=ssrc:2 msid:one camera\na=ssrc:3 msid:two screen", negotiate.ProblemTooManyTracks},
	} {
		offer := written(replaced("MSID audio", tt.audio, "MSID video", tt.video), "sendonly")
		answer, refused := answerOf(t, table, offer, false)
		if refused != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, refused, tt.want)
		}
		if refused == "" {
			for _, fault := range validate(offer, answer, false) {
				t.Errorf("%s: %s", tt.name, fault)
			}
		}
	}
}
