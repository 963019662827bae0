//go:build e2e && long

package recording_test

import (
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/compose"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// These tests record on virtual time, and compose the files with both versions of ffmpeg.

var wide = recordingtest.Picture{Width: 256, Height: 144, Kbps: 100}

func (b *fixture) plain(codec, color string, from, to time.Duration) *sender {
	return &sender{Clip: b.plainClip(codec, wide, color), From: from, To: to}
}

func (b *fixture) plainClip(codec string, p recordingtest.Picture, color string) *recordingtest.Clip {
	key := fmt.Sprint(codec, p, color)
	if clips[key] == nil {
		clips[key] = recordingtest.Plain(b.T, codec, p, color)
	}
	return clips[key]
}

func (b *fixture) beeps(from, to time.Duration) *sender {
	return &sender{Clip: audioClip(b.T), From: from, To: to}
}

// join publishes once the first sender is due.
func (n *node) join(publication string, senders ...*sender) {
	n.b.until(senders[0].From)
	n.b.publish(publication, "", []*node{n}, senders...)
}

// recordParts runs script, which returns a stopped recording and its node, and copies the files
// to a directory whose name has ffmpeg's special characters.
func recordParts(t *testing.T, script func(b *fixture, n *node) (*node, string)) recording.ComposeJob {
	t.Helper()
	job := recording.ComposeJob{Dir: filepath.Join(t.TempDir(), "-a:b 'c',[d];%d"), Layout: recording.Grid, Progress: func(float64) {}, CheckSpace: func() error { return nil }}
	runFixture(t, func(b *fixture, n *node) {
		n, id := script(b, n)
		_, err := n.Stop(b.Context(), id)
		b.must(err)
		job.Parts = n.info(id).Parts
		b.must(os.CopyFS(job.Dir, os.DirFS(filepath.Join(n.cfg.Dir, id))))
	})
	return job
}

type composite struct {
	*testing.T
	recording.Rendering
}

// eachFFmpeg composes a job with each version of ffmpeg, and checks that the tracks have their full length.
func eachFFmpeg(t *testing.T, job recording.ComposeJob, check func(c composite)) {
	t.Helper()
	for i, program := range gatewaytest.FFmpegs(t) {
		t.Run(fmt.Sprint("ffmpeg", i), func(t *testing.T) {
			job.Work = filepath.Join(job.Dir, strconv.Itoa(i)+string(job.Layout))
			if err := os.Mkdir(job.Work, 0o700); err != nil {
				t.Fatal(err)
			}
			out, err := (&compose.Composer{FFmpeg: ffmpeg.New(program, nil)}).Compose(t.Context(), job)
			if err != nil {
				t.Fatal(err)
			}
			c := composite{t, out}
			c.wantWhole()
			check(c)
		})
	}
}

func (c composite) wantWhole() {
	c.Helper()
	got := recordingtest.Decode(c, c.Path)
	if video, audio := int((c.Duration*30+999)/1000), int(c.Duration*48/1024); len(got) != 2 || got[0] != video || got[1] < audio || got[1] > audio+2 {
		c.Errorf("got %v frames, want %d of video and about %d of audio", got, video, audio)
	}
}

// wantColors checks the colours at points, each written as "red 25 50", in percent of the picture.
func (c composite) wantColors(at time.Duration, points ...string) {
	c.Helper()
	still := recordingtest.Still(c, c.Path, at)
	for _, point := range points {
		var want string
		var x, y int
		if _, err := fmt.Sscan(point, &want, &x, &y); err != nil {
			c.Fatal(err)
		}
		if got := recordingtest.ColorAt(still, c.Width*x/100, c.Height*y/100); got != want {
			c.Errorf("at %v: got %s, want %s", at, got, point)
		}
	}
}

// wantInSync checks that the flashes at a point have count beeps within a frame of them.
func (c composite) wantInSync(x, y, count int) {
	c.Helper()
	offsets := recordingtest.OffsetsAt(c, c.Path, image.Pt(c.Width*x/100, c.Height*y/100))
	if len(offsets) != count || offsets[0] < -30*ms || offsets[count-1] > 30*ms {
		c.Errorf("got beeps %v after their flashes, want %d within 30 ms", offsets, count)
	}
}

// Every codec changes its size twice, and a second publisher makes ffmpeg seek into each size.
func TestComposeCodecs(t *testing.T) {
	for video, audio := range map[string]string{"H264": "opus", "H265": "PCMU", "VP8": "opus", "VP9": "G722", "AV1": "opus"} {
		t.Run(video, func(t *testing.T) {
			job := recordParts(t, func(b *fixture, n *node) (*node, string) {
				camera := b.plain(video, "red", 0, 5*second)
				upright := b.plainClip(video, recordingtest.Picture{Width: 128, Height: 160, Kbps: 100}, "lime")
				camera.Edit = during(second, 3*second, func(f *frame) { f.Data = upright.Frames[f.N] })
				n.join("a", camera, &sender{Clip: recordingtest.Audio(b.T, audio), To: 5 * second})
				id := n.start()
				n.join("b", b.plain(video, "blue", 2400*ms, 4*second))
				b.until(6 * second)
				return n, id
			})
			eachFFmpeg(t, job, func(c composite) {
				c.wantColors(200*ms, "red 5 50", "red 95 50")
				c.wantColors(1200*ms, "dark 5 50", "lime 50 50", "dark 95 50")
				c.wantColors(2800*ms, "dark 5 50", "lime 30 50")
				c.wantColors(3300*ms, "red 5 50", "blue 75 50", "dark 25 10")
				c.wantColors(4800*ms, "red 5 50", "red 95 50")
				c.wantInSync(30, 50, 5)
			})
		})
	}
}

func TestComposeFollowsPresence(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		n.join("a", b.plain("H264", "red", 0, 10*second)) // without audio
		b.until(700 * ms)
		id := n.start(func(o *recording.Options) { o.Auto = false }) // so its offset is negative
		n.join("b", b.plain("VP8", "lime", second, 2*second), b.beeps(second, 2*second))
		n.join("voice", b.beeps(2*second, 3*second))
		screen := b.plain("VP8", "blue", 3*second, 9*second)
		screen.Edit = during(3100*ms, 9*second, skipFrame) // it never changes
		n.join("a-screen", screen, &sender{Clip: audioClip(b.T), From: 3 * second, To: 9 * second})
		n.join("b", b.plain("VP8", "lime", 5*second, 6*second), b.beeps(5*second, 6*second))     // the same part
		n.join("b", b.plain("H264", "magenta", 7*second, 8*second), b.beeps(7*second, 8*second)) // another
		b.until(11 * second)
		return n, id
	})
	if len(job.Parts) != 5 || job.Parts[0].Start >= 0 {
		t.Fatalf("got %d parts, the first at %d ms; want 5, and a negative start", len(job.Parts), job.Parts[0].Start)
	}
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(200*ms, "red 25 20", "red 75 80")
		c.wantColors(1200*ms, "red 25 50", "lime 75 50")
		c.wantColors(2200*ms, "red 25 50", "dark 60 50")
		c.wantColors(4200*ms, "blue 40 50", "red 90 50", "dark 90 65")
		c.wantColors(5200*ms, "blue 40 50", "red 90 40", "lime 90 60")
		c.wantColors(7200*ms, "blue 40 50", "red 90 40", "magenta 90 60")
		c.wantColors(8800*ms, "blue 40 50", "red 90 50")
		c.wantColors(9900*ms, "red 25 20", "red 75 80")
		c.wantInSync(90, 45, 7)
	})
}

