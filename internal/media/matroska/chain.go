package matroska

import (
	"bytes"
	"encoding/binary"
)

// chain links clusters to their file and to each other.
type chain struct {
	// mark is a random value that every cluster of the file contains. It stops a
	// publisher from embedding a fake cluster in a frame for a Reader to find after
	// damage.
	mark [8]byte
	sum  [32]byte // SHA-256 of the last cluster or, at first, of the header
}

// A cluster starts with fields at fixed offsets:
//
//	0  Cluster, size
//	8  CRC-32
//	14 Timestamp
//	24 Void, size
//	29 mark, hash of the previous cluster, note
const (
	timeAt      = 16
	voidAt      = 24
	markAt      = 29
	sumAt       = markAt + 8
	noteAt      = sumAt + 32
	clusterHead = 8
)

// beginCluster starts a cluster, which endChecked closes.
func (c *chain) beginCluster(b []byte, time uint64, note []byte) ([]byte, int) {
	b, body := beginChecked(b, idCluster)
	b = appendUint(b, idTimestamp, time, 8)
	b, void := beginElement(b, idVoid)
	b = append(append(append(b, c.mark[:]...), c.sum[:]...), note...)
	endElement(b, void)
	return b, body
}

// clusterSize returns the total size of a cluster given its first noteAt bytes, or 0 if
// they do not start a cluster of this file.
func (c *chain) clusterSize(b []byte) int64 {
	if binary.BigEndian.Uint32(b) != idCluster || b[timeAt-2] != idTimestamp || b[timeAt-1] != 0x88 ||
		b[voidAt] != idVoid || !bytes.Equal(b[markAt:sumAt], c.mark[:]) {
		return 0
	}
	size, octets := readSize(b[4:clusterHead])
	void, ok := readSize(b[voidAt+1 : markAt])
	if octets != 4 || ok != 4 || void < noteAt-markAt || void+markAt > size+clusterHead || size+clusterHead > maxCluster {
		return 0
	}
	return int64(size) + clusterHead
}
