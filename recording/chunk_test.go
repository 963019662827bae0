package recording

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/sluicemedia/sluice/recording/spool"
)

var chunkManifest = Manifest{ID: strings.Repeat("a", idLength), Room: "demo", Nodes: []string{"n1"}}

// extractChunk adds a chunk of chunkManifest to the files in dir.
func extractChunk(chunk io.Reader, dir string, sizes map[string]int64) error {
	r := newChunkReader(chunk)
	h, err := r.header(chunkManifest.Room, chunkManifest.ID)
	if err != nil {
		return err
	}
	return r.extract(&h, dir, sizes)
}

// chunkWith returns a chunk with one entry of five bytes.
func chunkWith(t testing.TB, m Manifest, name string, end int64) []byte {
	t.Helper()
	header, err := json.Marshal(chunkHeader{Manifest: m, Ends: map[string]int64{name: end}})
	var b bytes.Buffer
	out := tar.NewWriter(&b)
	for _, entry := range [][2]string{{chunkHeaderFile, string(header)}, {name, "media"}} {
		err = errors.Join(err, out.WriteHeader(&tar.Header{Name: entry[0], Size: int64(len(entry[1]))}))
		_, writeErr := io.WriteString(out, entry[1])
		err = errors.Join(err, writeErr)
	}
	if err := errors.Join(err, out.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestLargeBacklogIsSplitIntoChunks(t *testing.T) {
	b := &backup{cfg: &Config{}, e: &entry{dir: t.TempDir()}, ends: map[string]int64{}}
	from, to, name := spoolDir(b.e.dir), t.TempDir(), spool.Name(0, 1)
	want := bytes.Repeat([]byte("0123456"), maxChunkMedia/7+1000)
	if err := errors.Join(os.Mkdir(from, 0o700), os.WriteFile(filepath.Join(from, name), want, 0o600)); err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int64{}
	for _, isFull := range []bool{true, false} {
		if err := b.prepare(chunkManifest, maxChunkMedia); err != nil || b.pending.isFull != isFull {
			t.Fatalf("got %+v, %v, want a chunk that is full: %t", b.pending, err, isFull)
		}
		var chunk bytes.Buffer
		if err := errors.Join(writeChunk(&chunk, &b.pending.chunkHeader, from, b.ends), extractChunk(&chunk, to, sizes)); err != nil {
			t.Fatal(err)
		}
		b.ends, b.pending = b.pending.Ends, nil
	}
	if got, err := os.ReadFile(filepath.Join(to, name)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, %v, want a copy of the %d", len(got), err, len(want))
	}
	if err := b.prepare(chunkManifest, maxChunkMedia); err != nil || b.pending != nil {
		t.Errorf("got %+v, %v, want no chunk without a change", b.pending, err)
	}
}

func TestInvalidChunksAreDamaged(t *testing.T) {
	name, other := spool.Name(0, 1), chunkManifest
	other.Room = "other"
	valid := chunkWith(t, chunkManifest, name, 5)
	for what, chunk := range map[string][]byte{
		"empty":                nil,
		"without its entry":    valid[:1024],
		"cut in its entry":     valid[:1538],
		"of another room":      chunkWith(t, other, name, 5),
		"outside the spool":    chunkWith(t, chunkManifest, "../"+name, 5),
		"not a spool file":     chunkWith(t, chunkManifest, manifestFile, 5),
		"of a later leg":       chunkWith(t, chunkManifest, spool.Name(1, 1), 5),
		"leaving a hole":       chunkWith(t, chunkManifest, name, 6),
		"at a negative offset": chunkWith(t, chunkManifest, name, 4),
	} {
		if err := extractChunk(bytes.NewReader(chunk), t.TempDir(), map[string]int64{}); !errors.Is(err, errDamagedChunk) {
			t.Errorf("%s: got %v, want errDamagedChunk", what, err)
		}
	}
	broken := io.MultiReader(bytes.NewReader(valid[:1538]), iotest.ErrReader(io.ErrUnexpectedEOF))
	if err := extractChunk(broken, t.TempDir(), map[string]int64{}); err == nil || errors.Is(err, errDamagedChunk) {
		t.Errorf("a broken download: got %v, want an error that is retried", err)
	}
}

func FuzzChunk(f *testing.F) {
	f.Add(chunkWith(f, chunkManifest, spool.Name(0, 1), 5))
	f.Fuzz(func(t *testing.T, chunk []byte) {
		dir := t.TempDir()
		if err := extractChunk(bytes.NewReader(chunk), dir, map[string]int64{}); err != nil && !errors.Is(err, errDamagedChunk) {
			t.Errorf("got %v, want errDamagedChunk or no error", err)
		}
		all, _ := os.ReadDir(dir)
		if spools, err := spool.List(dir); err != nil || len(spools) != len(all) {
			t.Errorf("got %v, %v, want only spool files", all, err)
		}
	})
}
