package recording_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// clockStep changes a sender's clock at a time. Frames are skipped for the duration of pause.
type clockStep struct{ at, pause, by time.Duration }

// standstill is a clock that stops with the capture, so that its timestamps stay contiguous.
func standstill(at, pause time.Duration) clockStep { return clockStep{at, pause, -pause} }

func withSteps(s *sender, steps ...clockStep) {
	s.Edit = func(at time.Duration, f *frame) {
		for _, step := range steps {
			switch {
			case at >= step.at+step.pause:
				f.Offset += uint32(step.by * time.Duration(s.Clip.Codec.ClockRate) / second)
			case at >= step.at:
				skipFrame(f)
			}
		}
	}
}

func TestClockStep(t *testing.T) {
	const length = 24 * second
	for name, c := range map[string]struct {
		steps []clockStep
		gaps  []string
	}{
		"stands still at first":  {[]clockStep{standstill(second, 2*second)}, []string{"paused 1000+2000"}},
		"stands still":           {[]clockStep{standstill(13*second, 2*second)}, []string{"paused 13000+2000"}},
		"stands still at last":   {[]clockStep{standstill(21*second, 2*second)}, []string{"paused 21000+2000"}},
		"stands still briefly":   {[]clockStep{standstill(8700*ms, 300*ms)}, []string{"paused 8700+300"}},
		"stands still for 7 s":   {[]clockStep{standstill(5*second, 7*second)}, []string{"paused 5000+7000"}},
		"stands still for 12 s":  {[]clockStep{standstill(5*second, 12*second)}, []string{"paused 5000+12000"}},
		"stands still twice":     {[]clockStep{standstill(5*second, second), standstill(8*second, 2*second)}, []string{"paused 5000+1000", "paused 8000+2000"}},
		"jumps ahead":            {[]clockStep{{at: 7 * second, by: 3 * second}}, []string{"jump 7000+0"}},
		"jumps ahead a little":   {[]clockStep{{at: 19 * second, by: 400 * ms}}, []string{"jump 19000+0"}},
		"jumps back":             {[]clockStep{{at: 7 * second, by: -3 * second}}, []string{"jump 7000+0"}},
		"jumps back a little":    {[]clockStep{{at: 19 * second, by: -400 * ms}}, []string{"jump 19000+0"}},
		"jumps ahead and back":   {[]clockStep{{at: 7 * second, by: 800 * ms}, {at: 10 * second, by: -800 * ms}}, []string{"jump 7000+0", "jump 10000+0"}},
		"jumps ahead in a pause": {[]clockStep{{7 * second, second, 2 * second}}, []string{"paused 7000+1000"}},
	} {
		for _, kind := range []string{"audio", "video"} {
			for sync, reports := range map[string]time.Duration{"reports": 0, "arrival": recordingtest.Never} {
				t.Run(fmt.Sprintf("%s %s by %s", kind, name, sync), func(t *testing.T) {
					runFixture(t, func(b *fixture, n *node) {
						video, audio := b.avSenders(0, length)
						video.Reports, audio.Reports = reports, reports
						if reports == 0 {
							video.Late = 200 * ms
						}
						withSteps(map[string]*sender{"audio": audio, "video": video}[kind], c.steps...)
						n.publish(video, audio)
						id := n.start()
						b.until(length + second)
						m := n.finish(id, 1)
						var gaps []string
						for _, g := range c.gaps {
							gaps = append(gaps, kind+" "+g)
						}
						b.wantPart(m.Parts[0], []int{video.Sent(), audio.Sent()}, gaps...)
						b.wantInSync(n.file(m, 0))
						if got := time.Duration(m.Duration) * ms; !m.Complete || (got-length).Abs() > 20*ms {
							b.Errorf("got complete %v and %v, want true and %v", m.Complete, got, length)
						}
					})
				})
			}
		}
	}
}

// A computer that is suspended stops both clocks.
func TestBothClocksStandStill(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 10*second)
		withSteps(video, standstill(4*second, 3*second))
		withSteps(audio, standstill(4*second, 3*second))
		n.publish(video, audio)
		id := n.start()
		b.until(11 * second)
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{210, 350}, "video paused 4000+3000", "audio paused 4000+3000")
		b.wantInSync(n.file(m, 0))
	})
}

// A delay that rises at once and stays looks like a clock that stood still, but the reports
// contradict that, or the other track has it too.
func TestLastingDelayIsNoClockStep(t *testing.T) {
	later := func() func(time.Duration, *frame) {
		return queue(func(at time.Duration) time.Duration { return min(at/(4*second), 1) * 700 * ms })
	}
	for name, setup := range map[string]func(video, audio *sender){
		"video": func(video, _ *sender) { video.Edit = later() },
		"audio": func(_, audio *sender) { audio.Edit = later() },
		"both, without reports": func(video, audio *sender) {
			video.Edit, audio.Edit, video.Reports, audio.Reports = later(), later(), recordingtest.Never, recordingtest.Never
		},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, 14*second)
				setup(video, audio)
				n.publish(video, audio)
				id := n.start()
				b.until(16 * second)
				m := n.finish(id, 1)
				b.wantPart(m.Parts[0], []int{420, 700})
				b.wantInSync(n.file(m, 0))
			})
		})
	}
}

// Frequent stalls add up like a clock with the wrong rate.
func TestClockStandsStillOften(t *testing.T) {
	for _, kind := range []string{"audio", "video"} {
		t.Run(kind, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, 24*second)
				video.Late = 200 * ms
				var steps []clockStep
				var gaps []string
				for at := 2700 * ms; at < 23*second; at += 3 * second {
					steps, gaps = append(steps, standstill(at, 300*ms)), append(gaps, fmt.Sprintf("%s paused %d+300", kind, at/ms))
				}
				withSteps(map[string]*sender{"audio": audio, "video": video}[kind], steps...)
				n.publish(video, audio)
				id := n.start()
				b.until(25 * second)
				m := n.finish(id, 1)
				b.wantPart(m.Parts[0], []int{video.Sent(), audio.Sent()}, gaps...)
				b.wantClocks(m.Parts[0], 0, 0)
				b.wantInSync(n.file(m, 0))
			})
		})
	}
}
