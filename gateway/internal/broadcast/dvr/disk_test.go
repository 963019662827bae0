package dvr

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

var (
	testSeries = series{"demo", 1}
	testStart  = time.Date(2030, 1, 31, 18, 0, 0, 0, time.UTC)
)

// openFiles is an open chunk, with the sizes of its files after each piece.
type openFiles struct {
	id           chunkID
	index, media []byte
	sizes        [][2]int
}

func writeOpenChunk(tb testing.TB, pieces int) (o openFiles) {
	tb.Helper()
	c, err := newDisk(tb.TempDir(), discard).create(testSeries, testStream, 3600, small.piece(testStart, 0))
	for number := 0; err == nil && number < pieces; number++ {
		err = c.append(small.piece(testStart, number))
		o.sizes = append(o.sizes, [2]int{int(c.indexSize), int(c.mediaSize)})
	}
	if err != nil {
		tb.Fatal(err)
	}
	o.id, o.index, o.media = c.chunkID, mustRead(tb, c.index.Name()), mustRead(tb, c.media.Name())
	if err := c.close(); err != nil {
		tb.Fatal(err)
	}
	return o
}

func mustRead(tb testing.TB, path string) []byte {
	tb.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func mustWrite(tb testing.TB, path string, b []byte) {
	tb.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		tb.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		tb.Fatal(err)
	}
}

// TestCrashes cuts the files of an open chunk anywhere, and adds what a power failure may leave
// after the last synced byte.
func TestCrashes(t *testing.T) {
	t.Parallel()
	o := writeOpenChunk(t, 12)
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		indexSize, mediaSize := random.IntN(len(o.index)+1), len(o.media)
		if seed%2 == 1 {
			mediaSize = random.IntN(mediaSize + 1)
		}
		tail := make([]byte, random.IntN(3)*random.IntN(500))
		for i := 0; seed%4 < 2 && i < len(tail); i++ {
			tail[i] = byte(random.Uint32())
		}
		index := slices.Concat(o.index[:indexSize], tail)
		want := 0
		for _, size := range o.sizes {
			if size[0] <= len(index) && slices.Equal(index[:size[0]], o.index[:size[0]]) && size[1] <= mediaSize {
				want++
			}
		}
		d, open := newDisk(t.TempDir(), discard), chunk{chunkID: o.id}
		mustWrite(t, d.openIndexPath(testSeries, o.id), index)
		if mediaSize > 0 {
			mustWrite(t, d.path(open.folder(testSeries), open.mediaName()), o.media[:mediaSize])
		}
		d.recoverOpen()
		if err := checkRecovered(t, d, open.folder(testSeries), want); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func checkRecovered(t *testing.T, d *disk, f folder, want int) error {
	t.Helper()
	list, err := d.list(t.Context(), f)
	files, size := diskUsage(t, d.dir)
	if want == 0 && files == 0 {
		return err
	}
	if err != nil || len(list) != 1 || list[0].count != want || list[0].bytes != size || files != 2 {
		return fmt.Errorf("got %+v in %d files of %d bytes, want a chunk of %d pieces (%w)", list, files, size, want, err)
	}
	b, err := (&fetcher{self: "n1", disk: d}).readIndex(t.Context(), "n1", f.series, list[0], maxIndexSize)
	x := parseIndex(b, math.MaxInt64)
	if err != nil || len(x.pieces) != want {
		return fmt.Errorf("got %d pieces in the index, want %d (%w)", len(x.pieces), want, err)
	}
	for number, p := range x.pieces {
		for i, m := range p.Media {
			got, written := make([]byte, m.Size), small.piece(testStart, number).Media[i]
			err := d.readMedia(t.Context(), f.series, list[0], got, m.Offset)
			if err != nil || !slices.Equal(got, written.Data[0]) || !slices.Equal(slices.Collect(m.frames), written.Frames) {
				return fmt.Errorf("piece %d of %s differs (%w)", number, m.Rendition, err)
			}
		}
	}
	return nil
}

func TestOtherVersionsAreLeftAlone(t *testing.T) {
	t.Parallel()
	d := newDisk(t.TempDir(), discard)
	mustWrite(t, filepath.Join(d.dir, openDir, "demo.1+5-public-ab.v2.index"), []byte("new"))
	mustWrite(t, filepath.Join(d.dir, "demo.1", "1970-01-01", "5-public-ab_0_1_5_6_60_6.v2.index"), []byte("new"))
	mustWrite(t, filepath.Join(d.dir, "demo.1", "1970-01-01", "5-public-ab.v2.media"), []byte("new"))
	n := startNode(t, func(c *Config) { c.Dir = d.dir })
	n.stop()
	if err := n.retention.sweep(t.Context()); err != nil {
		t.Error(err)
	}
	if files, size := diskUsage(t, d.dir); files != 3 || size != 9 {
		t.Errorf("got %d files of %d bytes, want all three unchanged", files, size)
	}
}
