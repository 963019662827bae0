package egress

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestLostStartIsLimited(t *testing.T) {
	const ms = time.Millisecond
	var flood []time.Duration
	for at := 10 * ms; at < 8*time.Second; at += 10 * ms {
		flood = append(flood, at)
	}
	for _, tc := range []struct {
		name           string
		ssrc           uint32
		requests, want []time.Duration // since the first video packet
	}{
		{"first request", videoSSRC, []time.Duration{40 * ms}, []time.Duration{40 * ms}},
		{"requests sent before the replay arrived", videoSSRC, []time.Duration{300 * ms, 500 * ms, 640 * ms}, []time.Duration{300 * ms}},
		{"replay lost too", videoSSRC, []time.Duration{40 * ms, 240 * ms}, []time.Duration{40 * ms, 240 * ms}},
		{"late start", videoSSRC, []time.Duration{3000 * ms, 3900 * ms, 4100 * ms}, []time.Duration{3000 * ms, 4100 * ms}},
		{"flood", videoSSRC, flood, []time.Duration{10 * ms, 70 * ms, startPeriod + 10*ms}},
		{"a single later request", videoSSRC, []time.Duration{startPeriod + ms}, nil},
		{"periodic requests", videoSSRC, []time.Duration{6000 * ms, 7000 * ms, 8000 * ms}, nil},
		{
			"repeated requests, as far apart as the keyframe is old", videoSSRC,
			[]time.Duration{6000 * ms, 6200 * ms, 12000 * ms, 12200 * ms, 12400 * ms},
			[]time.Duration{6200 * ms, 12400 * ms},
		},
		{"audio", audioSSRC, []time.Duration{40 * ms}, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				s, src, start := v.Stream("video"), newTrack(90000), time.Now()
				var got []time.Duration
				s.OnLostStart(func() { got = append(got, time.Since(start)) })
				s.Bind(src, videoFormat, nil)
				requestKeyframe(t, v, client, tc.ssrc) // nothing was sent, so nothing was lost
				s.Write(src.key(base, 0, "k"))
				client.flushAll()
				for _, at := range tc.requests {
					time.Sleep(time.Until(start.Add(at)))
					requestKeyframe(t, v, client, tc.ssrc)
				}
				if !slices.Equal(got, tc.want) {
					t.Errorf("got replays at %v, want %v", got, tc.want)
				}
			})
		})
	}
}

func requestKeyframe(t *testing.T, v *Viewer, client *fakeClient, ssrc uint32) {
	t.Helper()
	if err := v.HandleRTCP(client.encrypt(&rtcp.PictureLossIndication{MediaSSRC: ssrc})); err != nil {
		t.Fatal(err)
	}
}

func TestNoReplayWhileTheKeyframeIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		s, cam := v.Stream("video"), newCamera(4e6, 300) // a keyframe of 200 kB takes about 0.4 s
		replays := 0
		s.OnLostStart(func() { replays++ })
		s.Bind(cam.track, videoFormat, cam.backlog(time.Second/30))
		time.Sleep(20 * time.Millisecond)
		requestKeyframe(t, v, client, videoSSRC)
		if replays != 0 || len(client.takeRTP(videoSSRC)) == 0 {
			t.Fatalf("got %d replays in the middle of the keyframe, want 0", replays)
		}
		time.Sleep(time.Second)
		requestKeyframe(t, v, client, videoSSRC)
		if replays != 1 {
			t.Errorf("got %d replays after the keyframe, want 1", replays)
		}
	})
}

func TestKnownLossReplaysEvenDuringTheKeyframe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, _ := start(t, gcm, defaultStreams())
		s, cam, replays := v.Stream("video"), newCamera(4e6, 300), 0
		s.OnLostStart(func() { replays++ })
		s.Bind(cam.track, videoFormat, cam.backlog(time.Second/30))
		time.Sleep(20 * time.Millisecond)
		v.RequestKeyframe()
		if replays != 1 {
			t.Errorf("got %d replays, want 1", replays)
		}
	})
}

func TestBacklogWaitsForTheViewersKeys(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		connecting, want time.Duration
		browser, proves  bool
	}{
		"as long as connecting took": {connecting: 30 * ms, want: 30 * ms},
		"within a limit":             {connecting: time.Second, want: maxKeyWait},
		"not after authentic RTCP":   {connecting: time.Second, proves: true},
		"not for a browser":          {connecting: time.Second, browser: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				plane, _, client := start(t, gcm, nil)
				streams, src := defaultStreams(), newTrack(90000)
				if !tc.browser {
					streams[1].Extensions = nil
				}
				v := plane.NewViewer(ViewerConfig{Streams: streams})
				time.Sleep(tc.connecting)
				if err := v.Start(client.keys, viewerAddr); err != nil {
					t.Fatal(err)
				}
				if tc.proves {
					requestKeyframe(t, v, client, videoSSRC)
				}
				connected := time.Now()
				v.Stream("video").Bind(src, videoFormat, []*packet.Packet{src.key(base, 0, "k")})
				time.Sleep(time.Second)
				if got := v.Stats().FirstVideo.Sub(connected); got != tc.want {
					t.Errorf("got video after %v, want %v", got, tc.want)
				}
			})
		})
	}
}

