package playout

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// AudioRate is the sample rate of Opus and of the AAC, in Hz.
const AudioRate = 48000

// AudioFrame is a frame of audio on the timeline.
type AudioFrame struct {
	At, Duration time.Duration
	Data         []byte
}

// AudioTime returns the duration of a number of samples at AudioRate.
func AudioTime(ticks int64) time.Duration { return rtptime.Duration(ticks, AudioRate) }
