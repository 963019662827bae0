package recording_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/recording"
)

func withMemory(bytes int64) func(*recording.Config) {
	return func(c *recording.Config) {
		limits := func() memory.Limits { return memory.Limits{Total: bytes, Process: bytes} }
		c.Memory = memory.New(memory.Config{Limits: limits, Log: slog.New(slog.DiscardHandler)})
	}
}

func TestSmallNodeRotatesEarly(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 15*second))
		n.start()
		b.until(16 * second)
		list := n.List(room)
		if len(list) != 2 {
			b.Fatalf("got %d recordings of 1,200 frames, want a second after 800", len(list))
		}
		for _, m := range list {
			b.wantComplete(n.finish(m.ID, 1), true)
		}
	}, withMemory(320_000))
}

func TestRecordingWaitsForEnoughMemory(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, 15*second))
		id := n.start()
		b.until(16 * second)
		small := b.node("small", withDir(n.snapshot()), withMemory(50_000))
		b.after(second)
		if m := small.info(id); m.State != recording.Failed || !strings.Contains(m.Error, "too many frames") {
			b.Fatalf("got %s and %q, want a failure that names the memory", m.State, m.Error)
		}
		large := b.node("large", withDir(small.snapshot()))
		b.after(second)
		if m := large.info(id); m.State != recording.Ready || m.Duration < 14_000 {
			b.Errorf("got %s with %d ms, want the recording finished", m.State, m.Duration)
		}
	})
}
