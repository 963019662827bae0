//go:build e2e

package broadcast_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestMixAndThumbnailWithoutFFmpeg(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, func(c *gateway.Config) { c.FFmpeg = "off" })
	wantProblem := func(path, want string) {
		t.Helper()
		if got := fixture.ProblemName(t, n.Do(t, "GET", "/v1/rooms/show/"+path, nil, "")); got != want {
			t.Errorf("%s: got problem %q, want %q", path, got, want)
		}
	}
	wantProblem("mix", "room-not-found")
	n.CreateRoom(t, "", `{"name":"show"}`)
	n.AwaitMix(t, `"state":"off"`)
	wantProblem("publications/main/thumbnail", "publication-not-found")

	if got := n.DoJSON(t, "PATCH", "/v1/rooms/show", "", `{"mix":{}}`).Body; !strings.Contains(got, "has a mix, but ffmpeg is not available") {
		t.Errorf("got %s, want a warning", got)
	}
	n.AwaitMix(t, `"state":"idle"`)
	gatewaytest.Publish(t, n.LocalURL(), "show", 10, gatewaytest.Codecs()[0])
	n.AwaitMix(t, `{"state":"unavailable","reason":"ffmpeg-missing"`)
	wantProblem("publications/main/thumbnail", "transcoder-unavailable")
	wantProblem("publications/mix/thumbnail", "publication-not-found")
}
