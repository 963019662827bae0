package transcode

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/workers"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testledger"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

var smaller = sfu.Demand{H264: sfu.NeedSmaller}

// simulation is a bed on the virtual clock. Its publisher sends 720p with a keyframe every
// 10 s, ignores keyframe requests, and has been live for 6 s.
type simulation struct {
	*bed
	encoders  *fakeEncoders
	camera    *fakeCamera
	publisher *publisher
}

func simulate(t *testing.T, body func(t *testing.T, s *simulation)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &simulation{encoders: &fakeEncoders{}, camera: newFakeCamera(1280, 720, 100)}
		s.bed = newBed(t, s.encoders, Ladder{{360, 60_000}, {180, 30_000}})
		s.publisher = s.publish(&s.camera.Sender)
		time.Sleep(6*time.Second + 10*time.Millisecond)
		body(t, s)
	})
}

// after lets d pass, and then checks the state, the reason, the rungs and the number of
// running jobs.
func (s *simulation) after(d time.Duration, state State, reason Reason, rids string, jobs int) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	status := s.status()
	const format = "%s (%s), rungs [%s], %d jobs"
	got, want := fmt.Sprintf(format, status.State, status.Reason, s.rids(), len(s.encoders.running())), fmt.Sprintf(format, state, reason, rids, jobs)
	if got != want || (status.Detail == "") != (reason == "") {
		s.t.Fatalf("got %s and the detail %q, want %s", got, status.Detail, want)
	}
}

func (s *simulation) start() *capture {
	s.t.Helper()
	s.want(smaller)
	s.after(time.Second, Running, "", "t180 t360", 1)
	return s.watch("t180")
}

// startSuccessor adds a rung with a job that starts too late to take the others at its
// first frame. They wait for the source's keyframe.
func (s *simulation) startSuccessor() {
	s.t.Helper()
	s.encoders.startup.Store(int64(700 * time.Millisecond))
	s.want(sfu.Demand{H264: sfu.NeedAll})
	s.after(2*time.Second, Running, "", "t180 t360 t720", 2)
	s.encoders.startup.Store(0)
}

func (s *simulation) checkPause(c *capture, limit time.Duration) {
	s.t.Helper()
	c.checkOrder(s.t)
	if got := c.longestPause(); got > limit {
		s.t.Errorf("got a pause of %v, want %v at most", got, limit)
	}
}

// checkNoDelay fails unless each frame of a rung has arrived together with the source's.
func checkNoDelay(t *testing.T, source, rung *capture) {
	t.Helper()
	arrived := make(map[uint32]time.Time)
	for _, f := range source.all() {
		arrived[uint32(f.Time)] = f.Arrived
	}
	if len(rung.all()) == 0 {
		t.Fatal("got no frames")
	}
	for i, f := range rung.all() {
		if delay := f.Arrived.Sub(arrived[uint32(f.Time)]); delay > 0 {
			t.Fatalf("frame %d: got a delay of %v, want none", i, delay)
		}
	}
}

func TestRunsOnDemand(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		source := s.watch("") // like a recording
		s.after(10*time.Second, Idle, "", "", 0)
		rung := s.start()
		if got := s.status().Node; got != "worker" {
			t.Errorf("got the node %q, want worker", got)
		}
		s.want(sfu.Demand{})
		s.after(59*time.Second, Running, "", "t180 t360", 1)
		s.checkPause(rung, fakeFrameTime)
		s.after(2*time.Second, Idle, "", "", 0)

		// The rung began at the live edge, not with the 6 s since the keyframe.
		checkNoDelay(t, source, rung)
		if n := len(s.encoders.starts()); n != 1 {
			t.Errorf("got %d jobs, want 1", n)
		}
	})
}

func TestLateEncoderCatchesUpWithoutBurst(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.encoders.startup.Store(int64(3 * time.Second))
		s.want(smaller)
		rung := s.watch("t180")
		s.after(3*time.Second, Running, "", "t180 t360", 1)
		all := rung.all()
		for i := 1; i < len(all); i++ {
			if took := all[i].Arrived.Sub(all[i-1].Arrived); took < fakeFrameTime/catchUpSpeed {
				t.Fatalf("frame %d: got it %v after the previous one, want twice the frame rate at most", i, took)
			}
		}
		source := s.watch("")
		synctest.Wait()
		if live := source.all(); uint32(live[len(live)-1].Time) != uint32(all[len(all)-1].Time) {
			t.Error("the rung has not caught up")
		}
	})
}

