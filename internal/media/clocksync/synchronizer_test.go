package clocksync

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

const maxSyncError = 45 * time.Millisecond

var (
	separate = Config{MaxLead: 14 * time.Second}
	muxed    = Config{Muxed: true, MaxLead: 2 * time.Second, MaxBatch: 100 * time.Millisecond}
)

// curve maps the time of capture to another time, in seconds.
type curve func(at float64) float64

func speed(factor float64) curve { return func(at float64) float64 { return at * factor } }

// synchronize plays ten minutes with jitter. A nil curve means no such track. It calls check with
// how far the time of each track is from that of capture.
func synchronize(cfg Config, video, audio, arrival curve, check func(at float64, video, audio time.Duration)) {
	s, random := New(cfg), rand.New(rand.NewPCG(1, 1))
	for n := range 600 * 25 {
		at := float64(n) / 25
		var offsets [2]time.Duration
		for i, stamp := range []curve{video, audio} {
			if stamp != nil {
				c, timestamp := []*Clock{s.Video, s.Audio}[i], time.Duration(math.Round(stamp(at)*1e9))
				s.Advance(c, timestamp, timestamp, time.Unix(1, int64((arrival(at)+0.02*min(at, random.Float64()))*1e9)))
				offsets[i] = c.At(timestamp) - time.Duration(n)*40*time.Millisecond
			}
		}
		check(at, offsets[0], offsets[1])
	}
}

func TestWrongClocksFollowRealTime(t *testing.T) {
	for name, c := range map[string]struct {
		video, audio curve
		settled      float64
	}{
		"slow video":       {speed(0.84), speed(1), 10},
		"twice as fast":    {speed(2), speed(1), 30},
		"milliseconds":     {speed(1.0 / 90), speed(1), 15},
		"one percent":      {speed(0.99), speed(1), 20},
		"29.97 for 30":     {speed(1.001), speed(1), 270},
		"slow audio":       {speed(1), speed(0.9), 10},
		"both":             {speed(0.8), speed(1.05), 20},
		"video alone":      {speed(0.84), nil, 10},
		"fast video alone": {speed(1.2), nil, 15},
		"night mode":       {func(at float64) float64 { return at - min(max(at-100, 0), 100)/2 }, speed(1), 230},
		"slow with a jump": {func(at float64) float64 { return 0.84*at + 3600*math.Floor(at/200) }, speed(1), 10},
	} {
		t.Run(name, func(t *testing.T) {
			synchronize(separate, c.video, c.audio, speed(1), func(at float64, video, audio time.Duration) {
				if at > c.settled && (video.Abs() > 250*time.Millisecond || c.audio != nil && (video-audio).Abs() > maxSyncError) {
					t.Fatalf("at %.0f s the video is off by %v, and the audio by %v", at, video, audio)
				}
			})
		})
	}
}

func TestNetworkDoesNotMoveClocks(t *testing.T) {
	stalls := func(at float64) float64 { return max(at, 20*math.Floor(at/20)+min(at, 4)) }
	for name, c := range map[string]struct{ audio, arrival curve }{
		"stalls":       {speed(1), stalls},
		"stalls alone": {nil, stalls},
		"congestion":   {speed(1), func(at float64) float64 { return at + 2 - 2*math.Cos(at/10) }},
		"slow recovery": {nil, func(at float64) float64 {
			return max(at, 20*math.Floor(at/20)+4*min(1, math.Floor(at/20))+math.Mod(at, 20)/2)
		}},
		"backlog":    {nil, func(at float64) float64 { return max(at/10, at-12) }},
		"paced file": {nil, func(at float64) float64 { return max(0, 0.998*at-15) }},
	} {
		t.Run(name, func(t *testing.T) {
			synchronize(separate, speed(1), c.audio, c.arrival, func(at float64, video, audio time.Duration) {
				if video != 0 || audio != 0 {
					t.Fatalf("at %.0f s the video is off by %v, and the audio by %v", at, video, audio)
				}
			})
		})
	}
}

// Without sender reports, the first packet of a bundle would make the sound late by the bundle's length.
func TestBundledAudioIsAligned(t *testing.T) {
	const ms = time.Millisecond
	const bundle, end = 300, 6000                 // milliseconds
	for _, resolution := range []int{1, bundle} { // of the timestamps
		s := New(separate)
		for at := 0; at <= end; at += 20 {
			now := time.UnixMilli(int64(at))
			s.Advance(s.Video, time.Duration(at)*ms, time.Duration(at)*ms, now)
			for captured := at - bundle; at > 0 && at%bundle == 0 && captured < at; captured += 20 {
				timestamp := time.Duration(captured-captured%resolution) * ms
				s.Advance(s.Audio, timestamp, timestamp, now)
				s.Audio.ObserveBurst(timestamp, 20*time.Millisecond)
			}
		}
		if late := s.Audio.At(end*ms) - s.Video.At(end*ms); late.Abs() > maxSyncError {
			t.Errorf("with timestamps in steps of %d ms, the sound is %v late", resolution, late)
		}
	}
}

