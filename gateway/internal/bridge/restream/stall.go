package restream

import "time"

const (
	// maxStall is how long a destination gets nothing from a stalled publisher, before silence keeps it
	// connected. With maxHold it stays below bridge.SilenceTimeout.
	maxStall = 7 * time.Second
	// maxAudioPause is the longest time between packets of audio that flows. Opus with DTX has 400 ms.
	maxAudioPause = 500 * time.Millisecond
)

// stallDetector tells a stalled link, whose audio will still come, from audio that has stopped.
type stallDetector struct {
	audioAt   time.Duration // the time of the last audio
	heard     time.Duration // when that was received
	overtaken time.Duration // when video passed it by maxAudioPause; 0 if it has not
}

func (s *stallDetector) takeAudio(at, now time.Duration) { *s = stallDetector{audioAt: at, heard: now} }

// isStalled takes the decoding time of the publisher's last picture. In a burst, the video may be read first.
func (s *stallDetector) isStalled(videoAt, now time.Duration) bool {
	if s.overtaken == 0 && videoAt > s.audioAt+maxAudioPause {
		s.overtaken = now
	}
	pause := now - s.heard
	return pause > maxAudioPause && pause < maxStall && (s.overtaken == 0 || now-s.overtaken < maxAudioPause)
}
