package recording_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
)

func (b *fixture) wantErr(got, want error) {
	b.Helper()
	if !errors.Is(got, want) {
		b.Errorf("got %v, want %v", got, want)
	}
}

func errOf[T any](_ T, err error) error { return err }

// listDir returns the names in a directory, which need not exist.
func (b *fixture) listDir(dir ...string) (list []string) {
	b.Helper()
	paths, err := filepath.Glob(filepath.Join(append(dir, "*")...))
	b.must(err)
	for _, p := range paths {
		list = append(list, filepath.Base(p))
	}
	return list
}

func TestLifecycle(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		ctx := b.Context()
		b.wantErr(errOf(n.Start(recording.Options{Room: room})), recording.ErrNotLive)
		n.publish(b.avSenders(0, 0))
		id := n.start()
		b.wantErr(errOf(n.Start(recording.Options{Room: room})), recording.ErrRunning)
		b.wantErr(errOf(n.Start(recording.Options{Room: room, Publication: "other"})), recording.ErrNotLive)
		b.wantErr(n.Delete(ctx, id), recording.ErrBusy)
		b.wantErr(errOf(n.File(ctx, id, 0)), recording.ErrBusy)
		b.until(2 * second)
		if m := n.info(id); m.State != recording.Recording || m.Duration != 2000 || m.Bytes == 0 || len(n.Running(room)) != 1 || len(n.List("other")) != 0 {
			b.Errorf("got %+v, want a running recording of 2000 ms", m)
		}

		m := n.finish(id, 1)
		if again := n.finish(id, 1); m.Cause != recorder.Stopped || again.Ended != m.Ended || n.Stats().Bytes[recording.Ready] != m.Bytes {
			b.Errorf("got %+v, and %+v after a second Stop; want them equal", m, again)
		}
		if got := b.listDir(n.cfg.Dir, id); !slices.Equal(got, []string{"0.mp4", "recording.json"}) {
			b.Errorf("got files %v, want 0.mp4 and recording.json", got)
		}
		f, err := n.File(ctx, id, 0)
		b.must(err)
		data, err := io.ReadAll(f)
		b.must(errors.Join(err, f.Close()))
		if sum := fmt.Sprintf("%x", sha256.Sum256(data)); sum != f.Tag || f.MediaType != "video/mp4" || f.Name != "demo-main-20000101T000000Z-0.mp4" {
			b.Errorf("got %+v with the hash %s", f, sum)
		}
		b.wantErr(errOf(n.File(ctx, id, 1)), recording.ErrNotFound)
		b.wantErr(errOf(n.File(ctx, id, -1)), recording.ErrNotFound)
		b.wantErr(errOf(n.Thumbnail(ctx, id, 0)), recording.ErrNotFound)

		b.must(n.Delete(ctx, id))
		b.wantErr(n.Delete(ctx, id), recording.ErrNotFound)
		b.wantErr(errOf(n.Stop(ctx, id)), recording.ErrNotFound)
		n.wantStates(recording.Recording, recording.Finishing, recording.Ready, recording.Deleted)
		if left := b.listDir(n.cfg.Dir); left != nil {
			b.Errorf("got files %v, want none", left)
		}
	})
}

func TestEndCauses(t *testing.T) {
	for cause, end := range map[recorder.Cause]func(*node){
		recorder.OffAir:      func(n *node) { n.b.until(36 * second) },
		recorder.RoomEnded:   func(n *node) { n.b.must(n.cfg.Rooms.Delete(room)); n.b.after(second) },
		recorder.NodeStopped: func(n *node) { n.Close() },
		recorder.Stopped:     func(n *node) { n.b.must(n.StopAuto(n.b.Context(), room)) },
	} {
		t.Run(string(cause), func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				n.publish(b.avSenders(0, 5*second))
				id := n.start()
				b.until(4 * second)
				end(n)
				if m := n.info(id); m.Cause != cause || m.State != recording.Ready || !m.Complete {
					b.Errorf("got %+v", m)
				}
			})
		})
	}
}