func TestSlowStartBeginsAtLiveEdge(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.encoders.probe.Store(int64(2 * time.Second))
		s.want(smaller)
		source, rung := s.watch(""), s.watch("t180")
		s.after(time.Second, Running, "", "t180 t360", 1)
		checkNoDelay(t, source, rung)
	})
}

func TestChangeOfDemandKeepsRungs(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung := s.start()
		s.startSuccessor()
		if s.publisher.requests.Load() == 0 {
			t.Error("got no keyframe request")
		}
		s.after(3*time.Second, Running, "", "t180 t360 t720", 1)
		s.want(sfu.Demand{H264: sfu.NeedSmaller, VP8: sfu.NeedSmaller})
		s.after(time.Second, Running, "", "t180 t360 t720 v180 v360", 2)
		s.encoders.cost.Store(int64(5 * time.Millisecond)) // the successor is now slower than the old job
		release := s.Hold(testRoom, testPublication, Want{Keyframes: true, Repair: true})
		s.after(11*time.Second, Running, "", "t180 t360 t720 v180 v360", 2)
		if got := s.encoders.running()[1].spec.KeyInterval; got != 20 {
			t.Errorf("got a keyframe interval of %d frames, want 20", got)
		}
		release()
		s.want(smaller)
		s.after(72*time.Second, Running, "", "t180 t360", 1)
		s.checkPause(rung, fakeFrameTime+20*time.Millisecond)
	})
}

func TestFailedSuccessorKeepsRungs(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung := s.start()
		time.Sleep(healthyTime)
		s.encoders.refuse(workers.ErrNoCapacity)
		s.want(sfu.Demand{H264: sfu.NeedAll})
		s.after(20*time.Second, Running, NoCapacity, "t180 t360", 1)
		if n := len(s.encoders.starts()); n > 14 {
			t.Errorf("got %d attempts, want a backoff", n)
		}
		s.encoders.refuse(nil)
		s.after(16*time.Second, Running, "", "t180 t360 t720", 1)
		s.checkPause(rung, fakeFrameTime)
	})
}

func TestJobDiesDuringHandover(t *testing.T) {
	for i, name := range []string{"old", "new"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(_ *testing.T, s *simulation) {
				time.Sleep(4 * time.Second) // just after a keyframe
				rung := s.start()
				s.startSuccessor()
				s.encoders.running()[i].kill()
				s.after(10*time.Second, Running, "", "t180 t360 t720", 1)
				s.checkPause(rung, time.Second)
			})
		})
	}
}

func TestDrainingWorker(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung, old := s.start(), s.encoders.running()[0]
		close(old.draining)
		s.after(1500*time.Millisecond, Running, "", "t180 t360", 1)
		if old.ctx.Err() == nil {
			t.Error("the job on the draining worker still runs")
		}
		s.checkPause(rung, fakeFrameTime)
	})
}

func TestRestartsAndBackoff(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung := s.start()
		for range 2 { // a job that has been healthy is restarted at once
			killed := time.Now()
			s.encoders.running()[0].kill()
			s.after(0, Starting, Failed, "t180 t360", 1)
			s.after(healthyTime+2*time.Second, Running, "", "t180 t360", 1)
			if starts := s.encoders.starts(); !starts[len(starts)-1].Equal(killed) {
				t.Errorf("got a restart after %v, want it at once", starts[len(starts)-1].Sub(killed))
			}
		}
		s.checkPause(rung, 1200*time.Millisecond)

		s.encoders.refuse(errKilled)
		s.encoders.running()[0].kill()
		logged := s.log.Count("transcoding failed")
		s.after(2*time.Minute, Unavailable, Failed, "", 0)
		starts := s.encoders.starts()[3:]
		for i := range starts[1:] {
			nominal := min(minBackoff<<i, maxBackoff)
			if got := starts[i+1].Sub(starts[i]); got < max(minBackoff, nominal/2) || got > nominal+pollInterval {
				t.Errorf("attempt %d: got a delay of %v, want about %v", i, got, nominal)
			}
		}
		if n := s.log.Count("transcoding failed") - logged; n != 1 {
			t.Errorf("got %d log entries, want 1", n)
		}
		s.encoders.refuse(nil)
		s.after(maxBackoff+2*time.Second, Running, "", "t180 t360", 1)
	})
}

