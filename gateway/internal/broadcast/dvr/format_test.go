package dvr

import (
	"flag"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

var pin = flag.Bool("pin", false, "write testdata/format1, which must not exist")

// TestFormat1 reads a closed and an open chunk that an earlier build wrote. When it fails, fix the
// code. Never write those files again.
func TestFormat1(t *testing.T) {
	t.Parallel()
	const dir = "testdata/format1"
	if *pin {
		d := newDisk(dir, discard)
		seed(t, d, testSeries, small, testStart, 2*pieceLength)
		c, err := d.create(testSeries, testStream, 3600, small.piece(testStart, 2))
		if err != nil || c.append(small.piece(testStart, 2)) != nil {
			t.Fatal("pinning has failed: ", err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(testStart.Add(time.Minute)))
		n := startNode(t, func(c *Config) {
			if err := os.CopyFS(c.Dir, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
		})
		room := cluster.Room{Name: testSeries.room, DVR: &cluster.DVR{Keep: 3600, Started: time.Unix(0, testSeries.started)}}
		n.wantPieces(room, n.playlist(room, "source", Range{}), small, 0, 3)
		if _, file := n.clip(room, testStart, time.Now()); strings.Count(string(file), "<source ") != 18 || strings.Count(string(file), "<audio ") != 18 {
			t.Error("the clip lacks frames")
		}
	})
}
