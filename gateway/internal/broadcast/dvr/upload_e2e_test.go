//go:build e2e

package dvr

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestE2EUploadReplacesNoStoredMedia(t *testing.T) {
	other := shape{fps: 1, frameSize: 40, codec: frames.H264}
	for name, c := range map[string]struct {
		shape                shape
		local, want          time.Duration // one minute is stored
		lacksIndex, isCopied bool
	}{
		"shorter":            {small, 12 * time.Second, time.Minute, false, true},
		"equal":              {small, time.Minute, time.Minute, false, true},
		"longer":             {small, 2 * time.Minute, 2 * time.Minute, false, true},
		"interrupted upload": {small, 12 * time.Second, 12 * time.Second, true, true},
		"other and shorter":  {other, 12 * time.Second, time.Minute, false, false},
		"other and longer":   {other, 2 * time.Minute, time.Minute, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			withStoreReader(t, func(n *storeReader) {
				t, d, bucket := n.t, n.lister.disk, n.lister.store
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				start := n.write(small, time.Hour, time.Minute)
				f := folder{seriesOf(n.room), millisOf(start).day()}
				list, err := d.list(t.Context(), f)
				must(err)
				before, err := os.ReadFile(d.path(f, list[0].mediaName()))
				must(err)
				n.move(time.Now())
				if c.lacksIndex {
					must(bucket.Delete(t.Context(), storeKey(f, list[0].name())))
				}
				n.write(c.shape, time.Hour, c.local)
				list, err = d.list(t.Context(), f)
				must(err)

				s := &Service{store: bucket, deleter: n.deleter, node: n.node, writers: n.writers, retention: n.retention}
				n.stop() // so that nothing reads the fields that useStore sets
				n.stop = func() {}
				s.useStore(d, nil, n.fetcher.log)
				u := s.uploader
				must(u.uploadAll(t.Context()))
				must(u.uploadAll(t.Context()))

				after, err := bucket.Get(t.Context(), storeKey(f, list[0].mediaName()), 1<<20)
				if err != nil || !bytes.HasPrefix(after, before) {
					t.Errorf("got %d bytes and %v, want them to begin with the %d that were stored", len(after), err, len(before))
				}
				stored, err := n.lister.loadFromStore(t.Context(), f, nil)
				if err != nil || len(stored) != 1 || stored[0].to.sub(stored[0].from) != c.want {
					t.Errorf("got %v and %v, want one index of %v", stored, err, c.want)
				}
				if _, got := u.copyOf(f.series, list[0]); got != c.isCopied {
					t.Errorf("got copied %t, want %t", got, c.isCopied)
				}
				if got := strings.Count(n.logged.String(), "level=WARN"); !c.isCopied && got != 1 {
					t.Errorf("got the log %q, want one warning", &n.logged)
				}
			})
		})
	}
}