// Of several concurrent identical calls exactly one succeeds, whatever the finisher is
// doing.
func TestConcurrentStartAndDelete(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 0))
		race := func(loserErr error, do func() error) {
			var won atomic.Int32
			var all sync.WaitGroup
			for range 6 {
				all.Go(func() {
					if err := do(); err == nil {
						won.Add(1)
					} else {
						b.wantErr(err, loserErr)
					}
				})
			}
			all.Wait()
			if won.Load() != 1 {
				b.Fatalf("got %d successful calls, want 1", won.Load())
			}
		}
		for range 10 {
			b.after(300 * ms)
			race(recording.ErrRunning, func() error { return errOf(n.Start(recording.Options{Room: room})) })
			id := n.List("")[0].ID
			b.after(300 * ms)
			race(recording.ErrNotFound, func() error {
				if _, err := n.Stop(b.Context(), id); err != nil {
					return err
				}
				return n.Delete(b.Context(), id)
			})
		}
		b.after(time.Minute)
		if b.listDir(n.cfg.Dir) != nil {
			b.Errorf("got files %v, want none", b.listDir(n.cfg.Dir))
		}
	})
}

func TestRotation(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 0))
		first := n.start()
		b.until(25 * second)
		b.must(n.StopSeries(b.Context(), first))
		b.after(time.Minute)
		list := n.List(room)
		slices.Reverse(list)
		covered := b.epoch
		for i, m := range list {
			m = n.finish(m.ID, 1)
			from := m.Started.Add(time.Duration(m.Parts[0].Start) * ms)
			if twice := covered.Sub(from); twice < 0 || twice > 1500*ms || !m.Complete || (m.Series == first) == (i == 0) || (m.Cause == recorder.Rotated) == (i == 2) {
				b.Errorf("recording %d overlaps the previous one by %v: %+v", i, twice, m)
			}
			covered = from.Add(time.Duration(m.Duration) * ms)
		}
		if len(list) != 3 || covered.Sub(b.epoch) < 25*second {
			b.Errorf("%d recordings cover %v", len(list), covered.Sub(b.epoch))
		}
	}, func(c *recording.Config) { c.Rotate = 10 * second })
}

func TestRetention(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		var all []recording.Manifest // newest first
		for hour := range time.Duration(4) {
			b.until(hour * time.Hour)
			n.publish(b.avSenders(hour*time.Hour, hour*time.Hour+2*second))
			id := n.start()
			b.after(3 * second)
			all = slices.Insert(all, 0, n.finish(id, 1))
		}
		want := func(n *node, kept int) {
			b.Helper()
			b.after(2 * time.Minute)
			got := n.List("")
			if !slices.EqualFunc(got, all[:kept], func(x, y recording.Manifest) bool { return x.ID == y.ID }) || len(b.listDir(n.cfg.Dir)) != kept {
				b.Errorf("%s keeps %d recordings, want the newest %d", n.cfg.Node, len(got), kept)
			}
		}
		want(n, 4)
		bySize := b.node("by size", withDir(n.snapshot()), func(c *recording.Config) { c.KeepSize = all[0].Bytes * 5 / 2 })
		want(bySize, 2)
		if got, want := bySize.Stats().DeletedBytes["evicted"], all[2].Bytes+all[3].Bytes; got != want {
			b.Errorf("got %d bytes evicted, want %d", got, want)
		}
		want(b.node("too small for one", withDir(n.snapshot()), func(c *recording.Config) { c.KeepSize = 1 }), 1)
		byAge := b.node("by age", withDir(n.snapshot()), func(c *recording.Config) { c.KeepTime = 150 * time.Minute })
		want(byAge, 3)
		b.after(2 * time.Hour)
		want(byAge, 1)
		byAge.wantStates(recording.Deleted, recording.Deleted, recording.Deleted)
	})
}

