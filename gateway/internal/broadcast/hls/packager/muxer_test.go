package packager

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// bench drives a muxer without a room or a clock.
type bench struct {
	*muxer
	t   testing.TB
	now time.Duration

	replaced time.Duration // of the audio
	checker  hlstest.Checker
	checked  time.Duration // the muxer's position at the last check
}

func newBench(t testing.TB, target time.Duration, audioCodec string, videoCodecs ...string) *bench {
	t.Helper()
	w := newWindow(time.Now().Add(-timelineStart))
	b := &bench{muxer: &muxer{window: w}, t: t, now: timelineStart, checker: hlstest.Checker{Ordered: true}}
	for i, codec := range videoCodecs {
		q := newVideoQueue(codec)
		r := &rendition{Name: fmt.Sprint("v", i), Codec: codec}
		b.video, w.renditions = append(b.video, &videoOutput{videoQueue: q, rendition: r}), append(w.renditions, r)
	}
	if audioCodec != "" {
		var err error
		b.audio, err = newAudioQueue(audioTrack(audioCodec), func(d time.Duration) { b.replaced += d })
		if err != nil {
			t.Fatal(err)
		}
		b.sound = &rendition{Name: "audio", Codec: audioCodec, Audio: true}
		w.renditions = append(w.renditions, b.sound)
	}
	w.target = target
	b.begin(b.now)
	return b
}

func (b *bench) step(d time.Duration) {
	b.t.Helper()
	b.now += d
	b.advance(b.now)
	if _, isBenchmark := b.t.(*testing.B); isBenchmark || b.at == b.checked {
		return
	}
	b.checked = b.at
	for file, text := range b.window.playlists {
		if err := b.checker.Check(file, text); err != nil {
			b.t.Fatal(err)
		}
	}
}

// feed sends v0 frames of a size at 25 fps, with a keyframe every gop frames.
func (b *bench) feed(d time.Duration, size, gop int) {
	b.t.Helper()
	v, data := b.video[0], make([]byte, size)
	f := v.format
	if f == nil {
		f = &cmaf.Format{Codecs: "avc1.42e01f", Init: []byte("init"), Track: frames.Track{Width: 160, Height: 80}}
	}
	for end := b.now + d; b.now < end; b.step(40 * time.Millisecond) {
		n := int((b.now - timelineStart) / (40 * time.Millisecond))
		v.push(frame{at: b.now, tick: int64(n), arrived: b.now, key: n%gop == 0, data: data, format: f}, b.now)
	}
}

// randomVideo is a track whose rate, GOP, delay, format and state change at random.
type randomVideo struct {
	*videoOutput
	format          *cmaf.Format
	next            time.Duration // capture time of the next frame
	interval, delay time.Duration
	n, gop          int
	paused          bool
	reorders        bool
}

func (v *randomVideo) step(r *rand.Rand, now time.Duration) {
	key := false
	switch event := r.IntN(700); {
	case event == 0 || v.format == nil:
		f := *newVideoQueue(v.codec).prepareBlack()
		v.format, key, v.reorders, v.needKey = &f, true, r.IntN(4) == 0, true
		v.splice(v.next)
		fallthrough
	case event == 1:
		v.interval = time.Second / []time.Duration{1, 3, 5, 15, 24, 30, 60, 144}[r.IntN(8)]
		v.gop = []int{1, 7, 30, 60, 250}[r.IntN(5)]
	case event < 4:
		v.delay = time.Duration(r.Int64N(int64([]time.Duration{50 * time.Millisecond, 3 * time.Second}[r.IntN(2)])))
	case event < 6 || v.paused && event < 12:
		v.paused = !v.paused
		v.blank = v.paused && r.IntN(2) == 0
	}
	for ; v.next+v.delay <= now; v.next += v.interval + time.Duration(r.IntN(2000))*time.Microsecond {
		v.n++
		if v.paused {
			continue
		}
		key = key || v.n%v.gop == 0
		shift := 0
		if v.reorders && !key {
			shift = [3]int{-1, 2, -1}[v.n%3]
		}
		at := v.next + time.Duration(shift)*min(v.interval, 70*time.Millisecond)
		v.push(frame{at: at, tick: int64(v.n + shift), arrived: now, key: key, data: fakeH264(160, key, ""), format: v.format}, now)
		key = false
	}
}

