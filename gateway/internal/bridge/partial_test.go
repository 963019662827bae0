package bridge

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestPartialReturnsWhatWasAppended(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	var p Partial
	for frame := range 200 {
		var want []byte
		for range random.IntN(20) {
			piece := make([]byte, random.IntN(1<<random.IntN(17)))
			_, _ = source.Read(piece) // never fails
			p.Append(piece, random.IntN(BlockSize))
			want = append(want, piece...)
			if p.Len() != len(want) || p.Cap() < p.Len() || p.Cap() > p.Len()+BlockSize {
				t.Fatalf("frame %d: got %d bytes in %d, want %d with at most one spare block", frame, p.Len(), p.Cap(), len(want))
			}
		}
		if frame%4 > 0 && !bytes.Equal(p.Bytes(), want) {
			t.Fatalf("frame %d differs from its pieces", frame)
		}
		p.Reset()
		if p.Len() != 0 || p.Cap() > BlockSize {
			t.Fatalf("frame %d: got %d bytes in %d after Reset, want none in at most one block", frame, p.Len(), p.Cap())
		}
	}
}