func TestComposeSpeaker(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		tone := recordingtest.Tone(b.T)
		speak := func(from, to time.Duration) *sender {
			return &sender{Clip: tone, To: 8 * second, Edit: func(at time.Duration, f *frame) {
				if at < from || at >= to {
					f.Data = []byte{0xf8, 0xff, 0xfe}
				}
			}}
		}
		n.join("a", b.plain("H264", "red", 0, 8*second), speak(4*second, 8*second))
		id := n.start()
		n.join("b", b.plain("H264", "lime", 0, 8*second), speak(0, 4*second))
		b.until(9 * second)
		return n, id
	})
	job.Layout = recording.Speaker
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(200*ms, "lime 40 50", "red 90 50")
		c.wantColors(3800*ms, "lime 40 50", "red 90 50")
		c.wantColors(4800*ms, "red 40 50", "lime 90 50")
	})
}

func TestComposeRotatedVideo(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		var id string
		for i, codec := range []string{"H264", "VP8"} {
			camera, small := b.plain(codec, "red", 0, 2*second), b.plainClip(codec, recordingtest.Picture{Width: 128, Height: 72, Kbps: 50}, "red")
			camera.Edit = func(at time.Duration, f *frame) {
				if at >= second {
					f.Data = small.Frames[f.N]
				}
				f.Network = func(packets []*rtp.Packet) []*rtp.Packet {
					b.must(packets[len(packets)-1].SetExtension(orientationID, []byte{byte(1 + 2*i)}))
					return packets
				}
			}
			n.join(codec, camera)
			if id == "" {
				id = n.start()
			}
		}
		b.until(3 * second)
		return n, id
	})
	eachFFmpeg(t, job, func(c composite) {
		for _, at := range []time.Duration{200 * ms, 1200 * ms} {
			c.wantColors(at, "dark 10 50", "red 25 50", "yellow 32 28", "red 68 28", "red 75 50")
		}
	})
}

