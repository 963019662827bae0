package recording_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording"
)

func TestSecondArchiveLeavesRecordingAlone(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		early := b.node("opened before the directory existed", withDir(n.cfg.Dir))
		video, audio := b.avSenders(0, 2*second)
		b.publish("main", "", []*node{n, early}, video, audio)
		id := n.start()
		b.until(second)
		if late, err := recording.Open(n.cfg); err == nil {
			late.Close()
			b.Error("the directory was opened twice")
		}
		b.wantErr(errOf(early.Start(recording.Options{Room: room})), recording.ErrDisk)
		b.until(3 * second)
		b.wantPart(n.finish(id, 1).Parts[0], []int{60, 100})
	})
}

func TestEmptyManifestAfterCrash(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, second))
		id := n.start()
		b.until(2 * second)
		dir := n.snapshot()
		b.must(os.Truncate(filepath.Join(dir, id, "recording.json"), 0))
		next := b.node("next", withDir(dir), func(c *recording.Config) { c.KeepTime, c.KeepSize = second, 1 })
		b.after(time.Minute)
		if page := next.Page(room, "", 9); len(page) != 1 || page[0].State != recording.Failed || page[0].Bytes == 0 {
			b.Errorf("got %+v, want one failed recording with media", page)
		}
		b.must(errOf(recording.Export(b.Context(), filepath.Join(dir, id), b.TempDir())))
		b.must(next.Delete(b.Context(), id))
	})
}

func TestTruncatedFileIsFoundAtStart(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, second))
		id := n.start()
		b.until(2 * second)
		b.must(os.Truncate(n.file(n.finish(id, 1), 0), 100))
		if got := b.node("next", withDir(n.snapshot())).info(id).Error; !strings.Contains(got, "0.mp4 has 100 bytes") {
			b.Errorf("got the error %q, want the size of the file", got)
		}
	})
}

func TestManifestSavedByPowerShell(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		n.publish(b.avSenders(0, second))
		id := n.start()
		b.until(2 * second)
		file, saved := n.file(n.finish(id, 1), 0), filepath.Join(b.TempDir(), "saved.json")
		text, err := os.ReadFile(filepath.Join(n.cfg.Dir, id, "recording.json"))
		b.must(err)
		wide := []byte{0xff, 0xfe}
		for _, c := range text {
			wide = append(wide, c, 0)
		}
		for _, data := range [][]byte{append([]byte("\ufeff"), text...), wide} {
			b.must(os.WriteFile(saved, data, 0o600))
			b.must(errOf(recording.Verify(file, saved)))
		}
	})
}
