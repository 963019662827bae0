//go:build e2e

package recording_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestCompositeIsRefusedWithoutFFmpeg(t *testing.T) {
	t.Parallel()
	a := fixture.RecordingClient{T: t, Node: fixture.Start(t, fixture.WithRecording), Token: ""}
	const all = "/v1/rooms/demo/recordings"
	a.Publish()
	a.Do(422, "POST", all, `{"compose":"mosaic"}`)
	if got := a.Do(503, "POST", all, `{"compose":"grid"}`).Body; !strings.Contains(got, "transcoder-unavailable") || !strings.Contains(got, "has no ffmpeg") {
		t.Errorf("got %s, want it to name ffmpeg", got)
	}
	one := strings.TrimPrefix(a.Do(201, "POST", all, "").Header.Get("Location"), a.Node.URL()) // so the refusal started nothing
	a.Do(409, "GET", one+"/composite", "")
	a.Do(409, "POST", one+"/composite", "")
	a.Await("the recording has media", fixture.HasMedia)
	a.Do(200, "POST", one+"/stop", "")
	a.Await("the recording is ready", fixture.AllEnded)
	a.Do(422, "POST", one+"/composite", `{"layout":"mosaic"}`)
	a.Do(503, "POST", one+"/composite", "")
	if got := a.Do(404, "GET", one+"/composite", "").Body; !strings.Contains(got, "composite-not-found") {
		t.Errorf("got %s, want composite-not-found", got)
	}
}