// A replay advances the timestamps. The next source change must not compensate for
// that.
func TestReplayLeavesNoTimestampDebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		s, cam := v.Stream("video"), newCamera(100e3, 300)
		backlog := cam.backlog(2 * time.Second)
		for range 2 {
			s.Bind(cam.track, videoFormat, backlog)
			time.Sleep(time.Second)
		}
		sent := client.takeRTP(videoSSRC)
		if len(sent) != 2*len(backlog) {
			t.Fatalf("got %d packets, want %d", len(sent), 2*len(backlog))
		}
		next := newTrack(90000)
		next.silent = true
		s.Join(next, videoFormat, []*packet.Packet{next.key(base, 0, "k")})
		step := client.takeRTP(videoSSRC)[0].Timestamp - sent[len(sent)-1].Timestamp
		if step < 2*90000 || step > 2*90000+6000 {
			t.Errorf("got a step of %d ticks, want the two seconds that have passed", step)
		}
	})
}

// A receiver that delivers packets in order cannot use a new binding until earlier gaps are filled.
func TestRetransmissionAcrossAReplay(t *testing.T) {
	for name, tc := range map[string]struct {
		bindAgain func(s *Stream, src *track)
		want      int
	}{
		"same keyframe": {want: 1, bindAgain: func(s *Stream, src *track) {
			s.Bind(src, videoFormat, []*packet.Packet{src.Packet(base), src.Packet(base + 1)})
		}},
		"another keyframe": {want: 1, bindAgain: func(s *Stream, src *track) {
			s.Bind(src, videoFormat, []*packet.Packet{src.key(base+2, 9000, "k")})
		}},
		"layer switch and back": {want: 1, bindAgain: func(s *Stream, src *track) {
			other := newTrack(90000)
			s.Join(other, videoFormat, []*packet.Packet{other.key(base, 9000, "k")})
			s.Join(src, videoFormat, []*packet.Packet{src.key(base+3, 12000, "k")})
		}},
		"unmute": {want: 1, bindAgain: func(s *Stream, src *track) {
			s.Hold()
			src.packet(base+2, 9000, "muted")
			s.Bind(src, videoFormat, nil)
			s.Write(src.key(base+3, 12000, "k"))
		}},
		"restarted sequence numbers": {want: 0, bindAgain: func(s *Stream, src *track) {
			s.Bind(src, videoFormat, []*packet.Packet{src.key(base, 9000, "k"), src.packet(base+1, 12000, "other")})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				s, src := v.Stream("video"), newTrack(90000)
				s.Bind(src, videoFormat, []*packet.Packet{src.key(base, 3000, "k"), src.packet(base+1, 6000, "lost")})
				time.Sleep(paceTick)
				lost := client.takeRTP(videoSSRC)[1]
				tc.bindAgain(s, src)
				time.Sleep(2 * paceTick)
				client.take()
				client.nack(v, videoSSRC, lost.SequenceNumber)
				got := client.takeRTP(videoRTX)
				if len(got) != tc.want {
					t.Fatalf("got %d retransmissions, want %d", len(got), tc.want)
				}
				for _, p := range got {
					if string(p.Payload[2:]) != "lost" || p.Timestamp != lost.Timestamp {
						t.Errorf("got %q at %d, want the lost packet at %d", p.Payload[2:], p.Timestamp, lost.Timestamp)
					}
				}
				client.nack(v, videoSSRC, lost.SequenceNumber+1)
				if got := client.takeRTP(videoRTX); len(got) != 1 || string(got[0].Payload[2:]) != "k" {
					t.Errorf("got %q for the next number, want the keyframe that followed", payloads(got))
				}
			})
		})
	}
}

// False feedback can pause and resume the video every few seconds.
func TestEndOfAPauseSharesTheLimitOfReplays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLossyViewer(t, 0)
		s, replays := l.Stream("video"), 0
		s.OnLostStart(func() { replays++ })
		l.play(10 * time.Second) // with one keyframe
		for _, step := range []struct {
			pause time.Duration
			want  int
		}{{time.Second, 1}, {5 * time.Second, 1}, {7 * time.Second, 2}} {
			s.BindKeyframes(l.video, videoFormat)
			time.Sleep(step.pause)
			s.Bind(l.video, videoFormat, nil)
			if replays != step.want {
				t.Errorf("after a pause of %v, got %d replays in all, want %d", step.pause, replays, step.want)
			}
		}
	})
}
