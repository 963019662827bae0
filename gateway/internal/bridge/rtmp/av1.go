package rtmp

import "encoding/binary"

// OBU types and header flags (AV1 section 5.3).
const (
	obuSequenceHeader    = 1
	obuTemporalDelimiter = 2
	obuHasSize           = 0x02
	obuExtended          = 0x04
)

// parseAV1Config returns the sequence header OBU of an av1C record, if it has one.
func parseAV1Config(record []byte) ([][]byte, error) {
	obu, err := filterOBUs(record[min(4, len(record)):], func(kind int) bool { return kind == obuSequenceHeader })
	if len(obu) == 0 {
		return nil, err
	}
	return [][]byte{obu}, nil
}

// filterOBUs returns the OBUs of the wanted types, each with a size field.
func filterOBUs(data []byte, wanted func(kind int) bool) ([]byte, error) {
	out, c := make([]byte, 0, len(data)), cursor{rest: data}
	for len(c.rest) > 0 {
		header := c.number(1)
		extension := c.bytes(min(header&obuExtended, 1))
		size, n := uint64(len(c.rest)), 0
		if header&obuHasSize != 0 {
			size, n = binary.Uvarint(c.rest)
			if n <= 0 || size > uint64(len(c.rest)) {
				c.fail()
			}
		}
		c.bytes(n)
		if payload := c.bytes(int(size)); wanted(header >> 3 & 15) {
			out = append(append(out, byte(header|obuHasSize)), extension...)
			out = append(binary.AppendUvarint(out, size), payload...)
		}
	}
	if c.failed {
		return nil, malformed("an AV1 OBU is longer than its message")
	}
	return out, nil
}
