//go:build e2e && linux

package transcode

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Each frame of a test movie is a flat gray that tells its number.
const (
	movieFrames         = 60
	firstGray, grayStep = 30, 3
	frameTicks          = 3000
	// wrapOffset moves the wrap of a Sender's timestamps from 0.5 s to 3 s.
	wrapOffset = 1<<32 - 75*frameTicks
)

// movieKeyframes are irregular, and between the B-frame groups.
var movieKeyframes = []int{0, 7, 38, 45}

const (
	x264 = "libx264 -preset ultrafast -qp 10 -forced-idr 1 -sc_threshold 0"
	x265 = "libx265 -preset ultrafast -forced-idr 1 -x265-params log-level=error:info=0:scenecut=0:open-gop=0:qp=10:pools=none:b-adapt=0:bframes="
	vp8  = "libvpx -deadline realtime -crf 4 -b:v 1M -keyint_min 999"
)

// movie is a looping clip in decoding order.
type movie struct {
	frames [][]byte
	shown  []int // the position of each frame in presentation order
}

func encodeMovie(t *testing.T, options string, s size) movie {
	t.Helper()
	file := filepath.Join(t.TempDir(), "data")
	var keys []string
	for _, n := range movieKeyframes {
		keys = append(keys, fmt.Sprintf("eq(n,%d)", n))
	}
	list := recordingtest.FFmpeg(t, slices.Concat(
		[]string{"-v", "error", "-f", "lavfi", "-i", fmt.Sprintf("color=s=2x2:r=30,geq=lum=%d+%d*N:cb=128:cr=128,scale=%d:%d,setsar=1", firstGray, grayStep, s.width, s.height)},
		strings.Fields(fmt.Sprintf("-map 0 -frames %d -threads 1 -pix_fmt yuv420p -g 999 -force_key_frames expr:%s -c %s", movieFrames, strings.Join(keys, "+"), options)),
		[]string{"-f", "tee", "[f=data]" + file + "|[f=framecrc]pipe:1"})...)
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var m movie
	for line := range strings.Lines(list) {
		var stream, dts, pts, duration, length int
		if _, err := fmt.Sscanf(line, "%d, %d, %d, %d, %d,", &stream, &dts, &pts, &duration, &length); err == nil {
			m.frames, m.shown, data = append(m.frames, data[:length:length]), append(m.shown, pts), data[length:]
		}
	}
	if len(m.frames) != movieFrames {
		t.Fatalf("got %d frames, want %d", len(m.frames), movieFrames)
	}
	return m
}

// movieSender loops the movie that current returns at each pass.
func movieSender(codec string, decodeOrder bool, current func() movie) *recordingtest.Sender {
	clip := &recordingtest.Clip{Codec: webrtc.RTPCodecCapability{MimeType: "video/" + codec, ClockRate: 90000}, Frames: make([][]byte, 30)}
	var m movie
	n := 0
	return &recordingtest.Sender{Clip: clip, Edit: func(_ time.Duration, f *recordingtest.Frame) {
		if n == 0 {
			m = current()
		}
		f.Data, f.Offset = m.frames[n], wrapOffset
		if !decodeOrder {
			f.Offset += uint32((m.shown[n] - n) * frameTicks)
		}
		n = (n + 1) % movieFrames
	}}
}

// position returns the number of a frame since the start of its Sender.
func position(f frameio.Frame) int { return int(uint32(f.Time)-wrapOffset+15*frameTicks) / frameTicks }

// localEncoders runs all jobs in this process's children.
type localEncoders struct{ *encoder.Local }

func (l localEncoders) Start(ctx context.Context, _, _ string, s encoder.Spec) (encoder.Job, error) {
	return l.Local.Start(ctx, s)
}

// forVersions runs the cases at once, because they mostly wait for frames. Each runs with
// one version of ffmpeg in make test, and with both in make test-release.
func forVersions(t *testing.T, names []string, body func(t *testing.T, i int, b *bed)) {
	t.Helper()
	var running sync.WaitGroup
	defer running.Wait()
	// These are gatewaytest.FFmpegs, whose package imports this one.
	for version, path := range []string{"/usr/bin/ffmpeg", recordingtest.Program(t)} {
		local, err := encoder.New(ffmpeg.New(path, slog.New(slog.NewTextHandler(testlog.Output(t), nil))), encoder.Config{})
		if err != nil {
			t.Fatal(err)
		}
		for i, name := range names {
			if (i+version)%testwait.Size(2, 1) != 0 {
				continue
			}
			running.Go(func() {
				t.Run(name+"/"+strconv.Itoa(version), func(t *testing.T) {
					body(t, i, newBed(t, localEncoders{local}, Ladder{{240, 200_000}, {64, 40_000}, {32, 20_000}}, func(s *Service) {
						// FLV's time wraps about 2 s into a job. The machine may be busy.
						s.limits = limits{lag: testwait.HangGuard, stall: testwait.HangGuard, drift: testwait.HangGuard, origin: 1<<31 - 2000}
					}))
				})
			})
		}
	}
}

