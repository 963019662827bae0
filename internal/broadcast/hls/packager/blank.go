package packager

import (
	"github.com/sluicemedia/sluice/internal/media/playout"
)

// blackFrame returns a black keyframe.
func blackFrame(codec string) (frame, error) {
	track, data := playout.Black(codec)
	f, err := newVideoFormat(track)
	return frame{key: true, data: data, format: f}, err
}
