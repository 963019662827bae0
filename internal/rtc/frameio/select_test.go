package frameio

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func TestLayerPreference(t *testing.T) {
	layer := func(height int, active bool) sfu.LayerInfo {
		return sfu.LayerInfo{Width: height * 16 / 9, Height: height, Active: active}
	}
	for name, c := range map[string]struct{ better, worse sfu.LayerInfo }{
		"the smaller of two large ones": {layer(360, true), layer(720, true)},
		"large enough":                  {layer(720, true), layer(180, true)},
		"the larger of two small ones":  {layer(180, true), layer(90, true)},
		"active":                        {layer(90, true), layer(360, false)},
		"within the limit":              {layer(90, true), layer(2160, true)},
	} {
		const pixels, limit = 640 * 360, 1920 * 1080
		if !suitsBetter(c.better, c.worse, pixels, limit) || suitsBetter(c.worse, c.better, pixels, limit) {
			t.Errorf("%s: %+v is not preferred to %+v", name, c.better, c.worse)
		}
	}
}