// All are heard, the one who speaks gets a tile, and equal layers are mixed once.
func TestComposeMoreThanFit(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		n.join("p00", b.plain("H264", "red", 0, 2*second))
		id := n.start()
		for i := 1; i < 19; i++ {
			n.join(fmt.Sprintf("p%02d", i), b.plain("H264", "red", 0, 2*second))
		}
		n.join("p19", b.plain("H264", "lime", 100*ms, 2*second), &sender{Clip: recordingtest.Tone(b.T), From: 100 * ms, To: 2 * second})
		b.until(3 * second)
		return n, id
	})
	eachFFmpeg(t, job, func(c composite) { c.wantColors(1200*ms, "red 12 12", "red 62 87", "lime 87 87") })
}

func TestComposeLayers(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		low := &sender{Clip: b.plainClip("VP8", recordingtest.Picture{Width: 128, Height: 72, Kbps: 50}, "blue"), RID: "l", To: 3 * second}
		high := b.plain("VP8", "red", 0, 3*second)
		high.RID = "h"
		n.join("main", low, high, &sender{Clip: recordingtest.Tone(b.T), To: 3 * second})
		id := n.start(func(o *recording.Options) { o.Layers = recording.AllLayers })
		b.until(4 * second)
		return n, id
	})
	if len(job.Parts) != 2 {
		t.Fatalf("got %d parts, want 2", len(job.Parts))
	}
	peak := func(file string) int {
		return int(slices.Max([]byte(recordingtest.FFmpeg(t, "-v", "error", "-i", file, "-ss", "1.2", "-t", "0.5", "-ac", "1", "-f", "u8", "-")))) - 128
	}
	want := peak(filepath.Join(job.Dir, job.Parts[0].File))
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(1200*ms, "red 25 50", "red 75 50")
		if got := peak(c.Path); got < want-2 || got > want+2 {
			c.Errorf("got the peak %d, want that of one part, %d", got, want)
		}
	})
}

func TestComposeAfterMove(t *testing.T) {
	job := recordParts(t, func(b *fixture, first *node) (*node, string) {
		next := b.node("n2")
		b.publish("main", "", []*node{first, next}, b.plain("H264", "red", 0, 6*second), b.beeps(0, 6*second))
		id := first.start()
		b.until(2400 * ms)
		b.move(first, next)
		b.until(20 * second)
		return next, id
	})
	eachFFmpeg(t, job, func(c composite) { c.wantInSync(50, 50, 6) })
}

// A part with one keyframe in many scenes is copied with more, and an interrupted job keeps
// its finished scenes.
func TestComposeResumes(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		n.join("a", b.plain("H264", "red", 0, 10*second), b.beeps(0, 10*second))
		id := n.start()
		for i := range time.Duration(5) {
			n.join(fmt.Sprint("b", int(i)), b.plain("H264", "lime", (2*i+1)*second, (2*i+2)*second))
		}
		b.until(11 * second)
		return n, id
	})
	job.Parts[0].Tracks[0].Keyframes = 0 // as in a manifest of the first release
	for _, program := range gatewaytest.FFmpegs(t) {
		composer, job := &compose.Composer{FFmpeg: ffmpeg.New(program, nil)}, job
		job.Work = t.TempDir()
		ctx, interrupt := context.WithCancel(t.Context())
		job.Progress = func(done float64) {
			if done > 0.6 {
				interrupt()
			}
		}
		if _, err := composer.Compose(ctx, job); !errors.Is(err, context.Canceled) || composer.FFmpeg.Running() != 0 {
			t.Fatalf("got %v and %d processes, want the job cancelled", err, composer.FFmpeg.Running())
		}
		kept := modificationTimes(t, job.Work)
		if _, copied := kept["seekable-0.mkv"]; !copied || len(kept) < 7 {
			t.Fatalf("got %v, want a seekable copy, the audio and five scenes", kept)
		}
		var progress []float64
		job.Progress = func(done float64) { progress = append(progress, done) }
		out, err := composer.Compose(t.Context(), job)
		if err != nil || !slices.IsSorted(progress) {
			t.Fatalf("got %v and the progress %v", err, progress)
		}
		for name, at := range modificationTimes(t, job.Work) {
			if before, ok := kept[name]; ok && !at.Equal(before) {
				t.Errorf("%s was written again", name)
			}
		}
		c := composite{t, out}
		c.wantWhole()
		c.wantColors(9200*ms, "red 25 50", "lime 75 50")
		c.wantInSync(25, 50, 10)
	}
}

