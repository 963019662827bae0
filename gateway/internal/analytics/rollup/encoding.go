package rollup

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

var errMalformed = errors.New("malformed roll-up data")

// A decoder reads unsigned varints and length-prefixed fields. After an error, it returns zero values.
type decoder struct {
	data []byte
	err  error
}

func (d *decoder) more() bool { return len(d.data) > 0 }

func (d *decoder) fail() { d.data, d.err = nil, errMalformed }

// int reads a number that is not negative.
func (d *decoder) int() int64 {
	if len(d.data) >= 2 && d.data[0]&d.data[1] < 0x80 {
		// One or two bytes, without a branch between the cases.
		first := int64(d.data[0])
		more := first >> 7
		v := first&0x7f | int64(d.data[1])<<7&-more
		d.data = d.data[1+more:]
		return v
	}
	v, n := binary.Uvarint(d.data)
	if n <= 0 || int64(v) < 0 {
		d.fail()
		return 0
	}
	d.data = d.data[n:]
	return int64(v)
}

// bytes reads a field without copying it.
func (d *decoder) bytes() []byte {
	n := d.int()
	if n > int64(len(d.data)) {
		d.fail()
		return nil
	}
	field := d.data[:n:n]
	d.data = d.data[n:]
	return field
}

func appendInt(b []byte, v int64) []byte { return binary.AppendUvarint(b, uint64(v)) }

func appendField[T string | []byte](b []byte, field T) []byte {
	return append(appendInt(b, int64(len(field))), field...)
}

// appendChecksum appends the CRC-32 of b. bbolt has checksums only for its meta pages.
func appendChecksum(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// verified returns a decoder for the bytes before the checksum, which has failed if that is wrong.
func verified(b []byte) decoder {
	n := len(b) - crc32.Size
	if n < 0 || crc32.ChecksumIEEE(b[:n]) != binary.BigEndian.Uint32(b[n:]) {
		return decoder{err: errMalformed}
	}
	return decoder{data: b[:n]}
}
