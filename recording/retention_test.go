package recording_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording"
)

// A node cannot tell a long downtime from a clock that is ahead.
func TestRetentionWaitsAfterALateStart(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(&sender{Clip: audioClip(b.T), To: second})
		id := n.start()
		b.until(second)
		m := n.finish(id, 1)
		n.Close()
		b.after(365 * 24 * time.Hour)
		late := b.node("n1", withDir(n.cfg.Dir), func(c *recording.Config) { c.KeepTime = 24 * time.Hour })
		b.after(59 * time.Minute)
		b.wantErr(errOf(late.Info(id)), recording.ErrNotFound)
		if got := append(late.List(""), late.Page(room, "", 1)...); len(got) != 0 {
			b.Errorf("got %+v, want it hidden", got)
		}
		b.must(errOf(recording.Verify(late.file(m, 0), "")))
		b.after(2 * time.Minute)
		if got := b.listDir(late.cfg.Dir); len(got) != 0 {
			b.Errorf("got %v, want it deleted after an hour", got)
		}
		if got := late.Stats().DeletedBytes["expired"]; got != m.Bytes {
			b.Errorf("got %d bytes expired, want %d", got, m.Bytes)
		}
	})
}
