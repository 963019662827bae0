package restream

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

var audioFormat, videoFormat = &bridge.Format{}, &bridge.Format{Video: true}

func TestQueueIsBounded(t *testing.T) {
	data := make([]byte, bridge.MaxFrameSize)
	for _, c := range []struct {
		interval             time.Duration
		size, videos, audios int
	}{{frameTime, 1000, 51, 251}, {0, 1, maxListFrames, maxListFrames}, {0, bridge.MaxFrameSize, 2, 2}} {
		synctest.Test(t, func(t *testing.T) {
			q := &sendQueue{connected: true}
			for n := range 3 * maxListFrames {
				time.Sleep(c.interval)
				q.push(bridge.Frame{Format: videoFormat, Key: n%100 == 0, Data: data[:c.size]})
				q.push(bridge.Frame{Format: audioFormat, Data: data[:c.size]})
				if v := q.video.frames; len(v) > c.videos || len(v) > 0 && !v[0].Key || len(q.audio.frames) != min(n+1, c.audios) {
					t.Fatalf("%+v: got %d video and %d audio frames after %d", c, len(v), len(q.audio.frames), n)
				}
			}
		})
	}
}

func TestInterleaver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []time.Duration
		m := interleaver{send: func(f bridge.Frame) { sent = append(sent, f.DTS) }}
		for at := time.Second; at <= 10*time.Second; at += frameTime {
			time.Sleep(frameTime)
			if at < 5*time.Second {
				m.push(bridge.Frame{Format: videoFormat, DTS: at})
			}
			m.push(bridge.Frame{Format: audioFormat, DTS: at - time.Second})
		}
		if want := 9*time.Second - maxHold - frameTime; !slices.IsSorted(sent) || sent[len(sent)-1] != want {
			t.Errorf("got %v, want rising times up to %v", sent, want)
		}
	})
}

func TestAACHasNoHoles(t *testing.T) {
	var sent []bridge.Frame
	track := playout.AACTrack(playout.DefaultAAC())
	a := newAACTrack(track, (*playout.AACPool)(nil).NewEncoder("", track, 0), func(f bridge.Frame) { sent = append(sent, f) }, timelineStart, timelineStart)
	now, length := timelineStart, playout.DefaultAAC().FrameDuration()
	for _, phase := range []struct{ input, output, failing bool }{{}, {true, true, false}, {true, false, true}, {true, true, false}} {
		next := now
		for end := now + 10*time.Second; now < end; now += playout.SilenceDuration {
			a.pacer.Tick(now, !phase.input)
			if phase.input {
				a.push(frame{track: &frames.Track{Codec: frames.Opus}, at: now, arrived: now, data: []byte{0xfc}}, now)
			}
			for ; phase.output && next < now; next += length {
				a.place(playout.AudioFrame{At: next, Data: []byte{1}})
				if last := sent[len(sent)-1]; len(last.Data) != 1 || (last.PTS-next).Abs() > aacTolerance {
					t.Fatalf("got %+v, want the encoder's frame at %v", last, next)
				}
			}
		}
		if behind := now - sent[len(sent)-1].PTS; behind > maxHold || a.isFailing() != phase.failing {
			t.Errorf("%+v: the audio is %v behind, failing: %t", phase, behind, a.isFailing())
		}
	}
	for i, f := range sent[1:] {
		if step := f.PTS - sent[i].PTS; (step - length).Abs() > time.Microsecond {
			t.Fatalf("frame %d lasts %v, want %v", i, step, length)
		}
	}
}

func TestEncoderHasTimeForABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		track := playout.AACTrack(playout.DefaultAAC())
		a := newAACTrack(track, (*playout.AACPool)(nil).NewEncoder("", track, 0), func(bridge.Frame) {}, timelineStart, timelineStart)
		f, now := frame{track: playout.OpusTrack(), at: timelineStart, backlog: true, data: []byte{0xfc}}, timelineStart+2*encoderGrace
		for ; f.at < now; f.at += playout.SilenceDuration {
			a.push(f, now)
		}
		if a.replaced != 0 {
			t.Errorf("got %v of silence at once, want none", a.replaced)
		}
		time.Sleep(encoderGrace)
		f.backlog = false
		a.push(f, now+encoderGrace)
		if a.replaced == 0 {
			t.Error("got no silence for an encoder that does not respond")
		}
	})
}

func TestClockLearnsTheDepth(t *testing.T) {
	c := newVideoClock()
	v := &stream{bFrames: true, gop: 25}
	for n := range 100 {
		at := timelineStart + time.Duration(v.position(n))*frameTime
		if pts, _ := c.next(playout.Picture{At: at, Media: at}, n%v.gop != 0); n >= v.gop && pts != at {
			t.Fatalf("frame %d: got PTS %v, want %v", n, pts, at)
		}
	}
}

// FuzzVideo reads its input as a keyframe, and as the times of the following frames.
func FuzzVideo(f *testing.F) {
	black, _ := playout.NewBlack(frames.Track{Codec: frames.H264}).Picture(0)
	f.Add(black)
	f.Add((&stream{bFrames: true, gop: 25}).frame(0, 0))
	f.Add([]byte{0, 0, 0, 0, 0, 0, 0, 1, 0x67, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		c := newVideoClock()
		c.restart(reorderDepth(parameterSets(data)), timelineStart)
		at, last := timelineStart, time.Duration(0)
		for _, b := range data {
			at += time.Duration(int8(b)) * frameTime
			pts, dts := c.next(playout.Picture{At: at, Media: at}, b%5 != 0)
			if dts <= last || pts < dts || len(c.pending.Times) > playout.MaxReorder {
				t.Fatalf("got PTS %v and DTS %v after DTS %v, with %d pending", pts, dts, last, len(c.pending.Times))
			}
			last = dts
		}
	})
}
