package recording_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/spool"
)

func firstSpool(dir, id string) string { return filepath.Join(dir, id, "spool", spool.Name(0, 1)) }

// rewrite applies edit to the content of a file.
func (b *fixture) rewrite(name string, edit func([]byte) []byte) {
	b.Helper()
	data, err := os.ReadFile(name)
	b.must(err)
	b.must(os.WriteFile(name, edit(data), 0o600))
}

func TestKilledWhileRecording(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 0)
		n.publish(video, audio)
		id := n.start()
		for _, at := range []time.Duration{260 * ms, 1249 * ms, 3100 * ms} {
			b.until(at)
			next := b.node("next", withDir(n.snapshot()))
			m := next.finish(id, 1)
			p := m.Parts[0]
			if missing := video.Sent() - p.Tracks[0].Frames; missing > 9 || !m.Interrupted || m.Complete || m.Cause != recorder.NodeLost {
				b.Errorf("killed at %v, %d frames are missing: %+v", at, missing, m)
			}
			if len(p.Missing) != 2 || p.Missing[0].Reason != spool.Killed || p.Missing[1].At != p.Duration {
				b.Errorf("killed at %v, got gaps %+v", at, p.Missing)
			}
			next.wantStates(recording.Finishing, recording.Ready)
		}
	})
}

func TestKilledBeforeAnnouncement(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, second))
		id := n.start()
		b.until(2 * second)
		n.finish(id, 1)
		early := b.node("early", withDir(n.snapshot()))
		early.wantStates(recording.Ready)
		early.Close()
		b.node("after a clean stop", withDir(early.snapshot())).wantStates()
		b.after(time.Minute)
		b.node("late", withDir(n.snapshot())).wantStates()
	})
}

// TestCuts truncates an open spool file at random offsets, 200 of them with
// SLUICE_LONG. All clusters before the cut must be in the finished file.
func TestCuts(t *testing.T) {
	cuts := testwait.Size(10, 200)
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 0)
		video.Late, audio.Late = ms, ms // avoid sending at the same instant as a write
		n.publish(video, audio)
		b.until(2 * ms)
		id := n.start()
		var ends []int64
		var frames [][2]int
		for range 20 {
			b.after(250 * ms)
			info, err := os.Stat(firstSpool(n.cfg.Dir, id))
			b.must(err)
			ends, frames = append(ends, info.Size()), append(frames, [2]int{video.Sent() - 1, audio.Sent()}) // a video frame is complete only when the next begins
		}
		random := rand.New(rand.NewPCG(1, 2))
		for range cuts {
			dir, cut := n.snapshot(), ends[0]+random.Int64N(ends[19]-ends[0])
			b.must(os.Truncate(firstSpool(dir, id), cut))
			whole, _ := slices.BinarySearch(ends, cut+1)
			tracks := b.node("next", withDir(dir)).finish(id, 1).Parts[0].Tracks
			if got := [2]int{tracks[0].Frames, tracks[1].Frames}; got != frames[whole-1] {
				b.Errorf("cut at %d: got %v frames, want %v", cut, got, frames[whole-1])
			}
		}
		b.Logf("%d cuts", cuts)
	})
}

func TestDamagedSpool(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 6*second)
		video.Late, audio.Late = ms, ms
		n.publish(video, audio)
		b.until(2 * ms)
		id := n.start()
		b.until(2300 * ms)
		info, err := os.Stat(firstSpool(n.cfg.Dir, id))
		b.must(err)
		b.until(7 * second)
		b.rewrite(firstSpool(n.cfg.Dir, id), func(data []byte) []byte { data[info.Size()+500] ^= 1; return data })
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{157, 287}, "video damaged 2230+770", "audio damaged 2260+260")
		b.wantInSync(n.file(m, 0))
		if m.Complete {
			b.Error("got a complete recording, want an incomplete one")
		}
	})
}