// TestPlaylistInvariants has the monitor check streams that do everything at once.
func TestPlaylistInvariants(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testwait.Size(3, 120)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			audioCodec := []string{"", frames.AAC, frames.Opus}[seed%3]
			codecs := []string{frames.H264, frames.H264, frames.VP9}[:r.IntN(4)]
			if audioCodec == "" && len(codecs) == 0 {
				codecs = []string{frames.AV1}
			}
			b := newBench(t, []time.Duration{minTarget, 5 * time.Second}[r.IntN(2)], audioCodec, codecs...)
			m := newMonitor(t, b.window)
			var videos []*randomVideo
			for i, v := range b.video {
				v.derived = i == 1
				videos = append(videos, &randomVideo{videoOutput: v, next: b.now})
			}
			audio := playout.AudioFrame{At: b.now, Duration: silentFrame(audioCodec).Duration, Data: []byte{1}}
			for b.now < timelineStart+25*time.Second {
				for _, v := range videos {
					v.step(r, b.now)
				}
				for ; b.audio != nil && audio.At < b.now; audio.At += audio.Duration {
					if r.IntN(300) == 0 {
						audio.At += time.Duration(r.IntN(2000)-300) * time.Millisecond
					} else if audioCodec == frames.Opus && r.IntN(100) == 0 {
						audio.Duration = []time.Duration{10, 20, 60, 120}[r.IntN(4)] * time.Millisecond
					}
					b.audio.push(audio, b.now)
				}
				b.step(20 * time.Millisecond)
				m.observe()
				if b.now-b.at > 5*time.Second {
					t.Fatalf("the playlists are %v behind", b.now-b.at)
				}
			}
			for _, r := range b.window.renditions {
				if h := m.of(r.Name); (h.duration() - (b.at - timelineStart)).Abs() > 250*time.Millisecond {
					t.Errorf("%s lasts %v, want %v", r.Name, h.duration(), b.at-timelineStart)
				}
			}
		})
	}
}

// A frame is placed up to audioTolerance from its time, so a part may need one that begins after its end.
func TestPartWaitsForItsLastAudioFrame(t *testing.T) {
	t.Parallel()
	for offset := -audioTolerance; offset <= audioTolerance; offset += 3 * time.Millisecond {
		b := newBench(t, minTarget, frames.Opus, frames.H264)
		pictures, video := 0, &cmaf.Format{Codecs: "avc1.42e01f", Init: []byte("init"), Track: frames.Track{Width: 160, Height: 80}}
		for f, end := b.audio.silence, b.now+5*time.Second; b.now < end; b.step(f.Duration) {
			if at := timelineStart + time.Duration(pictures)*time.Second/30; at < b.now+200*time.Millisecond { // the video is ahead
				b.video[0].push(frame{at: at, tick: int64(pictures), arrived: b.now, key: pictures%60 == 0, data: []byte{1}, format: video}, b.now)
				pictures++
			}
			f.At = b.now + offset
			b.audio.push(f, b.now+f.Duration)
		}
		if b.replaced > 0 {
			t.Errorf("with an offset of %v, silence replaced %v", offset, b.replaced)
		}
	}
}

func TestTicksAfterYears(t *testing.T) {
	const age = 10 * 365 * 24 * time.Hour
	seconds := int64(age / time.Second)
	q := audioQueue{rate: audioRate}
	if cmaf.VideoTicks(age) != seconds*cmaf.VideoRate || q.ticks(age) != seconds*audioRate || q.ticks(q.duration(seconds*audioRate+1)) != seconds*audioRate+1 {
		t.Errorf("got %d and %d ticks after %v", cmaf.VideoTicks(age), q.ticks(age), age)
	}
}

// A segment of 2 s is listed for 16 s, and must then stay for its own duration and that of the playlist.
func TestWindowKeepsASegmentAfterItsPlaylist(t *testing.T) {
	t.Parallel()
	b := newBench(t, minTarget, "", frames.H264)
	b.feed(3*time.Second, 10, 50)
	r := b.video[0].rendition
	first := *r.Segments[minListed]
	b.feed(34*time.Second, 10, 50)
	if _, err := b.window.object(t.Context(), first.Name); err != nil {
		t.Errorf("after 37 s: %v", err)
	}
	objects := len(b.window.objects)
	b.feed(4*time.Second, 10, 50)
	for _, name := range []string{first.Name, first.Parts[0].Name} {
		if _, err := b.window.object(t.Context(), name); !errors.Is(err, ErrNotFound) {
			t.Errorf("%s after 41 s: got %v, want ErrNotFound", name, err)
		}
	}
	if _, err := b.window.object(t.Context(), first.InitName); err != nil || len(b.window.objects) > objects+20 {
		t.Errorf("got %v for the init section and %d objects, want about %d", err, len(b.window.objects), objects)
	}
	if listed := bytes.Count(b.window.playlists["v0.m3u8"], []byte("#EXTINF")); listed != 8 {
		t.Errorf("got %d segments of 2 s in the playlist, want 8", listed)
	}
}

func TestWindowIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	b := newBench(t, minTarget, "", frames.H264)
	b.window.maxBytes = 200 << 10
	for range 10 {
		b.feed(time.Second, 2<<10, 25)
		held := 0
		for _, s := range b.video[0].rendition.Segments {
			held += s.size()
		}
		if held != b.window.bytes || held > b.window.maxBytes {
			t.Fatalf("got %d bytes, counted as %d, want at most %d", held, b.window.bytes, b.window.maxBytes)
		}
	}
	segments := b.video[0].rendition.Segments
	s := segments[len(segments)-2]
	whole, _ := b.window.object(t.Context(), s.Name)
	if part, _ := b.window.object(t.Context(), s.Parts[1].Name); &part[0] != &whole[s.Parts[1].From] {
		t.Error("a part is stored apart from its segment")
	}
}

func TestSegmentIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	const frameSize = 10 << 10 // a part of the usual length would have eight of them
	b := newBench(t, minTarget, "", frames.H264)
	b.window.segmentLimit = 3 * frameSize
	b.feed(4*time.Second, frameSize, 50)
	total := 0
	for _, s := range b.video[0].rendition.Segments {
		total += s.Frames
		if s.size() > b.window.segmentLimit+frameSize {
			t.Fatalf("got a segment of %d bytes, want at most one frame more than %d", s.size(), b.window.segmentLimit)
		}
	}
	if total < 80 {
		t.Errorf("got %d of 100 frames in segments, want all but the last", total)
	}
}

func TestQueueIsBounded(t *testing.T) {
	t.Parallel()
	q := newVideoQueue(frames.H264)
	data := make([]byte, 1<<20)
	for n := range 200 {
		q.push(frame{at: time.Duration(n), tick: int64(n), key: n == 0, data: data}, 0)
		if q.bytes > maxQueueBytes {
			t.Fatalf("got %d bytes", q.bytes)
		}
	}
	if len(q.frames) != 0 || !q.needKey {
		t.Errorf("got %d frames that lack their keyframe", len(q.frames))
	}
}

func TestBlockingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, minTarget, "", frames.H264)
		b.feed(2800*time.Millisecond, 10, 50)
		w, r := b.window, b.video[0].rendition
		open, parts := w.sequence, len(r.last().Parts)
		for _, c := range []struct {
			file      string
			msn, part int
			want      error
			waits     bool
		}{
			{"v0.m3u8", -1, -1, nil, false},
			{"v0.m3u8", 1, 500, nil, false},
			{"v0.m3u8", open - 1, -1, nil, false},
			{"v0.m3u8", open - 1, 40, nil, false}, // means the first part of the next segment
			{"v0.m3u8", open, parts - 1, nil, false},
			{"v0.m3u8", open, parts, ErrTimeout, true},
			{"v0.m3u8", open, -1, ErrTimeout, true},
			{"v0.m3u8", open + 2, 0, ErrTimeout, true},
			{"v0.m3u8", open + 3, -1, ErrTooFarAhead, false},
			{"v0.m3u8", open, parts + 9, ErrTooFarAhead, false},
			{"v0.m3u8", -1, 0, ErrTooFarAhead, false},
			{"v1.m3u8", -1, -1, ErrNotFound, false},
		} {
			began := time.Now()
			if _, err := w.mediaPlaylist(t.Context(), c.file, c.msn, c.part); !errors.Is(err, c.want) || (time.Since(began) == 3*minTarget) != c.waits {
				t.Errorf("%+v: got %v after %v", c, err, time.Since(began))
			}
		}
		hint := w.partName(r, r.Parts+1)
		for _, name := range []string{w.partName(r, r.Parts+2), r.last().Name, strings.Replace(hint, ".m4s", "0.m4s", 1), ""} {
			if _, err := w.object(t.Context(), name); !errors.Is(err, ErrNotFound) {
				t.Errorf("%q: got %v, want ErrNotFound", name, err)
			}
		}

		w.waiters = make(chan struct{}, 3)
		var results [3][]byte
		go func() { results[0], _ = w.mediaPlaylist(t.Context(), "v0.m3u8", open, parts) }()
		go func() { results[1], _ = w.mediaPlaylist(t.Context(), "v0.m3u8", open, parts) }()
		go func() { results[2], _ = w.object(t.Context(), hint) }()
		synctest.Wait()
		if _, err := w.object(t.Context(), hint); !errors.Is(err, ErrTooManyWaiters) {
			t.Errorf("a fourth waiter: got %v, want ErrTooManyWaiters", err)
		}
		b.feed(320*time.Millisecond, 10, 50)
		synctest.Wait()
		if !bytes.Contains(results[0], []byte(hint+"\"\n#EXT-X-PRELOAD-HINT")) || &results[0][0] != &results[1][0] || len(results[2]) == 0 {
			t.Errorf("want the hinted part, and one rendering that lists it:\n%s", results[0])
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := w.mediaPlaylist(ctx, "v0.m3u8", open+1, 0); !errors.Is(err, context.Canceled) || len(w.waiters) != 0 {
			t.Errorf("got %v and %d waiters, want the context's error and none", err, len(w.waiters))
		}
	})
}

// BenchmarkPackage measures one second of a 50 Mbit/s stream.
func BenchmarkPackage(b *testing.B) {
	const size = 50e6 / 8 / 25
	m := newBench(b, minTarget, "", frames.H264)
	b.SetBytes(25 * size)
	b.ReportAllocs()
	for b.Loop() {
		m.feed(time.Second, size, 50)
	}
	b.ReportMetric(float64(m.window.bytes)/(1<<20), "MiB-held")
}

const audioRate = playout.AudioRate

func audioTrack(codec string) *frames.Track {
	if codec == frames.AAC {
		return playout.AACTrack(playout.DefaultAAC())
	}
	return playout.OpusTrack()
}

func silentFrame(codec string) playout.AudioFrame { return playout.Silence(audioTrack(codec)) }
