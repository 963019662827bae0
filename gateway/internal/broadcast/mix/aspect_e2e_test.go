//go:build e2e && unix

package mix

import (
	"testing"

	"github.com/sluicemedia/sluice/cluster"
)

func TestE2EMixKeepsThePixelAspect(t *testing.T) {
	t.Parallel()
	wide := videoClip(t, "H264", "color=red:s=96x108:sar=2")
	for name, path := range ffmpegs(t, 1) {
		t.Run(name, func(t *testing.T) {
			s := newStudio(t, path, smallMix(cluster.MixGrid), 0)
			s.publish("a", send(wide))
			s.watch().gets("wide pixels", "RRRRRRRR RRRRRRRR RRRRRRRR RRRRRRRR []")
		})
	}
}