func TestReasons(t *testing.T) {
	simulate(t, func(_ *testing.T, s *simulation) {
		s.want(smaller)
		for reason, err := range map[Reason]error{
			FFmpegMissing: ffmpeg.ErrMissing, NoEncoder: encoder.ErrNoEncoder, NoDecoder: encoder.ErrNoDecoder,
			EncoderFailed: encoder.ErrEncoderFailed, NoCapacity: workers.ErrNoCapacity, TooLarge: encoder.ErrTooLarge,
		} {
			s.encoders.refuse(fmt.Errorf("start: %w", err))
			s.enable(true)
			s.after(2*time.Second, Unavailable, reason, "", 0)
			s.enable(false)
			s.after(time.Second, Off, "", "", 0)
		}
	})
}

func TestJobEndsWhenMemoryIsUsedUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 1<<30)
		s := &simulation{encoders: &fakeEncoders{}, camera: newFakeCamera(1280, 720, 100)}
		s.bed = newBed(t, s.encoders, Ladder{{360, 60_000}, {180, 30_000}}, func(s *Service) { s.cfg.Memory = ledger })
		s.publish(&s.camera.Sender)
		time.Sleep(6*time.Second + 10*time.Millisecond)
		s.start()
		ballast := testledger.Fill(t, ledger, testRoom)
		time.Sleep(2 * time.Second)
		if got := s.status(); got.State != Unavailable || got.Reason != NoCapacity || len(s.encoders.running()) != 0 {
			t.Errorf("got %+v, want no job and the reason %s", got, NoCapacity)
		}
		ballast.Close()
		s.after(maxBackoff, Running, "", "t180 t360", 1)
		s.enable(false)
		s.after(time.Second, Off, "", "", 0)
		if ledger.Usage(0).Heap != 0 {
			t.Errorf("got %d bytes charged without a job, want 0", ledger.Usage(0).Heap)
		}
	})
}

func TestStalledEncoder(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung, source, old := s.start(), s.watch(""), s.encoders.running()[0]
		old.frozen.Store(true)
		s.after(5*time.Second, Running, Overloaded, "t180 t360", 1)
		s.after(2*time.Second, Running, "", "t180 t360", 1)
		if old.ctx.Err() == nil || s.log.Count("reason=stalled") != 1 {
			t.Error("the stalled job was not killed and logged")
		}
		s.checkPause(rung, 6500*time.Millisecond)
		s.checkPause(source, fakeFrameTime)
	})
}

func TestSlowEncoderShedsARung(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung, source := s.start(), s.watch("")
		s.encoders.cost.Store(int64(fakeFrameTime * 3 / 4)) // enough for one rung
		s.after(7*time.Second, Running, Overloaded, "t180 t360", 1)
		s.after(25*time.Second, Running, Overloaded, "t180", 1)
		if s.counters.dropped.Load() == 0 {
			t.Error("got no dropped frames")
		}
		s.checkPause(s.watch("t180"), fakeFrameTime)
		s.encoders.cost.Store(0)
		s.after(shedTime, Running, "", "t180 t360", 1)
		rung.checkOrder(t)
		s.checkPause(source, fakeFrameTime)
	})
}

func TestLastRungIsNotShed(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung := s.start()
		s.encoders.cost.Store(int64(2 * fakeFrameTime))
		s.after(time.Minute, Running, Overloaded, "t180", 1)
		rung.waitMore(t, 10)
		if n := len(s.encoders.starts()); n != 2 {
			t.Errorf("got %d jobs, want 2", n)
		}
	})
}

func TestMute(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.mute(true)
		s.want(smaller)
		s.after(time.Second, Idle, Muted, "", 0)
		s.mute(false)
		s.after(4*time.Second, Running, "", "t180 t360", 1)
		rung, job := s.watch("t180"), s.encoders.running()[0]
		s.mute(true)
		synctest.Wait()
		written, received := job.written.Load(), len(rung.all())
		s.after(20*time.Second, Running, "", "t180 t360", 1)
		if job.written.Load() != written || len(rung.all()) != received {
			t.Error("frames were transcoded during the mute")
		}
		s.mute(false)
		rung.waitMore(t, 20)
		if job.ctx.Err() != nil {
			t.Error("the mute ended the job")
		}
	})
}