func TestMuxedStreamKeepsRightStamps(t *testing.T) {
	for name, arrival := range map[string]curve{
		"real time":    speed(1),
		"slow encoder": speed(1.2),
		"fast file":    speed(0.7),
		"paced file":   func(at float64) float64 { return max(0, 0.998*at-2) },
		"stalls":       func(at float64) float64 { return max(at, 20*math.Floor(at/20)+min(at, 4)+math.Mod(at, 20)/2) },
		"congestion":   func(at float64) float64 { return at + 2 - 2*math.Cos(at/10) },
		"batches":      func(at float64) float64 { return math.Ceil(at*10) / 10 },
	} {
		// The times count steps of 10 ms.
		for _, interval := range []int{4, 20, 47, 103, 200, 500} { // of the video
			for _, audio := range [][2]int{{0, 0}, {0, 1500}, {1500, 30_000}, {0, 30_000}} {
				s := New(muxed)
				for n := range 30_000 {
					stamp := time.Duration(n) * 10 * time.Millisecond
					send := func(c *Clock, pts time.Duration) {
						s.Advance(c, pts, stamp, time.Unix(1, int64(arrival(stamp.Seconds())*1e9)))
						if got := c.At(pts); got != pts {
							t.Fatalf("%s, video every %d, audio in %v: got %v, want %v", name, interval, audio, got, pts)
						}
					}
					if n%interval == 0 {
						send(s.Video, stamp+time.Duration(n%3)*60*time.Millisecond)
					}
					if n%2 == 0 && n >= audio[0] && n < audio[1] {
						send(s.Audio, stamp)
					}
				}
			}
		}
	}
}

func TestMuxedTracksKeepTheirDistance(t *testing.T) {
	const late = 400 * time.Millisecond // the audio arrives after its video
	synchronize(muxed, speed(0.95), func(at float64) float64 { return at - late.Seconds() }, speed(1), func(at float64, video, audio time.Duration) {
		if at > 10 && (video.Abs() > maxSyncError || audio != -late) {
			t.Fatalf("at %.0f s the video is off by %v, and the audio by %v", at, video, audio+late)
		}
	})
}

// From 8 s on, each new picture takes a second and pushes one of the old rate out of the lookahead.
// ffmpeg holds the audio for 10 s, and then sends it ahead of the video.
func TestLookaheadIsNoSlowClock(t *testing.T) {
	const interval, falls, maxHeld = 40 * time.Millisecond, 8 * time.Second, 10 * time.Second
	s, start := New(Config{Muxed: true, MaxLead: 2 * time.Second}), time.Now()
	var video, audio time.Duration
	for now := time.Duration(0); now < 50*time.Second; now += interval {
		if now < falls || now%time.Second == 0 {
			video += interval
			s.Advance(s.Video, video, video, start.Add(now))
		}
		for ; audio < max(video, now-maxHeld); audio += interval {
			s.Advance(s.Audio, audio, audio, start.Add(now))
		}
		if v, a := s.Video.At(video), s.Audio.At(audio); v != video || a != audio {
			t.Fatalf("after %v: got video at %v and audio at %v, want %v and %v", now, v, a, video, audio)
		}
	}
}

// A server may begin with the video since its last keyframe, and send its first reports after that.
func TestReportsAlignCachedVideo(t *testing.T) {
	const interval, end = 40 * time.Millisecond, time.Minute
	for name, c := range map[string]struct{ cached, reported time.Duration }{
		"short cache":   {2 * time.Second, 2 * time.Second},
		"long cache":    {8 * time.Second, 8 * time.Second},
		"wrong reports": {0, 8 * time.Second},
	} {
		s, start := New(separate), time.Now()
		for now, video := time.Duration(0), time.Duration(0); now <= end; now += interval {
			for ; video <= c.cached+now; video += interval {
				s.Advance(s.Video, video, video, start.Add(now))
			}
			s.Advance(s.Audio, now, now, start.Add(now))
			if now%time.Second == 0 {
				ntp := uint64(1+now/time.Second) << 32
				s.Video.Report(ntp, c.reported+now)
				s.Audio.Report(ntp, now)
				s.FollowReports()
			}
		}
		if late := s.Video.At(c.cached+end) - s.Audio.At(end); late.Abs() > maxSyncError {
			t.Errorf("%s: the video is %v late", name, late)
		}
	}
}
