package encoders_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// A viewer on any node learns why a stream has no sound. The nodes have no ffmpeg.
func TestRoomInfoExplainsMissingAudio(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startCluster(t)
		want := func(query, fault string) {
			t.Helper()
			time.Sleep(2 * time.Second)
			info := fixture.Decode[struct{ Faults map[string]string }](t, c.nodes[2].DoJSON(t, "GET", "/v1/rooms/demo/info"+query, viewer, ""))
			if info.Faults["audio"] != fault || info.Faults["video"] != "" {
				t.Errorf("info%s: got the faults %v, want only %q for the audio", query, info.Faults, fault)
			}
		}
		main := publish(t, c.nodes[1], c.StreamKey().Secret, aac, h264)
		publish(t, c.nodes[0], "silent/"+c.StreamKey().Secret, nil, h264)
		publish(t, c.nodes[0], "voice/"+c.StreamKey().Secret, opus, nil)
		publish(t, c.nodes[0], "radio/"+c.StreamKey().Secret, aac, nil)
		want("", "no-ffmpeg")
		want("?publication=main", "no-ffmpeg")
		want("?publication=radio", "no-ffmpeg")
		want("?publication=silent", "")
		want("?publication=unknown", "")
		c.Set(`{"program_audio":"voice"}`)
		want("", "")
		_ = main.Close() // the encoder's goroutine notices it
		want("?publication=main", "")
		c.Call("query-malformed", "GET", "/v1/rooms/demo/info?publication=a/b", viewer, "")
	})
}