// decodeGrays returns the number that each frame shows.
func decodeGrays(t *testing.T, all []frameio.Frame) (numbers []int) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "rung.mkv"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	w, err := frameio.NewMatroskaWriter(file, *all[0].Track)
	for i := 0; err == nil && i < len(all); i++ {
		err = w.Write(int64(40*i), all[i].Key, all[i].Data)
	}
	if err != nil {
		t.Fatal(err)
	}
	pixels := recordingtest.FFmpeg(t, "-v", "warning", "-xerror", "-threads", "1", "-i", file.Name(), "-fps_mode", "passthrough", "-vf", "crop=2:2", "-f", "rawvideo", "-")
	for picture := range slices.Chunk([]byte(pixels), 6) {
		numbers = append(numbers, (int(picture[0])-firstGray+grayStep/2)/grayStep)
	}
	if len(numbers) != len(all) {
		t.Fatalf("got %d decoded frames, want %d", len(numbers), len(all))
	}
	return numbers
}

// checkRung checks that a rung has every frame, each with its source's timestamp, picture
// and keyframe flag.
func checkRung(t *testing.T, rid string, all []frameio.Frame, want size) {
	t.Helper()
	if got := (size{all[0].Track.Width, all[0].Track.Height}); got != want {
		t.Errorf("%s: got the size %v, want %v", rid, got, want)
	}
	for i, shown := range decodeGrays(t, all) {
		f, n := all[i], position(all[0])+i
		if position(f) != n || int32(f.Time-all[0].Time) != int32(i*frameTicks) {
			t.Fatalf("%s, frame %d: got %d ticks after the first, want %d", rid, i, f.Time-all[0].Time, i*frameTicks)
		}
		if key := i == 0 || slices.Contains(movieKeyframes, n%movieFrames); f.Key != key {
			t.Errorf("%s, frame %d at position %d: got keyframe %t, want %t", rid, i, n, f.Key, key)
		}
		if shown < n%movieFrames-1 || shown > n%movieFrames+1 { // the encoder is lossy
			t.Errorf("%s, frame %d at position %d: got picture %d", rid, i, n, shown)
		}
	}
}

func TestE2ERungsMatchSource(t *testing.T) {
	t.Parallel()
	wide := map[string]size{"t96": {160, 96}, "t64": {106, 64}, "t32": {54, 32}}
	cases := []struct {
		name, codec, options string
		decodeOrder          bool
		size                 size
		rungs                map[string]size
	}{
		{"H264", "H264", x264, false, wide["t96"], wide},
		{"H265", "H265", x265 + "0", false, wide["t96"], wide},
		{"VP9", "VP9", "libvpx-vp9 -deadline realtime -cpu-used 8 -lag-in-frames 0 -crf 4 -b:v 1M -keyint_min 999", false, wide["t96"], wide},
		{"AV1", "AV1", "libaom-av1 -usage realtime -cpu-used 8 -lag-in-frames 0 -crf 4 -b:v 1M -keyint_min 999", false, wide["t96"], wide},
		{"odd portrait VP8", "VP8", vp8, false, size{75, 133}, map[string]size{"t74": {74, 132}, "t32": {32, 56}}},
		{"H264 to VP8", "H264", x264, false, wide["t96"], map[string]size{"v96": {160, 96}, "v64": {106, 64}, "v32": {54, 32}}},
		{"B-frames", "H264", x264 + " -bf 2 -b_strategy 0", false, wide["t96"], wide},
		{"B-frames in decoding order", "H264", x264 + " -bf 2 -b_strategy 0", true, wide["t96"], wide},
		{"B-pyramid in decoding order", "H264", x264 + " -bf 3 -b_strategy 0 -b-pyramid normal", true, wide["t96"], wide},
		{"H265 B-frames in decoding order", "H265", x265 + "3", true, wide["t96"], wide},
	}
	var names []string
	for _, c := range cases {
		names = append(names, c.name)
	}
	forVersions(t, names, func(t *testing.T, i int, b *bed) {
		c := cases[i]
		m := encodeMovie(t, c.options, c.size)
		b.publish(movieSender(c.codec, c.decodeOrder, func() movie { return m }))
		if _, ok := c.rungs["v96"]; ok {
			b.want(sfu.Demand{VP8: sfu.NeedAll})
		} else {
			b.want(sfu.Demand{H264: sfu.NeedAll})
		}
		captures := make(map[string]*capture)
		for rid := range c.rungs {
			captures[rid] = b.watch(rid)
		}
		for rid, rung := range captures {
			const frames = 2 * movieFrames // across both wraps
			testwait.Eventually(t, "the rung has enough frames", func() bool { return len(rung.all()) >= frames })
			all := rung.all()[:frames]
			rung.checkOrder(t)
			if c.decodeOrder { // before the source's first keyframe, stamps may be off by the decoder's delay
				format := all[0].Track
				all = all[1+slices.IndexFunc(all[1:], func(f frameio.Frame) bool { return f.Key }):]
				all[0].Track = format
			}
			checkRung(t, rid, all, c.rungs[rid])
		}
		if got, starts := b.rids(), b.counters.started.Load(); len(strings.Fields(got)) != len(c.rungs) || starts != 1 {
			t.Errorf("got the rungs %s from %d jobs, want %v from one", got, starts, c.rungs)
		}
	})
}

