//go:build e2e && linux

package harness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const (
	// NoMicrophone is appended to the query of a camera.
	NoMicrophone = "&audio=0"
	// SilentCamera takes the least CPU. Most of a page's goes to the audio of a microphone.
	SilentCamera = TinyCamera + NoMicrophone
	// NoMedia is the query of a participant who sends nothing.
	NoMedia = "video=none" + NoMicrophone
)

// CheckAllVideo waits until every guest sees moving video of every other guest.
func CheckAllVideo(t *testing.T, guests []*Guest) {
	t.Helper()
	for _, g := range guests {
		AwaitMovingPictures(g, len(guests)-1)
	}
	// Check that the frame counts keep growing.
	before := make([]string, len(guests))
	for i, g := range guests {
		before[i] = frameCounts(g.Pictures())
	}
	for i, g := range guests {
		g.WaitFor(fmt.Sprintf(`((before) => window.__probe.pictures().every((one, i) => one.frames > before[i] + 5))(%s)`, before[i]), JoinLimit)
	}
}

func frameCounts(pictures []gatewaytest.Picture) string {
	counts := make([]string, len(pictures))
	for i, p := range pictures {
		counts[i] = fmt.Sprint(p.Frames)
	}
	return "[" + strings.Join(counts, ",") + "]"
}

// AwaitMovingPictures waits until a guest has exactly count videos of others, all of which move.
func AwaitMovingPictures(g *Guest, count int) {
	g.WaitFor(fmt.Sprintf(`(all => all.length === %d && all.every((one) => one.moving > 0))(window.__probe.pictures())`, count), JoinLimit)
}
