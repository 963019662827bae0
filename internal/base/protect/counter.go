package protect

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"reflect"
	"unsafe"
)

// counterMode is AES-CTR with a fixed key and a settable counter.
//
// SRTP starts every packet at a different counter (RFC 3711 section 4.1.1). The
// standard library sets the counter only when it creates a stream, and each stream
// copies the expanded key: half a kilobyte of garbage per packet and viewer.
// counterMode therefore keeps one stream and overwrites its counter fields, which it
// finds by reflection. If a future Go release changes those fields, it falls back to
// one stream per packet.
type counterMode struct {
	block  cipher.Block   // set only if at is nil
	stream cipher.Stream  // set only if at is not nil
	at     *counterFields // points into stream; nil if the fields were not found
}

// counterFields points to the position fields of a CTR stream.
type counterFields struct{ lo, hi, offset *uint64 }

func newCounterMode(block cipher.Block) counterMode {
	m := counterMode{block: block, stream: cipher.NewCTR(block, make([]byte, aes.BlockSize))} //nolint:gosec // its counter is set before it is used
	m.at = findCounter(m.stream)
	if m.at == nil || !m.selfTest() {
		m.stream, m.at = nil, nil
	} else {
		m.block = nil // the stream has the key
	}
	return m
}

// findCounter returns the counter and offset fields of s, or nil unless s wraps a
// single pointer to a struct that has them.
func findCounter(s cipher.Stream) *counterFields {
	wrapper := reflect.ValueOf(s)
	if wrapper.Kind() != reflect.Struct || wrapper.NumField() != 1 || wrapper.Field(0).Kind() != reflect.Pointer {
		return nil
	}
	inner := wrapper.Field(0)
	if inner.IsNil() || inner.Type().Elem().Kind() != reflect.Struct {
		return nil
	}
	field := func(name string) *uint64 {
		f, ok := inner.Type().Elem().FieldByName(name)
		if !ok || f.Type.Kind() != reflect.Uint64 {
			return nil
		}
		return (*uint64)(unsafe.Add(inner.UnsafePointer(), f.Offset)) // the field's type was checked above
	}
	at := &counterFields{lo: field("ivlo"), hi: field("ivhi"), offset: field("offset")}
	if at.lo == nil || at.hi == nil || at.offset == nil {
		return nil
	}
	return at
}

// selfTest reports whether setting the counter yields the same key stream as a new
// stream.
func (m *counterMode) selfTest() bool {
	var got, want [3 * aes.BlockSize]byte
	for i := range byte(3) {
		iv := [aes.BlockSize]byte{0: 0xfe, 7: 0x80, 8: 0xff, 12: i, 13: 0xff, 14: 0xff, 15: 0xff}
		clear(got[:])
		clear(want[:])
		m.set(&iv)
		m.stream.XORKeyStream(got[:], got[:])
		cipher.NewCTR(m.block, iv[:]).XORKeyStream(want[:], want[:]) //nolint:gosec // the key stream is only compared
		if got != want {
			return false
		}
	}
	return true
}

func (m *counterMode) set(iv *[aes.BlockSize]byte) {
	*m.at.hi = binary.BigEndian.Uint64(iv[:])
	*m.at.lo = binary.BigEndian.Uint64(iv[8:])
	*m.at.offset = 0
}

// xor encrypts or decrypts src into dst, starting at the counter iv. dst and src must
// overlap entirely or not at all.
func (m *counterMode) xor(dst, src []byte, iv *[aes.BlockSize]byte) {
	if m.at == nil {
		cipher.NewCTR(m.block, iv[:]).XORKeyStream(dst, src)
		return
	}
	m.set(iv)
	m.stream.XORKeyStream(dst, src)
}
