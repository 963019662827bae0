package restream

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// maxHold is how long a frame waits for the other track. It exceeds encoderGrace and blankAfter.
const maxHold = 2 * time.Second

// interleaver merges the two tracks by decoding time, as servers expect of a container. The
// encoder delays the audio, and a transcoder the video.
type interleaver struct {
	send func(bridge.Frame)
	held frameList // of the track that is ahead
}

func (m *interleaver) push(f bridge.Frame) {
	for len(m.held.frames) > 0 && m.held.frames[0].Format.Video != f.Format.Video {
		if f.DTS < m.held.frames[0].DTS {
			m.send(f)
			return
		}
		m.send(m.held.pop())
	}
	m.held.push(f)
	for m.held.isFull() || m.held.age() > maxHold {
		m.send(m.held.pop())
	}
}
