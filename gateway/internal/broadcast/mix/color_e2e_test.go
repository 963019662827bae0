//go:build e2e && unix

package mix

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EMixKeepsTheColor(t *testing.T) {
	t.Parallel()
	clips := []*recordingtest.Clip{recordingtest.Swatch(t, "VP8", recordingtest.Full709), recordingtest.Swatch(t, "H264", recordingtest.Limited709)}
	for i, clip := range clips {
		for name, path := range ffmpegs(t, i) {
			t.Run(clip.Codec.MimeType+" "+name, func(t *testing.T) {
				s := newStudio(t, path, smallMix(cluster.MixGrid), 0)
				s.publish("a", send(clip))
				v := s.watch()
				until(t, "<nil>", func() string {
					v.mu.Lock()
					defer v.mu.Unlock()
					return fmt.Sprint(recordingtest.SwatchError(v.picture))
				})
			})
		}
	}
}
