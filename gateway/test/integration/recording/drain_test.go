//go:build e2e

package recording_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// The room's owner is drained twice, and the publisher follows its room.
func TestRecordingAcrossDrains(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const drains, maxGap = 2, 200 * time.Millisecond
		nodes := fixture.StartNodes(t, 1+drains, fixture.WithRecording)
		a := fixture.RecordingClient{T: t, Node: nodes[0]}
		a.Node.CreateRoom(t, "", `{"name":"demo","record":"auto"}`)
		camera := &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small)}
		gatewaytest.PublishClips(t, a.Node.URL()+"/whip/demo", gatewaytest.Way{}, camera, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
		for range drains {
			time.Sleep(2300 * time.Millisecond)
			name := a.Node.OwnerOf("demo")
			nodes[slices.IndexFunc(nodes, func(n fixture.Node) bool { return n.Name() == name })].Drain(time.Minute)
			time.Sleep(5 * time.Second)
		}
		sent := camera.Sent()
		a.Do(200, "POST", "/v1/recordings/"+a.IDs()[0]+"/stop", "")
		list := a.Await("the recording is ready", fixture.AllEnded)
		if len(list) != 1 || len(list[0].Nodes) != 1+drains || len(list[0].Parts) != 1 || list[0].Omitted != nil {
			t.Fatalf("got %+v, want one part by %d nodes", list, 1+drains)
		}
		part := list[0].Parts[0]
		for _, gap := range part.Missing {
			if gap.Length > maxGap.Milliseconds() {
				t.Errorf("got the gap %+v, want none above %v", gap, maxGap)
			}
		}
		if got := part.Tracks[0].Frames; got < sent-6 {
			t.Errorf("got %d frames of %d, want at most 6 missing", got, sent)
		}
	})
}
