package matroska_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/matroska"
)

func file(t testing.TB, all []matroska.Cluster, end func(*matroska.Writer) error) []byte {
	t.Helper()
	path, _ := spool(t, all, end)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestEveryBitFlipIsDetected flips each bit of a file, one at a time.
func TestEveryBitFlipIsDetected(t *testing.T) {
	for name, end := range map[string]func(*matroska.Writer) error{"open": leaveOpen, "closed": (*matroska.Writer).Close} {
		t.Run(name, func(t *testing.T) {
			b := file(t, clusters(3), end)
			if _, err := read(b); !errors.Is(err, io.EOF) {
				t.Fatal(err)
			}
			for i := range b {
				for bit := range 8 {
					b[i] ^= 1 << bit
					parts, err := read(b)
					var damage *matroska.DamageError
					if !errors.As(err, &damage) {
						t.Fatalf("byte %d bit %d: %v, want a DamageError", i, bit, err)
					}
					for _, p := range parts {
						if p.Offset+p.Size > damage.Good || p.Offset <= int64(i) && int64(i) < p.Offset+p.Size {
							t.Fatalf("byte %d bit %d: got the cluster at %d, %s", i, bit, p.Offset, err)
						}
					}
					b[i] ^= 1 << bit
				}
			}
		})
	}
}

// TestClusterOrderIsVerified removes each cluster and swaps each pair.
func TestClusterOrderIsVerified(t *testing.T) {
	b := file(t, clusters(5), (*matroska.Writer).Close)
	parts, err := read(b)
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	first, last := parts[0], parts[len(parts)-1]
	rest := b[last.Offset+last.Size:]
	for i := range parts {
		for j := range parts {
			order := slices.Clone(parts)
			order[i], order[j] = order[j], order[i]
			if i == j {
				order = slices.Delete(order, i, i+1)
			}
			altered := bytes.Clone(b[:first.Offset])
			for _, p := range order {
				altered = append(altered, b[p.Offset:p.Offset+p.Size]...)
			}
			got, err := read(append(altered, rest...))
			var damage *matroska.DamageError
			if !errors.As(err, &damage) || len(got) != min(i, j) {
				t.Errorf("%d and %d: %d clusters, then %v", i, j, len(got), err)
			}
		}
	}
}
