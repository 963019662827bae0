package packager

import (
	"github.com/sluicemedia/sluice/internal/media/playout"
	"github.com/sluicemedia/sluice/recording/frames"
)

// blackFrame returns a black keyframe.
func blackFrame(codec string) (frame, error) {
	track, data := playout.Black(codec)
	f, err := newVideoFormat(track)
	return frame{key: true, data: data, format: f}, err
}

// silentFrame returns a frame of silence in stereo AAC-LC or in Opus.
func silentFrame(codec string) playout.AudioFrame {
	if codec == aac {
		return playout.SilentAAC()
	}
	return playout.AudioFrame{Data: frames.Silence(codec), Duration: playout.SilenceDuration}
}
