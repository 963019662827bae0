package matroska

import (
	"encoding/binary"
	"math"
)

// front is the fixed-length start of a spool file. Its values are 0 until the file is
// closed.
type front struct {
	size     int64 // of the file
	cues     int64 // offset of the Cues; 0 if there are none
	duration uint64
}

const (
	// seekSize is the length of the SeekHead. A Void reserves its space until the file
	// is closed.
	seekSize = 8 + 2*seekEntry
	// segmentStart is the offset of the Segment's body, to which positions are
	// relative.
	segmentStart = 43 + 12
	frontSize    = segmentStart + seekSize + 45
)

// bytes encodes the front. It is shorter than a sector, so a disk writes it atomically.
func (f front) bytes() []byte {
	b := appendDocType(nil, "matroska")
	size := uint64(1<<56 - 1) // all ones: unknown
	if f.size > 0 {
		size = uint64(f.size - segmentStart)
	}
	b = binary.BigEndian.AppendUint64(appendID(b, idSegment), 1<<56|size)
	if f.cues > 0 {
		var seeks int
		b, seeks = beginElement(b, idSeekHead)
		b = appendSeek(b, idTracks, frontSize-segmentStart)
		b = appendSeek(b, idCues, f.cues-segmentStart)
		endElement(b, seeks)
	} else {
		b = appendVoid(b, seekSize)
	}
	b, info := beginElement(b, idInfo)
	b = appendUint(b, idTimestampScale, uint64(tick), 4)
	b = appendString(b, idMuxingApp, "Sluice")
	b = appendString(b, idWritingApp, "Sluice")
	if f.duration > 0 {
		b = appendFloat(b, idDuration, float64(f.duration))
	} else {
		b = appendVoid(b, 11)
	}
	endElement(b, info)
	return b
}

// appendDocType appends the EBML header (RFC 9559 section 4). The version is 4 because
// of the Opus delay. The read version is 2, which is enough for SimpleBlock.
func appendDocType(b []byte, docType string) []byte {
	b, head := beginElement(b, idEBML)
	b = appendUint(b, idEBMLVersion, 1, 1)
	b = appendUint(b, idEBMLReadVersion, 1, 1)
	b = appendUint(b, idEBMLMaxIDLength, 4, 1)
	b = appendUint(b, idEBMLMaxSizeLength, 8, 1)
	b = appendString(b, idDocType, docType)
	b = appendUint(b, idDocTypeVersion, 4, 1)
	b = appendUint(b, idDocTypeReadVersion, 2, 1)
	endElement(b, head)
	return b
}

// seekEntry is the size of an element written by appendSeek.
const seekEntry = 21

// appendSeek appends a Seek element with the position of an element in the Segment.
func appendSeek(b []byte, id uint32, position int64) []byte {
	b = appendSize(appendID(b, idSeek), seekEntry-3)
	b = appendBytes(b, idSeekID, binary.BigEndian.AppendUint32(nil, id))
	return appendUint(b, idSeekPosition, uint64(position), 8)
}

// readFront decodes a front. If encoding the result does not reproduce b, then b was
// altered.
func readFront(b []byte) front {
	var f front
	if size := binary.BigEndian.Uint64(b[segmentStart-8:]) & (1<<56 - 1); size != 1<<56-1 {
		f.size = int64(size) + segmentStart
	}
	if position := binary.BigEndian.Uint64(b[segmentStart+seekSize-8:]); position > 0 {
		f.cues = int64(position) + segmentStart
	}
	f.duration = uint64(math.Float64frombits(binary.BigEndian.Uint64(b[frontSize-8:])))
	return f
}
