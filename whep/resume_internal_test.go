package whep

import (
	"net/url"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

var resumeSample = sfu.Resume{
	Selection: sfu.Selection{RID: "h", MaxWidth: 640, MaxHeight: 360, Spatial: sfu.LayerLimit{Layers: 2}, Temporal: sfu.LayerLimit{Layers: 1}},
	Limited:   true, RID: "t180", Rate: 210_000, Estimate: 480_000,
}

func TestResumeRoundTrip(t *testing.T) {
	value := formatResume(resumeSample)
	if got := parseResume(value); got != resumeSample || url.QueryEscape(value) != value {
		t.Errorf("got %+v from %q", got, value)
	}
	if got := formatResume(sfu.Resume{Estimate: 3e6}); got != "" {
		t.Errorf("got %q for a viewer on the best layer, want nothing", got)
	}
	tooLong := formatResume(sfu.Resume{Limited: true, RID: strings.Repeat("a", maxResume)})
	for _, bad := range []string{"", "%", value[:len(value)-4], "W10", tooLong} {
		if got := parseResume(bad); got != (sfu.Resume{}) {
			t.Errorf("%q: got %+v, want the zero value", bad, got)
		}
	}
}

func FuzzParseResume(f *testing.F) {
	f.Add(formatResume(resumeSample))
	f.Fuzz(func(t *testing.T, value string) {
		r := parseResume(value)
		if again := formatResume(r); again != "" && len(again) <= maxResume && parseResume(again) != r {
			t.Errorf("got %+v, then %+v", r, parseResume(again))
		}
	})
}
