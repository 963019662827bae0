package cluster

import "encoding/binary"

// packed is implemented by records that are written so often that JSON encoding would
// dominate their cost. Numbers are uvarints, and strings have a length prefix.
type packed interface {
	pack(to []byte) []byte
	unpack(from []byte) bool
}

func packText(to []byte, s string) []byte {
	return append(binary.AppendUvarint(to, uint64(len(s))), s...)
}

// unpacker reads packed fields in order. After the first error, every read returns
// zero.
type unpacker struct {
	rest []byte
	bad  bool
}

func (u *unpacker) number() uint64 {
	v, size := binary.Uvarint(u.rest)
	if size <= 0 {
		u.bad, u.rest = true, nil
		return 0
	}
	u.rest = u.rest[size:]
	return v
}

func (u *unpacker) text() string {
	size := u.number()
	if size > uint64(len(u.rest)) {
		u.bad, u.rest = true, nil
		return ""
	}
	s := string(u.rest[:size])
	u.rest = u.rest[size:]
	return s
}

// isComplete reports whether all reads succeeded and consumed the whole input.
func (u *unpacker) isComplete() bool { return !u.bad && len(u.rest) == 0 }

func (o *Owner) pack(to []byte) []byte {
	to = packText(packText(to, o.Room), o.Node)
	to = binary.AppendUvarint(binary.AppendUvarint(to, o.Incarnation), o.Epoch)
	return packText(to, o.Previous)
}

func (o *Owner) unpack(from []byte) bool {
	u := unpacker{rest: from}
	*o = Owner{Room: u.text(), Node: u.text(), Incarnation: u.number(), Epoch: u.number(), Previous: u.text()}
	return u.isComplete()
}

func (b *claimBody) pack(to []byte) []byte {
	return binary.AppendUvarint(packText(packText(to, b.Room), b.Node), b.Incarnation)
}

func (b *claimBody) unpack(from []byte) bool {
	u := unpacker{rest: from}
	*b = claimBody{Room: u.text(), Node: u.text(), Incarnation: u.number()}
	return u.isComplete()
}
