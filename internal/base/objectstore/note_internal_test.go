package objectstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestPartSize(t *testing.T) {
	for _, size := range []int64{0, 1, minPart - 1, minPart, minPart + 1, maxParts * minPart, maxParts*minPart + 1, 1 << 40, 5 << 40} {
		v := fileSums{Size: size, Part: partSize(size)}
		var sum int64
		for n := range v.count() {
			sum += v.length(n)
		}
		if v.count() > maxParts || v.Part < minPart || sum != size || size > 0 && v.length(v.count()-1) <= 0 {
			t.Errorf("%d bytes: %d parts of %d, %d in all", size, v.count(), v.Part, sum)
		}
	}
}

// TestHashFile checks the checksums of a file with two parts.
func TestHashFile(t *testing.T) {
	data := bytes.Repeat([]byte("0123456789abcde"), (minPart+minPart/2)/15)
	name := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	v, err := hashFile(t.Context(), f)
	if err != nil {
		t.Fatal(err)
	}
	whole, first, second := sha256.Sum256(data), sha256.Sum256(data[:minPart]), sha256.Sum256(data[minPart:])
	if v.count() != 2 || !bytes.Equal(v.SHA256, whole[:]) || !bytes.Equal(v.sum(0), first[:]) || !bytes.Equal(v.sum(1), second[:]) {
		t.Errorf("%d parts, sums %x and %x of %x", v.count(), v.SHA256, v.Sums, whole)
	}
}

func newTestNote() *note {
	size := int64(2*minPart + 5)
	return &note{
		Version: noteVersion, Target: "host s3://b/k", Upload: "id",
		Size: size, Changed: time.Unix(1, 2).UTC(), SHA256: make([]byte, 32), Part: partSize(size), Sums: make([]byte, 96),
	}
}

func TestNote(t *testing.T) {
	file := filepath.Join(t.TempDir(), "f.mp4")
	if _, err := readNote(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a note: %v", err)
	}
	want := newTestNote()
	for range 2 { // the second replaces the first
		if err := want.write(file); err != nil {
			t.Fatal(err)
		}
	}
	got, err := readNote(file)
	if err != nil || got.Upload != want.Upload || got.Target != want.Target || !got.Changed.Equal(want.Changed) || !bytes.Equal(got.Sums, want.Sums) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	for range 2 {
		if err := removeNote(file); err != nil {
			t.Error(err)
		}
	}
	if left, err := os.ReadDir(filepath.Dir(file)); err != nil || len(left) > 0 {
		t.Errorf("left over: %v, %v", left, err)
	}
}

// FuzzNote checks that a note is either rejected or valid for every part, and that it
// survives a round trip.
func FuzzNote(f *testing.F) {
	good, err := json.Marshal(newTestNote())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(good[:len(good)/2])
	f.Add(bytes.ReplaceAll(good, []byte("16777221"), []byte("-1")))
	f.Add([]byte(`{"Version":1,"Size":9223372036854775807,"Part":1024819115206086201}`))
	f.Add([]byte("null"))
	f.Fuzz(func(t *testing.T, data []byte) {
		n, err := parseNote(data)
		if err != nil {
			return
		}
		for i := range n.count() {
			if len(n.sum(i)) != sha256.Size || n.length(i) < 0 || n.length(i) > n.Part {
				t.Fatalf("part %d has %d bytes", i, n.length(i))
			}
		}
		again, err := json.Marshal(n)
		if err != nil {
			t.Fatal(err)
		}
		if m, err := parseNote(again); err != nil || m.composite() != n.composite() || m.Upload != n.Upload {
			t.Errorf("read again: %+v, %v", m, err)
		}
	})
}
