package transcode

import (
	"testing"
	"time"
)

// The second failure comes so soon that its restart has a backoff.
func TestKilledAndThenStalled(t *testing.T) {
	simulate(t, func(_ *testing.T, s *simulation) {
		rung, source := s.start(), s.watch("")
		s.encoders.running()[0].kill()
		s.after(3*time.Second, Running, "", "t180 t360", 1)
		s.checkPause(rung, 1200*time.Millisecond)
		s.encoders.running()[0].frozen.Store(true)
		s.after(9*time.Second, Running, "", "t180 t360", 1)
		s.checkPause(rung, 8*time.Second)
		s.checkPause(source, fakeFrameTime)
	})
}