func TestE2EShrinkingSource(t *testing.T) {
	t.Parallel()
	forVersions(t, []string{"H264"}, func(t *testing.T, _ int, b *bed) {
		var movies [3]movie
		for i, s := range []size{{192, 128}, {144, 96}, {72, 48}} {
			movies[i] = encodeMovie(t, x264, s)
		}
		var step atomic.Int32
		b.publish(movieSender("H264", false, func() movie { return movies[step.Load()] }))
		b.want(smaller)
		source, large, small := b.watch(""), b.watch("t64"), b.watch("t32")
		changed := make([]int, len(movies)) // the position of each movie's first frame
		for i := 1; i < len(movies); i++ {
			step.Store(int32(i))
			testwait.Eventually(t, "the rung has frames of the next size", func() bool {
				formats := slices.DeleteFunc(source.all(), func(f frameio.Frame) bool { return f.Track == nil })
				all := small.all()
				if len(formats) <= i || len(all) == 0 {
					return false
				}
				changed[i] = position(formats[i])
				return position(all[len(all)-1]) > changed[i]+10
			})
			if got := b.counters.started.Load(); got != uint64(i) {
				t.Errorf("size %d: got %d jobs, want a new one only when a rung does not fit", i, got)
			}
		}
		testwait.Eventually(t, "the larger rung is gone", func() bool { return b.rids() == "t32" })
		all := large.all()
		if last := position(all[len(all)-1]); last >= changed[2] {
			t.Errorf("got frame %d at 96x64, but the source has 72x48 from frame %d", last, changed[2])
		}
		checkRung(t, "t64", all, size{96, 64})
		small.checkOrder(t)
		decodeGrays(t, small.all())
	})
}

// The pictures tell that no frame from the mute was transcoded, even into a later one's place.
func TestE2EMuteAndHandover(t *testing.T) {
	t.Parallel()
	forVersions(t, []string{"handover", "mute"}, func(t *testing.T, mute int, b *bed) {
		m := encodeMovie(t, x264, size{160, 96})
		b.publish(movieSender("H264", false, func() movie { return m }))
		b.want(smaller)
		source, rung := b.watch(""), b.watch("t32")
		rung.waitMore(t, 5)
		if mute == 0 {
			b.want(sfu.Demand{H264: sfu.NeedAll})
			b.watch("t96").waitMore(t, movieFrames)
			rung.checkOrder(t)
		} else {
			b.mute(true)
			packets := func() uint64 { return b.rooms.Stats().Packets }
			before := packets()
			testwait.Eventually(t, "the publisher sends during the mute", func() bool { return packets() > before+20 })
			b.mute(false)
		}
		rung.waitMore(t, 10)
		all := rung.all()
		for i, shown := range decodeGrays(t, all) {
			n := position(all[i])
			if !slices.ContainsFunc(source.all(), func(f frameio.Frame) bool { return position(f) == n }) || max(shown-n%movieFrames, n%movieFrames-shown) > 1 {
				t.Errorf("got picture %d at position %d, which viewers of the source did not get", shown, n)
			}
		}
	})
}
