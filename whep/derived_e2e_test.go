//go:build e2e

package whep_test

import (
	"path"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestViewerWithoutSourceCodec(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	track := n.publishVP9(t, sfu.Settings{})
	if _, _, err := n.playVP8(t); err == nil || !strings.Contains(err.Error(), "VP9") {
		t.Fatalf("without transcoding: got %v, want a refusal that names VP9", err)
	}
	if err := n.Rooms.Put("demo", sfu.Settings{Transcode: true}); err != nil {
		t.Fatal(err)
	}
	v, s, err := n.playVP8(t)
	if err != nil {
		t.Fatal(err)
	}
	follower, err := n.Rooms.Follow("demo")
	if err != nil {
		t.Fatal(err)
	}
	defer follower.Close()
	testwait.Eventually(t, "demand for VP8", func() bool { return follower.Offers()[0].Demand == sfu.Demand{VP8: sfu.NeedAll} })
	wait, end := n.layerEvents(t, path.Base(s.Location())), deriveVP8(t, track)
	v.waitPlaying(t)
	wait(`{"1":[{"rid":"t180v","width":320,"height":180,`, `"selected":true,"derived":true,"codec":"VP8"}]}`)
	end()
	wait(`{"1":[]}`)
}
