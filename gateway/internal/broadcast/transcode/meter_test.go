package transcode

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// ffmpeg sends its first half second at once.
func TestMeterForgetsInitialBurst(t *testing.T) {
	m := meter{since: time.Now()}
	for age := pollInterval; age <= 2500*time.Millisecond; age += pollInterval {
		excess := 1.0
		if age <= 2*time.Second {
			excess += 0.5 / age.Seconds()
		}
		m.sample(sfu.LayerInfo{Active: true, FPS: 15 * excess, Bitrate: uint64(300_000 * excess)}, m.since.Add(age))
	}
	if got, ok := m.describe(size{}); !ok || got != (source{fps: 15, bitrate: 300_000, peak: 300_000}) {
		t.Errorf("got %+v, want 15 fps and 300 kbit/s", got)
	}
}

func TestMeasuresVideoThatStartsLate(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.publisher.stop()
		s.after(time.Second, Idle, "", "", 0)
		claim, err := s.rooms.Publish(testRoom, testPublication, sfu.ClaimConfig{Video: true})
		if err == nil {
			err = claim.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		s.send(claim, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
		s.want(smaller)
		time.Sleep(3*time.Second + 100*time.Millisecond)
		s.send(claim, &newFakeCamera(1280, 720, 10).Sender)
		s.watch("t180")
		if got := s.encoders.running()[0].spec.FPS; got < 9 || got > 11 {
			t.Errorf("got a job for %v fps, want 10", got)
		}
	})
}

func TestScreenThatIsStillFromTheStart(t *testing.T) {
	simulate(t, func(_ *testing.T, s *simulation) {
		s.publisher.stop()
		s.after(time.Second, Idle, "", "", 0)
		screen := newFakeCamera(1280, 720, 10)
		screen.To = fakeFrameTime / 2
		s.publish(&screen.Sender)
		s.want(smaller)
		s.after(3*time.Second, Running, "", "t180 t360", 1)
	})
}