func TestSourceChanges(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		rung := s.start()
		checkJob := func(starts int, rungs string) {
			t.Helper()
			if n, got := len(s.encoders.starts()), fmt.Sprint(s.encoders.running()[0].spec.Rungs); n != starts || !strings.HasPrefix(got, rungs) {
				t.Fatalf("got %d jobs, the last for %s, want %d and %s", n, got, starts, rungs)
			}
		}
		s.camera.set(960, 540, 100)
		s.after(2*time.Second, Running, "", "t180 t360", 1)
		checkJob(1, "[{640 360")
		s.camera.set(540, 960, 100)
		s.after(2*time.Second, Running, "", "t180 t360", 1)
		checkJob(2, "[{360 640")
		s.camera.set(270, 480, 100)
		s.after(2*time.Second, Running, "", "t180", 1)
		checkJob(3, "[{180 320 30000}]")
		s.checkPause(rung, 500*time.Millisecond)

		s.camera.set(180, 320, 100)
		s.after(time.Second, Idle, NotNeeded, "", 0)
		s.camera.set(3840, 2160, 100)
		s.after(5*time.Second, Unavailable, TooLarge, "", 0)
		if got := s.status().Detail; !strings.Contains(got, "3840x2160") || s.log.Count("reason=too-large") != 1 {
			t.Errorf("got %q, want the size, and one log entry", got)
		}
		s.camera.set(1280, 720, 100)
		s.after(time.Second, Running, "", "t180 t360", 1)
	})
}

func TestFollowsRates(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.want(sfu.Demand{H264: sfu.NeedAll})
		rung := s.watch("t720")
		s.camera.set(1280, 720, 300)
		s.after(30*time.Second, Running, "", "t180 t360 t720", 1)
		if got := s.encoders.running()[0].spec.Rungs[0].Bitrate; got < 200_000 || got > 310_000 {
			t.Errorf("got %d bit/s, want about 300 kbit/s", got)
		}
		s.checkPause(rung, fakeFrameTime)
	})
	p := plan{source: source{fps: 30}}
	if !p.hasSimilarRates(plan{source: source{fps: 25}}) || p.hasSimilarRates(plan{source: source{fps: 15}}) || p.hasSimilarRates(plan{source: source{fps: 60}}) {
		t.Error("want a new job for 15 and 60 fps, but not for 25")
	}
}

func TestFollowsRoom(t *testing.T) {
	simulate(t, func(_ *testing.T, s *simulation) {
		s.start()
		s.enable(false)
		s.after(time.Second, Off, "", "", 0)
		s.enable(true)
		s.after(2*time.Second, Running, "", "t180 t360", 1)

		taker := s.publish(&newFakeCamera(640, 360, 100).Sender)
		s.after(2*time.Second, Running, "", "t180", 1)
		s.publisher.stop()
		taker.stop()
		s.after(time.Second, Idle, "", "", 0)
		speaker := s.publish(&recordingtest.Sender{Clip: recordingtest.FakeAudio()})
		s.after(time.Second, Idle, NoVideo, "", 0)
		speaker.stop()
		s.publish(&newFakeCamera(640, 360, 100).Sender)
		s.after(2*time.Second, Running, "", "t180", 1)
		if err := s.rooms.Delete(testRoom); err != nil {
			s.t.Fatal(err)
		}
		s.after(time.Second, Idle, "", "", 0)
	})
}

// After a room has moved, the new node transcodes, and this one only relays.
func TestIgnoresRelayedPublication(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.start()
		s.publisher.stop()
		claim, err := s.rooms.Publish(testRoom, testPublication, sfu.ClaimConfig{Video: true, Relayed: &sfu.Relayed{Path: []string{"other"}, Since: time.Now()}})
		if err == nil {
			err = claim.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		claim.OnAir()
		s.after(5*time.Second, Idle, "", "", 0)
	})
}

func TestSimulcast(t *testing.T) {
	simulate(t, func(_ *testing.T, s *simulation) {
		high, low := newFakeCamera(1280, 720, 10), newFakeCamera(640, 360, 10)
		high.RID, high.To, low.RID = "h", 10*time.Second, "l"
		s.publisher.stop()
		s.publish(&high.Sender, &low.Sender)
		s.want(smaller)
		s.after(3*time.Second, Idle, NotNeeded, "", 0)
		s.want(sfu.Demand{H264: sfu.NeedAll})
		s.after(time.Second, Running, "", "t180 t360 t720", 1)
		s.after(10*time.Second, Running, "", "t180 t360", 1) // from the layer that is left
	})
}

func TestWaitsForKeyframe(t *testing.T) {
	simulate(t, func(_ *testing.T, s *simulation) {
		s.publisher.stop()
		s.publish(&newFakeCamera(1280, 720, 200).Sender)
		time.Sleep(13 * time.Second) // the GOP is too long for the cache
		s.want(smaller)
		s.after(5*time.Second, Starting, NoKeyframe, "", 0)
		s.after(3*time.Second, Running, "", "t180 t360", 1)
	})
}