// An unreadable spool file is reported and kept for manual recovery.
func TestUnreadableSpool(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, second))
		id := n.start()
		b.until(2 * second)
		n.publish(b.avSenders(2*second, 3*second))
		b.until(4 * second)
		b.rewrite(firstSpool(n.cfg.Dir, id), func(data []byte) []byte { clear(data[:400]); return data })
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{30, 50})
		b.after(time.Minute)
		if m.Complete || len(m.Omitted) != 1 || len(b.listDir(n.cfg.Dir, id, "spool")) != 2 {
			b.Errorf("got %+v", m)
		}
	})
}

func TestUnexpectedDirectoryEntries(t *testing.T) {
	runFixture(t, func(b *fixture, _ *node) {
		dir, id := b.TempDir(), func(c string) string { return strings.Repeat(c, 26) }
		for name, content := range map[string]string{
			"holiday.deleted/film":       "",
			id("a") + ".deleted/0.mp4":   "",
			id("b") + "/recording.json":  "{",
			id("c") + "/recording.json":  `{"id":"` + id("c") + `","state":"stored","untold":true,"nodes":["n"],"parts":[{"file":"../holiday.deleted"}]}`,
			id("d") + "/spool/00-01.mkv": "without a manifest",
		} {
			b.must(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
			b.must(os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		}
		b.must(os.MkdirAll(filepath.Join(dir, id("e"), "spool"), 0o700))
		n := b.node("next", withDir(dir))
		b.after(time.Minute)
		if got := b.listDir(dir); len(n.List("")) > 0 || !slices.Equal(got, []string{id("b"), id("c"), id("d"), "holiday.deleted"}) {
			b.Errorf("got %v in %v", n.List(""), got)
		}
	})
}

func TestExport(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 3*second))
		id := n.start()
		b.until(4 * second)
		dir := n.snapshot()
		want := n.finish(id, 1).Parts[0]
		played := want
		played.Format = "mkv"
		checkPlayable(b.T, firstSpool(dir, id), &played) // a spool file is playable as it is
		for _, from := range []string{firstSpool(dir, id), filepath.Join(dir, id)} {
			to := filepath.Join(b.TempDir(), "new")
			res, err := recording.Export(b.Context(), from, to)
			b.must(err)
			if res.Parts[0].SHA256 != want.SHA256 {
				b.Errorf("%s: got %+v, want %+v", from, res.Parts, want)
			}
			if _, err := recording.Export(b.Context(), from, to); err == nil {
				b.Error("a file was overwritten")
			}
		}
		b.wantErr(errOf(recording.Export(b.Context(), filepath.Join(n.cfg.Dir, id, "0.mp4"), b.TempDir())), finisher.ErrNothing)
	})
}

func TestVerify(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 2*second))
		id := n.start()
		b.until(3 * second)
		m := n.finish(id, 1)
		file, manifest := filepath.Join(b.TempDir(), "talk.mp4"), filepath.Join(n.cfg.Dir, id, "recording.json")
		b.must(os.Rename(n.file(m, 0), file))
		b.wantErr(errOf(recording.Verify(file, "")), recording.ErrNoManifest)
		b.must(errOf(recording.Verify(file, manifest)))

		b.rewrite(manifest, func(text []byte) []byte {
			return bytes.Replace(text, []byte(`"frames": 60`), []byte(`"frames": 61`), 1)
		})
		b.wantErr(errOf(recording.Verify(file, manifest)), recording.ErrAltered)

		b.rewrite(file, func(data []byte) []byte { return data[:len(data)-1] })
		v, err := recording.Verify(file, manifest)
		b.wantErr(err, recording.ErrAltered)
		if len(v.Altered) != 1 || v.Altered[0].To != m.Bytes {
			b.Errorf("got %+v", v.Altered)
		}
	})
}

func TestMissingSpoolFile(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 5*second))
		id := n.start()
		b.until(6 * second)
		n.publish(b.avSenders(6*second, 7*second))
		b.until(8 * second)
		dir := n.snapshot()
		b.must(os.Remove(firstSpool(dir, id)))
		if m := b.node("without it", withDir(dir)).finish(id, 1); len(m.Omitted) != 1 {
			b.Errorf("got %+v", m)
		}
		b.must(os.Truncate(firstSpool(n.cfg.Dir, id), 0))
		b.wantComplete(n.finish(id, 1), false)
	})
}