func TestStartErrors(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		full, broken := b.node("full", func(c *recording.Config) { c.MinFree = 1 << 60 }), b.node("broken")
		b.must(os.WriteFile(broken.cfg.Dir, nil, 0o600))
		n.Close()
		video, _ := b.avSenders(0, 0)
		b.publish("main", "", []*node{n, full, broken}, video)
		b.after(second)
		for at, want := range map[*node]error{n: recording.ErrClosed, full: recording.ErrNoSpace, broken: recording.ErrDisk} {
			b.wantErr(errOf(at.Start(recording.Options{Room: room})), want)
			at.wantStates()
			if len(at.List("")) > 0 || b.listDir(at.cfg.Dir) != nil {
				b.Errorf("%s kept a recording that failed to start", at.cfg.Node)
			}
		}
	})
}

func TestFinishIsRetried(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 2*second))
		id := n.start()
		obstacle := filepath.Join(n.cfg.Dir, id, "0.mp4.new")
		b.must(os.Mkdir(obstacle, 0o700))
		b.until(time.Minute)
		if m := n.info(id); m.State != recording.Failed || m.Error != "the disk refused: is a directory" || n.Pending() != 0 || n.Stats().Troubled != 1 {
			b.Errorf("got %+v", m)
		}
		b.must(os.Remove(obstacle))
		b.after(time.Minute)
		if m := n.finish(id, 1); !m.Complete || m.Error != "" {
			b.Errorf("got %+v", m)
		}
		n.wantStates(recording.Recording, recording.Finishing, recording.Failed, recording.Ready)
	})
}

// A publisher that yields no file is reported in Omitted.
func TestPublisherWithoutFrames(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 2*second))
		screen, _ := b.avSenders(100*ms, 900*ms)
		b.publish("screen", "", []*node{n}, screen)
		b.until(200 * ms)
		all, one := n.start(), n.start(func(o *recording.Options) { o.Publication = "screen" })
		b.until(time.Hour)
		if m := n.finish(all, 1); m.Complete || len(m.Omitted) != 1 {
			b.Errorf("got %+v", m)
		}
		if m := n.info(one); m.State != recording.Failed || m.Error != "nothing was recorded" {
			b.Errorf("got %+v", m)
		}
	})
}

func TestRotationWithoutACachedKeyframe(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		v, a := b.avSenders(0, 25*second)
		v.Edit = during(second, 21*second, dropKeyframe)
		n.publish(v, a)
		n.start()
		b.until(26 * second)
		b.wantComplete(n.finish(n.List("")[0].ID, 1), true)
	}, func(c *recording.Config) { c.Rotate = 20500 * ms })
}

func TestNoRotationWithoutPublisher(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 2*second))
		n.start()
		b.until(5*time.Minute + second)
		if len(n.List("")) > 1 {
			b.Errorf("got %v, want one recording", n.Stats())
		}
	}, func(c *recording.Config) { c.Rotate = 20 * second })
}

func TestStopDuringRotation(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		v, a := b.avSenders(0, 0)
		v.Edit = during(second, time.Hour, dropKeyframe)
		n.publish(v, a)
		id := n.start()
		b.until(21 * second)
		_, err := n.Stop(b.Context(), id)
		b.must(err)
		if d := time.Since(b.epoch) - 21*second; d > second {
			b.Errorf("recorded %v after stop", d)
		}
	}, func(c *recording.Config) { c.Rotate = 20 * second })
}

func TestRetentionKeepsFailedRecording(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 2*second))
		id := n.start()
		b.must(os.Mkdir(filepath.Join(n.cfg.Dir, id, "0.mp4.new"), 0o700))
		b.until(12 * time.Minute)
		n.info(id)
	}, func(c *recording.Config) { c.KeepTime = 10 * time.Minute })
}
