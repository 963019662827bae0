package recording_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/recording"
)

// slowComposer takes ten seconds of virtual time, which ffmpeg cannot, and writes the layout's
// name. It keeps its progress in the work directory. compose_long_test.go tests the real one.
type slowComposer struct {
	missing, broken atomic.Bool

	mu     sync.Mutex // guards events
	events []string
}

func (c *slowComposer) configure(cfg *recording.Config) {
	cfg.Composer = c
	cfg.OnComposite = func(m recording.Manifest) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.events = append(c.events, string(m.Composite.State))
	}
}

func (c *slowComposer) Check(context.Context) error {
	if c.missing.Load() {
		return errors.New("no ffmpeg")
	}
	return nil
}

func (c *slowComposer) Compose(ctx context.Context, job recording.ComposeJob) (out recording.Rendering, err error) {
	steps := filepath.Join(job.Work, "steps")
	done, _ := os.ReadFile(steps)
	for len(done) < 10 {
		job.Progress(float64(len(done)) / 10)
		select {
		case <-ctx.Done():
			return out, ctx.Err()
		case <-time.After(second):
		}
		done = append(done, '.')
		if c.broken.Load() {
			return out, errors.New("cannot decode " + filepath.Join(job.Dir, "0.mp4"))
		}
		if err := os.WriteFile(steps, done, 0o600); err != nil {
			return out, err
		}
	}
	out = recording.Rendering{Path: filepath.Join(job.Work, "out"), Width: 1280, Height: 720, Duration: 2000}
	return out, os.WriteFile(out.Path, []byte(job.Layout), 0o600)
}

func (c *slowComposer) wantEvents(b *fixture, want string) {
	b.Helper()
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if got := strings.Join(c.events, " "); got != want {
		b.Errorf("got the events %q, want %q", got, want)
	}
}

func withGrid(o *recording.Options) { o.Compose = recording.Grid }

// recordBriefly records two seconds and stops.
func (n *node) recordBriefly(options ...func(*recording.Options)) (id string) {
	n.b.Helper()
	now := time.Since(n.b.epoch).Round(second)
	n.publish(n.b.avSenders(now, now+2*second))
	id = n.start(options...)
	n.b.until(now + 3*second)
	n.finish(id, 1)
	return id
}

func (n *node) wantComposite(id string, state recording.CompositeState, progress float64) recording.Manifest {
	n.b.Helper()
	m := n.info(id)
	if c := m.Composite; m.State != recording.Ready || c == nil || c.State != state || c.Progress != progress {
		n.b.Fatalf("got the state %s and the composite %+v, want it %s at %v", m.State, c, state, progress)
	}
	return m
}

func (n *node) wantCompositeFile(id, want string) {
	n.b.Helper()
	m := n.wantComposite(id, recording.CompositeReady, 1)
	f, err := n.Composite(n.b.Context(), id)
	n.b.must(err)
	defer f.Close()
	if got, err := io.ReadAll(f); err != nil || string(got) != want || m.Bytes != m.Parts[0].Bytes+int64(len(want)) {
		n.b.Errorf("got %q, %v and a total of %d bytes, want %q", got, err, m.Bytes, want)
	}
	_, err = recording.Verify(filepath.Join(n.cfg.Dir, id, "composite.mp4"), "")
	n.b.must(err)
	n.wantFiles(id, "0.mp4", "composite.mp4", "recording.json")
}

func (n *node) wantFiles(id string, want ...string) {
	n.b.Helper()
	if got := n.b.listDir(filepath.Join(n.cfg.Dir, id)); !slices.Equal(got, want) {
		n.b.Errorf("got the files %v, want %v", got, want)
	}
}

func TestCompositesRunOneAtATime(t *testing.T) {
	c := new(slowComposer)
	runFixture(t, func(b *fixture, n *node) {
		first, next := n.recordBriefly(withGrid), n.recordBriefly(withGrid)
		n.wantComposite(first, recording.CompositeRunning, 0.3)
		n.wantComposite(next, recording.CompositeQueued, 0)
		if _, err := n.Composite(b.Context(), first); !errors.Is(err, recording.ErrComposing) || n.Pending() != 0 {
			b.Errorf("got %v and %d pending, want ErrComposing and none", err, n.Pending())
		}
		b.after(20 * second)
		n.wantCompositeFile(first, "grid")
		n.wantCompositeFile(next, "grid")
		c.wantEvents(b, "composing ready composing ready")
	}, c.configure)
}

func TestCompositeResumesAfterCrash(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		id := n.recordBriefly(withGrid)
		b.after(6500 * ms)
		c := new(slowComposer)
		restarted := b.node("again", withDir(n.snapshot()), c.configure)
		restarted.wantComposite(id, recording.CompositeRunning, 0.6)
		b.after(5 * second)
		restarted.wantCompositeFile(id, "grid")

		// The event may not have left the process yet.
		b.node("once more", withDir(restarted.snapshot()), c.configure).wantCompositeFile(id, "grid")
		c.wantEvents(b, "composing ready ready")
		b.after(time.Minute)
		b.node("later", withDir(restarted.snapshot()), c.configure)
		c.wantEvents(b, "composing ready ready")
	}, new(slowComposer).configure)
}

