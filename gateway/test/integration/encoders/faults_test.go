//go:build e2e

package encoders_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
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

// The encoders send both sequence headers, to a node that forwards their streams or to the owner.
func TestAnnouncedTrackIsMissed(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startCluster(t)
		for i, n := range c.nodes[:2] {
			for name, sent := range map[string][2]*bridge.Format{"no-audio": {nil, h264}, "no-video": {opus, nil}} {
				w, err := connect(t, n, fmt.Sprint(name, i, "/", c.StreamKey().Secret), opus, h264)
				if err != nil {
					t.Fatal(err)
				}
				startEncoder(t, w, sent[0], sent[1])
			}
		}
		time.Sleep(15 * time.Second)
		type item struct{ Publication, Cause string }
		list := fixture.Decode[struct{ Items []item }](t, c.nodes[0].DoJSON(t, "GET", "/v1/rooms/demo/sessions", admin, "")).Items
		list = slices.DeleteFunc(list, func(s item) bool { return s.Publication == "" }) // the viewer of startCluster
		if len(list) != 4 || slices.ContainsFunc(list, func(s item) bool { return s.Cause != strings.TrimRight(s.Publication, "01") }) {
			t.Errorf("got %v, want four sessions with the causes that they are named for", list)
		}
	})
}
