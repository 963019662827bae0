package matroska_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/matroska"
)

// salvage reads all intact clusters, resuming after damage.
func salvage(t *testing.T, b []byte) (parts []*matroska.Part) {
	t.Helper()
	r, err := matroska.Open(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		return nil
	}
	for range len(b) {
		p, err := r.Next()
		if err == nil {
			parts = append(parts, p)
		} else if damage := new(matroska.DamageError); errors.As(err, &damage) {
			err = r.Resume()
		}
		if errors.Is(err, io.EOF) {
			return parts
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the reader makes no progress")
	return nil
}

// TestTruncationAtEveryOffset truncates a file after each byte, as a crash of the
// writer would.
func TestTruncationAtEveryOffset(t *testing.T) {
	b := file(t, clusters(4), leaveOpen)
	all := salvage(t, b)
	for cut := range int64(len(b)) {
		whole := slices.IndexFunc(all, func(p *matroska.Part) bool { return p.Offset+p.Size > cut })
		want := matroska.ErrCut
		if cut == all[whole].Offset {
			want = io.EOF
		}
		if parts, err := read(b[:cut]); len(parts) != whole || !errors.Is(err, want) {
			t.Fatalf("cut at %d: got %d clusters, then %v; want %d, then %v", cut, len(parts), err, whole, want)
		}
	}
}

func TestResumeLosesOnlyTheDamagedCluster(t *testing.T) {
	whole := file(t, clusters(6), (*matroska.Writer).Close)
	all := salvage(t, whole)
	for i, p := range all {
		for _, at := range []int64{0, 5, p.Size - 3} { // id, size, data
			b := bytes.Clone(whole)
			b[p.Offset+at] ^= 4
			if got, want := salvage(t, b), slices.Delete(slices.Clone(all), i, i+1); !reflect.DeepEqual(got, want) {
				t.Errorf("cluster %d, byte %d: got %d clusters, want the other %d", i, at, len(got), len(want))
			}
		}
	}
}

func TestResumeSkipsInsertedBytes(t *testing.T) {
	whole := file(t, clusters(3), leaveOpen)
	second := int(salvage(t, whole)[1].Offset)
	for _, n := range []int{1, 2, 1<<16 - 2} { // the last puts the cluster's id across two reads
		if got := salvage(t, slices.Insert(bytes.Clone(whole), second, make([]byte, n)...)); len(got) != 3 {
			t.Errorf("%d bytes: got %d clusters, want 3", n, len(got))
		}
	}
}
