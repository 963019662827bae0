package transcode

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// settleTime is how long a track must have run before its rates mean something.
	settleTime = time.Second
	// startTime is how long the SFU's rates include a track's first frames, which often
	// come in a burst. Until then, each sample replaces the previous one.
	startTime = 2500 * time.Millisecond
	// smoothing is the time constant of the averages.
	smoothing = 2 * time.Second
	// minSourceRate is the bit rate assumed for a source that sends less, such as a still
	// screen. It leaves room for a rung.
	minSourceRate  = 64_000
	minFPS, maxFPS = 1, encoder.MaxFPS
)

// meter averages the rates that the SFU reports for a track.
type meter struct {
	since        time.Time // of the track's first media
	last         time.Time // of the last sample; zero until the track has settled
	fps, bitrate float64
	peak         float64
}

// sample adds the track's current rates.
func (m *meter) sample(l sfu.LayerInfo, now time.Time) {
	// A screen that is still from its first frame is inactive by the time it has settled.
	age, paused := now.Sub(m.since), !l.Active && !m.last.IsZero()
	if age < settleTime || l.Bitrate == 0 || paused {
		return
	}
	if age <= startTime {
		*m = meter{since: m.since}
	}
	weight := 1 - math.Exp(-now.Sub(m.last).Seconds()/smoothing.Seconds()) // 1 at first
	m.fps += weight * (l.FPS - m.fps)
	m.bitrate += weight * (float64(l.Bitrate) - m.bitrate)
	m.peak, m.last = max(m.peak, m.bitrate), now
}

// describe returns a source with the measured rates, or false if there are none yet.
func (m *meter) describe(s size) (source, bool) {
	peak := max(m.peak, minSourceRate)
	// A quiet scene does not lower the rungs so far that the next busy one is a blur.
	bitrate := max(m.bitrate, peak/4, minSourceRate)
	fps := min(max(math.Round(m.fps), minFPS), maxFPS)
	return source{size: s, fps: fps, bitrate: int(bitrate), peak: int(peak)}, !m.last.IsZero()
}
