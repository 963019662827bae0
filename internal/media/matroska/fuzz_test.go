package matroska_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/matroska"
)

// fixCRCs corrects every CRC-32, so that mutations reach the parsers behind the check.
func fixCRCs(b []byte) []byte {
	b = bytes.Clone(b)
	for at := 4; at+6 <= len(b); at++ {
		size := int(binary.BigEndian.Uint32(b[at-4:]) & (1<<28 - 1))
		if b[at] == 0xBF && b[at+1] == 0x84 && size >= 6 && size <= len(b)-at {
			binary.LittleEndian.PutUint32(b[at+2:], crc32.ChecksumIEEE(b[at+6:at+size]))
		}
	}
	return b
}

// FuzzReader checks that reading terminates, clusters do not overlap, and frames lie
// within their clusters.
func FuzzReader(f *testing.F) {
	f.Add(file(f, clusters(2), leaveOpen))
	f.Add(file(f, clusters(3), (*matroska.Writer).Close))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, b := range [][]byte{b, fixCRCs(b)} {
			var end int64
			for _, p := range salvage(t, b) {
				if p.Offset < end || p.Offset+p.Size > int64(len(b)) {
					t.Fatalf("cluster %+v after byte %d of %d", p, end, len(b))
				}
				end = p.Offset + p.Size
				for _, s := range p.Frames {
					if s.At < 0 || s.Offset < p.Offset || s.Offset+int64(s.Size) > end {
						t.Fatalf("frame %+v in the cluster from %d to %d", s, p.Offset, end)
					}
				}
			}
		}
	})
}