func TestCompositeFailsAndIsRetried(t *testing.T) {
	c := new(slowComposer)
	c.broken.Store(true)
	runFixture(t, func(b *fixture, n *node) {
		id := n.recordBriefly(withGrid)
		b.after(time.Hour)
		if m := n.wantComposite(id, recording.CompositeFailed, 0); m.Composite.Error != "cannot decode 0.mp4" || m.Error != "" {
			b.Errorf("got the errors %q and %q", m.Composite.Error, m.Error)
		}
		if _, err := n.Composite(b.Context(), id); !errors.Is(err, recording.ErrNoComposite) {
			b.Errorf("got %v, want ErrNoComposite", err)
		}
		n.wantFiles(id, "0.mp4", "recording.json")
		c.missing.Store(true)
		if _, err := n.Compose(b.Context(), id, recording.Grid); !errors.Is(err, recording.ErrCannotCompose) {
			b.Errorf("got %v, want ErrCannotCompose", err)
		}
		c.missing.Store(false)
		c.broken.Store(false)
		for _, layout := range []recording.Layout{recording.Grid, recording.Grid, recording.Speaker} {
			_, err := n.Compose(b.Context(), id, layout)
			b.must(err)
			b.after(11 * second)
			n.wantCompositeFile(id, string(layout))
		}
		c.wantEvents(b, "composing failed composing ready composing ready")

		b.must(os.Truncate(filepath.Join(n.cfg.Dir, id, "composite.mp4"), 1))
		if _, err := n.Composite(b.Context(), id); !errors.Is(err, recording.ErrDamaged) {
			b.Errorf("got %v, want ErrDamaged", err)
		}
		m, err := n.Compose(b.Context(), id, recording.Speaker)
		b.must(err)
		if m.Composite.Attempt != 4 {
			b.Errorf("got %+v, want the fourth attempt", m.Composite)
		}
		b.after(11 * second)
		n.wantCompositeFile(id, "speaker")
	}, c.configure)
}

func TestDeleteWhileComposing(t *testing.T) {
	c := new(slowComposer)
	runFixture(t, func(b *fixture, n *node) {
		id := n.recordBriefly(withGrid)
		b.after(2500 * ms)
		b.must(n.Delete(b.Context(), id))
		b.after(time.Minute)
		n.wantFiles("")
		c.wantEvents(b, "composing")
	}, c.configure)
}

func TestRetentionWaitsForComposite(t *testing.T) {
	c := new(slowComposer)
	runFixture(t, func(b *fixture, n *node) {
		id := n.recordBriefly(withGrid)
		b.after(8500 * ms)
		n.wantComposite(id, recording.CompositeRunning, 0.8)
		b.after(5 * second)
		n.wantFiles("")
	}, c.configure, func(c *recording.Config) { c.KeepTime = second })
}

func TestCompositeFollowsMovedRecording(t *testing.T) {
	runFixture(t, func(b *fixture, first *node) {
		next := b.node("n2", new(slowComposer).configure)
		video, audio := b.avSenders(0, 4*second)
		b.publish("main", "", []*node{first, next}, video, audio)
		id := first.start(withGrid)
		if _, err := first.Start(recording.Options{Room: room}); !errors.Is(err, recording.ErrRunning) {
			b.Errorf("without compose: got %v, want ErrRunning", err)
		}
		b.until(1400 * ms)
		b.move(first, next)
		b.after(time.Minute)
		next.wantCompositeFile(id, "grid")
	})
}

func TestPartsDescribeWhatComposingNeeds(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 3*second)
		b.publish("main", "ada", []*node{n}, video, audio)
		id := n.start()
		b.until(4 * second)
		if p := n.finish(id, 1).Parts[0]; p.Name != "ADA" || p.Tracks[0].Keyframes != 3 || p.Tracks[1].Keyframes != 0 {
			b.Errorf("got the name %q and the tracks %+v, want ADA and three keyframes", p.Name, p.Tracks)
		}
	})
}

func TestKeyframesAreRequestedForComposing(t *testing.T) {
	for _, c := range []struct {
		layout    recording.Layout
		keyframes bool // the publisher sends one every second
		want      int64
	}{{"", false, 0}, {recording.Grid, true, 0}, {recording.Grid, false, 2}} {
		runFixture(t, func(b *fixture, n *node) {
			var requests atomic.Int64
			video, _ := b.avSenders(0, 25*second)
			var wanted atomic.Bool
			video.OnRequest = func() { requests.Add(1); wanted.Store(true) }
			if !c.keyframes {
				video.Edit = during(second, time.Hour, func(f *frame) {
					dropKeyframe(f)
					if wanted.Swap(false) {
						f.Data = video.Clip.Frames[0]
					}
				})
			}
			n.publish(video)
			n.start(func(o *recording.Options) { o.Compose = c.layout })
			b.until(2 * second)
			requests.Store(0)
			b.until(24500 * ms)
			if requests.Load() != c.want {
				b.Errorf("%+v: got %d requests", c, requests.Load())
			}
		}, new(slowComposer).configure)
	}
}
