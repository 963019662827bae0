package rtmp

import (
	"encoding/binary"
	"math"
)

// Type markers (AMF 0 specification, section 2.1).
const (
	amfNumber      = 0
	amfBoolean     = 1
	amfString      = 2
	amfObject      = 3
	amfNull        = 5
	amfUndefined   = 6
	amfReference   = 7
	amfECMAArray   = 8
	amfObjectEnd   = 9
	amfStrictArray = 10
	amfDate        = 11
	amfLongString  = 12
)

// Limits of one command.
const (
	maxAMFDepth  = 16
	maxAMFValues = 1024
)

type (
	property struct {
		name  string
		value any
	}
	// object keeps its properties in order, on which some peers depend.
	object    []property
	ecmaArray []property
)

// text returns a string property, or "".
func (o object) text(name string) string {
	for _, p := range o {
		if s, ok := p.value.(string); ok && p.name == name {
			return s
		}
	}
	return ""
}

// appendAMF encodes values. A value of another type than those below becomes null.
func appendAMF(b []byte, values ...any) []byte {
	for _, value := range values {
		switch v := value.(type) {
		case int:
			b = appendAMF(b, float64(v))
		case float64:
			b = binary.BigEndian.AppendUint64(append(b, amfNumber), math.Float64bits(v))
		case bool:
			b = append(b, amfBoolean, 0)
			if v {
				b[len(b)-1] = 1
			}
		case string:
			b = appendString(append(b, amfString), v)
		case object:
			b = appendProperties(append(b, amfObject), v)
		case ecmaArray:
			b = appendProperties(binary.BigEndian.AppendUint32(append(b, amfECMAArray), uint32(len(v))), v)
		default:
			b = append(b, amfNull)
		}
	}
	return b
}

// appendString cuts s to the longest length that its prefix can state.
func appendString(b []byte, s string) []byte {
	s = s[:min(len(s), math.MaxUint16)]
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

func appendProperties(b []byte, properties []property) []byte {
	for _, p := range properties {
		b = appendAMF(appendString(b, p.name), p.value)
	}
	return append(b, 0, 0, amfObjectEnd)
}

// decodeAMF returns values of the types float64, bool, string and object, and nil for the others.
// It stops without an error at a value that is truncated or of an unknown type, because peers
// append values of their own to commands.
func decodeAMF(b []byte) (values []any, err error) {
	d := amfDecoder{rest: b}
	for len(d.rest) > 0 {
		values = append(values, d.value(1))
	}
	return values, d.err
}

type amfDecoder struct {
	cursor
	values int
	err    error // a limit was exceeded
}

func (d *amfDecoder) value(depth int) any {
	d.values++
	if d.values > maxAMFValues || depth > maxAMFDepth {
		d.err = malformed("a command has more than %d values or %d levels", maxAMFValues, maxAMFDepth)
		d.fail()
		return nil
	}
	switch d.number(1) {
	case amfNumber:
		if b := d.bytes(8); !d.failed {
			return math.Float64frombits(binary.BigEndian.Uint64(b))
		}
	case amfBoolean:
		return d.number(1) != 0
	case amfString:
		return string(d.prefixed(2))
	case amfLongString:
		return string(d.prefixed(4))
	case amfECMAArray:
		d.bytes(4) // the count is often wrong
		return d.object(depth)
	case amfObject:
		return d.object(depth)
	case amfStrictArray:
		for n := d.number(4); n > 0 && !d.failed; n-- {
			d.value(depth + 1)
		}
	case amfReference:
		d.bytes(2)
	case amfDate:
		d.bytes(10)
	case amfNull, amfUndefined:
	default:
		d.fail()
	}
	return nil
}

func (d *amfDecoder) object(depth int) (o object) {
	for {
		name := d.prefixed(2)
		if len(d.rest) == 0 || d.rest[0] == amfObjectEnd {
			d.bytes(1)
			return o
		}
		o = append(o, property{string(name), d.value(depth + 1)})
	}
}
