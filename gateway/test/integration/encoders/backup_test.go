//go:build e2e

package encoders_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestBackup(t *testing.T) {
	t.Parallel()
	eachEntry(t, func(t *testing.T, c testCluster, entry fixture.Node) {
		t.Helper()
		const primary = 1 << 20 // its first frame number, far above those of the backup
		wantProgram := func(when string, wantPrimary bool) {
			t.Helper()
			for len(c.viewer.Frames) > 0 {
				<-c.viewer.Frames
			}
			began := time.Now()
			if f := fixture.NextFrame(t, c.viewer); (f.Number >= primary) != wantPrimary || f.At.Sub(began) > 2*frameTime {
				t.Fatalf("%s: got frame %d after %v, want at once one with primary = %t", when, f.Number, f.At.Sub(began), wantPrimary)
			}
		}
		c.Set(`{"backup":"spare"}`)
		backup := c.publish(t, entry, "spare/"+c.StreamKey().Secret)
		w, err := connect(t, entry, c.StreamKey().Secret, nil, h264)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		send := func(d time.Duration) {
			t.Helper()
			for range d / frameTime {
				time.Sleep(frameTime)
				if err := w.Write(frame(h264, primary+int(time.Since(began)/frameTime))); err != nil {
					t.Fatal(err)
				}
			}
		}
		send(5 * time.Second)
		wantProgram("both send", true)
		time.Sleep(1500 * time.Millisecond)
		wantProgram("the primary has stalled", false)
		send(8 * time.Second)
		wantProgram("the primary has been back for 8 s", false)
		send(5 * time.Second)
		wantProgram("the primary has been back for 13 s", true)
		_ = w.Close()
		backup.wantConnected(t, 500*time.Millisecond, true)
		wantProgram("the primary has disconnected", false)
	})
}
