package matroska

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/bits"
)

// Element IDs, including their length marker bits (RFC 8794 section 11, RFC 9559
// section 5).
const (
	idEBML               = 0x1A45DFA3
	idEBMLVersion        = 0x4286
	idEBMLReadVersion    = 0x42F7
	idEBMLMaxIDLength    = 0x42F2
	idEBMLMaxSizeLength  = 0x42F3
	idDocType            = 0x4282
	idDocTypeVersion     = 0x4287
	idDocTypeReadVersion = 0x4285
	idVoid               = 0xEC
	idCRC32              = 0xBF

	idSegment        = 0x18538067
	idSeekHead       = 0x114D9B74
	idSeek           = 0x4DBB
	idSeekID         = 0x53AB
	idSeekPosition   = 0x53AC
	idInfo           = 0x1549A966
	idTimestampScale = 0x2AD7B1
	idDuration       = 0x4489
	idDateUTC        = 0x4461
	idMuxingApp      = 0x4D80
	idWritingApp     = 0x5741

	idTracks            = 0x1654AE6B
	idTrackEntry        = 0xAE
	idTrackNumber       = 0xD7
	idTrackUID          = 0x73C5
	idTrackType         = 0x83
	idFlagLacing        = 0x9C
	idDefaultDuration   = 0x23E383
	idLanguage          = 0x22B59C
	idCodecID           = 0x86
	idCodecPrivate      = 0x63A2
	idCodecDelay        = 0x56AA
	idSeekPreRoll       = 0x56BB
	idVideo             = 0xE0
	idPixelWidth        = 0xB0
	idPixelHeight       = 0xBA
	idDisplayWidth      = 0x54B0
	idDisplayHeight     = 0x54BA
	idDisplayUnit       = 0x54B2
	idAudio             = 0xE1
	idSamplingFrequency = 0xB5
	idChannels          = 0x9F
	idBitDepth          = 0x6264

	idColor     = 0x55B0
	idMatrix    = 0x55B1
	idRange     = 0x55B9
	idTransfer  = 0x55BA
	idPrimaries = 0x55BB

	idProjection         = 0x7670
	idProjectionPoseRoll = 0x7675

	idCluster     = 0x1F43B675
	idTimestamp   = 0xE7
	idSimpleBlock = 0xA3

	idCues               = 0x1C53BB6B
	idCuePoint           = 0xBB
	idCueTime            = 0xB3
	idCueTrackPositions  = 0xB7
	idCueTrack           = 0xF7
	idCueClusterPosition = 0xF1
)

// crcSize is the length of a CRC-32 element.
const crcSize = 6

func appendID(b []byte, id uint32) []byte {
	for shift := (bits.Len32(id) - 1) / 8 * 8; shift >= 0; shift -= 8 {
		b = append(b, byte(id>>shift))
	}
	return b
}

// appendSize appends n as a variable-size integer. It avoids the all-ones value, which
// means "unknown".
func appendSize(b []byte, n int) []byte {
	switch v := uint64(n); {
	case v < 1<<7-1:
		return append(b, 0x80|byte(v))
	case v < 1<<14-1:
		return append(b, 0x40|byte(v>>8), byte(v))
	case v < 1<<21-1:
		return append(b, 0x20|byte(v>>16), byte(v>>8), byte(v))
	default:
		return binary.BigEndian.AppendUint64(b, 1<<56|v)
	}
}

func appendBytes(b []byte, id uint32, body []byte) []byte {
	return append(appendSize(appendID(b, id), len(body)), body...)
}

func appendString(b []byte, id uint32, s string) []byte {
	return append(appendSize(appendID(b, id), len(s)), s...)
}

// appendUint appends an element that holds v in width bytes. A fixed width makes the
// size of a table independent of its values.
func appendUint(b []byte, id uint32, v uint64, width int) []byte {
	b = appendSize(appendID(b, id), width)
	for shift := (width - 1) * 8; shift >= 0; shift -= 8 {
		b = append(b, byte(v>>shift))
	}
	return b
}

func appendFloat(b []byte, id uint32, v float64) []byte {
	return appendUint(b, id, math.Float64bits(v), 8)
}

// appendVoid appends a Void element of n bytes in total, where n is between 2 and 128.
func appendVoid(b []byte, n int) []byte {
	b = append(b, idVoid, 0x80|byte(n-2))
	return append(b, make([]byte, n-2)...)
}

// beginElement starts an element of less than 256 MiB, which endElement closes. It also
// returns the offset of the element's body.
func beginElement(b []byte, id uint32) ([]byte, int) {
	b = append(appendID(b, id), 0x10, 0, 0, 0)
	return b, len(b)
}

func endElement(b []byte, body int) {
	binary.BigEndian.PutUint32(b[body-4:], 1<<28|uint32(len(b)-body))
}

// beginChecked is like beginElement, for an element whose first child is the CRC-32 of
// the others. endChecked closes it.
func beginChecked(b []byte, id uint32) ([]byte, int) {
	b, body := beginElement(b, id)
	return append(b, idCRC32, 0x84, 0, 0, 0, 0), body
}

func endChecked(b []byte, body int) {
	endElement(b, body)
	// RFC 8794 section 11.3.1: little endian, unlike all other numbers.
	binary.LittleEndian.PutUint32(b[body+2:], crc32.ChecksumIEEE(b[body+crcSize:]))
}

// hasValidCRC reports whether body starts with the correct CRC-32 of its remainder.
func hasValidCRC(body []byte) bool {
	return len(body) >= crcSize && body[0] == idCRC32 && body[1] == 0x84 &&
		binary.LittleEndian.Uint32(body[2:]) == crc32.ChecksumIEEE(body[crcSize:])
}

// appendBlock appends the header of a SimpleBlock with size bytes of data (RFC 9559
// section 10.2).
func appendBlock(b []byte, track int, key bool, relative int64, size int) []byte {
	flags := byte(0)
	if key {
		flags = 0x80
	}
	b = appendSize(append(b, idSimpleBlock), 4+size)
	return append(b, 0x80|byte(track+1), byte(relative>>8), byte(relative), flags)
}

// readSize parses a variable-size integer and returns its value and its length in
// bytes. The length is 0 if b does not start with one.
func readSize(b []byte) (n uint64, octets int) {
	if len(b) == 0 || b[0] == 0 {
		return 0, 0
	}
	octets = bits.LeadingZeros8(b[0]) + 1
	if len(b) < octets {
		return 0, 0
	}
	n = uint64(b[0]) & (0xFF >> octets)
	for _, c := range b[1:octets] {
		n = n<<8 | uint64(c)
	}
	return n, octets
}

// readElement splits off the first element of b. The ID is 0 if b does not start with a
// complete element.
func readElement(b []byte) (id uint32, body, rest []byte) {
	if len(b) == 0 || b[0] < 0x10 {
		return 0, nil, nil
	}
	length := bits.LeadingZeros8(b[0]) + 1
	if len(b) < length {
		return 0, nil, nil
	}
	for _, c := range b[:length] {
		id = id<<8 | uint32(c)
	}
	size, octets := readSize(b[length:])
	b = b[length+octets:]
	if octets == 0 || size > uint64(len(b)) {
		return 0, nil, nil
	}
	return id, b[:size], b[size:]
}