func modificationTimes(t *testing.T, dir string) map[string]time.Time {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	times := make(map[string]time.Time)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && !strings.HasSuffix(e.Name(), ".png") {
			times[e.Name()] = info.ModTime()
		}
	}
	return times
}

func TestComposeFails(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		n.join("a", b.plain("H264", "red", 0, second), b.beeps(0, second))
		id := n.start()
		b.until(2 * second)
		return n, id
	})
	composer := &compose.Composer{FFmpeg: ffmpeg.New(recordingtest.Program(t), nil)}
	full := job
	full.Work, full.CheckSpace = t.TempDir(), func() error { return recording.ErrNoSpace }
	if _, err := composer.Compose(t.Context(), full); !errors.Is(err, recording.ErrNoSpace) {
		t.Errorf("on a full disk: got %v, want ErrNoSpace", err)
	}
	job.Work = t.TempDir()
	if err := os.WriteFile(filepath.Join(job.Dir, "0.mp4"), []byte("not a video"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := composer.Compose(t.Context(), job); err == nil || !strings.Contains(err.Error(), "0.mp4") || composer.FFmpeg.Running() != 0 {
		t.Errorf("got %v and %d processes, want an error that names the file", err, composer.FFmpeg.Running())
	}
}

// One publisher sends garbage, another's file is unreadable, and a third's picture is a thin line.
func TestComposeBrokenPublishers(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		n.join("a", b.plain("H264", "red", 0, 2*second), b.beeps(0, 2*second))
		id := n.start()
		garbage := &recordingtest.Clip{Codec: audioClip(b.T).Codec, Frames: slices.Repeat([][]byte{{0xfb, 0xff, 0xff}}, 50)}
		n.join("b", &sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small), From: second, To: 2 * second}, &sender{Clip: garbage, From: second, To: 2 * second})
		n.join("c", b.plain("VP8", "blue", second, 2*second))
		n.join("d", &sender{Clip: b.plainClip("VP8", recordingtest.Picture{Width: 2, Height: 2000, Kbps: 50}, "blue"), From: second, To: 2 * second})
		b.until(3 * second)
		return n, id
	})
	broken := slices.IndexFunc(job.Parts, func(p recording.Part) bool { return p.Publication == "c" })
	if err := os.WriteFile(filepath.Join(job.Dir, job.Parts[broken].File), []byte("not a video"), 0o600); err != nil {
		t.Fatal(err)
	}
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(1200*ms, "red 25 25", "dark 30 60")
		c.wantInSync(25, 25, 2)
		if !slices.ContainsFunc(c.Omitted, func(s string) bool { return strings.Contains(s, "(c)") }) {
			c.Errorf("got the omissions %q, want c's video", c.Omitted)
		}
	})
}

func TestComposeHundredsOfParts(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		n.join("a", b.plain("H264", "red", 0, second), b.beeps(0, second))
		id := n.start()
		b.until(2 * second)
		return n, id
	})
	part := job.Parts[0]
	for job.Parts = nil; len(job.Parts) < 200; job.Parts = append(job.Parts, part) {
		part.N = len(job.Parts)
		part.Publication, part.Start = fmt.Sprint("p", part.N), int64(part.N/50*1000)
	}
	job.Work = t.TempDir()
	out, err := (&compose.Composer{FFmpeg: ffmpeg.New(recordingtest.Program(t), nil)}).Compose(t.Context(), job)
	if err != nil {
		t.Fatal(err)
	}
	c := composite{t, out}
	c.wantWhole()
	c.wantInSync(12, 12, 4)
}

// TestComposeCost prints the CPU time for four cameras at 720p, and checks that a limit holds.
func TestComposeCost(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (_ *node, id string) {
		for _, name := range []string{"a", "b", "c", "d"} {
			n.join(name, &sender{Clip: videoClip(b.T, "H264", recordingtest.Picture{Width: 1280, Height: 720, Kbps: 1500}), To: 10 * second}, b.beeps(0, 10*second))
			if id == "" {
				id = n.start()
			}
		}
		b.until(11 * second)
		return n, id
	})
	for i, program := range gatewaytest.FFmpegs(t) {
		limit := []float64{0.25, 64}[i]
		composer := &compose.Composer{FFmpeg: ffmpeg.New(program, nil)}
		composer.LimitCPU(func() float64 { return limit })
		job.Work = t.TempDir()
		start := time.Now()
		out, err := composer.Compose(t.Context(), job)
		took, cpu := time.Since(start), composer.FFmpeg.WorkCPU()
		t.Logf("%s with %v cores: %d ms of four 720p cameras took %v, and %v of CPU", program, limit, out.Duration, took, cpu)
		if err != nil || cpu.Seconds() > 1.3*limit*took.Seconds() {
			t.Errorf("got %v, or more CPU than the limit", err)
		}
	}
}
