package frames

import (
	"bytes"
	"encoding/binary"
	"slices"
)

const (
	maxSets    = 31      // per kind; the most SPS that avcC can hold
	maxSetSize = 2 << 10 // in bytes
)

// paramSet is a parameter set. Sets of the same kind are distinguished by ID.
type paramSet struct {
	kind uint8 // NAL unit type
	id   uint32
	nal  []byte
}

// paramSets stores parameter sets, ordered by kind. A file needs them in every
// keyframe, but senders may omit them there or announce them only in the SDP.
type paramSets []paramSet

// put keeps a copy of a set as the newest of its kind. It replaces the one with its id or, when
// there are too many, the oldest.
func (s *paramSets) put(kind uint8, id uint32, nal []byte) {
	*s = slices.DeleteFunc(*s, func(e paramSet) bool { return e.kind == kind && e.id == id })
	at := 0
	for at < len(*s) && (*s)[at].kind <= kind {
		at++
	}
	*s = slices.Insert(*s, at, paramSet{kind, id, bytes.Clone(nal)})
	if oldest := at - maxSets; oldest >= 0 && (*s)[oldest].kind == kind {
		*s = slices.Delete(*s, oldest, oldest+1)
	}
}

func (s *paramSets) forget(kind uint8) {
	*s = slices.DeleteFunc(*s, func(e paramSet) bool { return e.kind == kind })
}

// ofKind returns the sets of a kind.
func (s paramSets) ofKind(kind uint8) (nals [][]byte) {
	for _, e := range s {
		if e.kind == kind {
			nals = append(nals, e.nal)
		}
	}
	return nals
}

// has reports whether there is a set of each of the kinds.
func (s paramSets) has(kinds ...uint8) bool {
	for _, k := range kinds {
		if !slices.ContainsFunc(s, func(e paramSet) bool { return e.kind == k }) {
			return false
		}
	}
	return true
}

// units returns all sets with length prefixes, as they appear in a frame.
func (s paramSets) units() (b []byte) {
	for _, e := range s {
		b = binary.BigEndian.AppendUint32(b, uint32(len(e.nal)))
		b = append(b, e.nal...)
	}
	return b
}

// appendSets appends sets in the format of a configuration record.
func appendSets(b []byte, nals [][]byte) []byte {
	for _, nal := range nals {
		b = binary.BigEndian.AppendUint16(b, uint16(len(nal)))
		b = append(b, nal...)
	}
	return b
}
