package ingest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// Limits of the parameter sets of one track.
const maxSets, maxSetSize = 64, 4 << 10

var errParameterSets = errors.New("more than 64 parameter sets, or one of more than 4 KiB")

// parameterSets makes each keyframe decodable by itself.
type parameterSets struct {
	format *bridge.Format
	sets   []parameterSet // in the order that a decoder needs
	due    bool           // the next picture gets the sets
}

type parameterSet struct {
	nalType byte
	id      uint32
	nal     []byte
}

// size returns the bytes of the stored sets and their format.
func (p *parameterSets) size() (size int) {
	for _, set := range p.sets {
		size += len(set.nal)
	}
	return size + p.format.Size()
}

type nalRole uint8

const (
	roleOther nalRole = iota
	roleSlice
	roleKeySlice
	roleRecovery // the picture is what an open GOP has in place of a keyframe
	roleSet
	roleUnwanted // delimiters, filler, and the types that RTP uses for itself
)

// classify follows table 7-1 of H.264 and of H.265.
func classify(codec string, nal []byte) (nalType byte, role nalRole) {
	if codec == frames.H264 {
		nalType = byte(nalu.H264Type(nal))
		switch {
		case nalType == 0, nalType == 9, nalType == 12, nalType >= 24:
			role = roleUnwanted
		case nalType < 5:
			role = roleSlice
		case nalType == 5:
			role = roleKeySlice
		case nalType == 6 && bitstream.RecoveryPoint(nal):
			role = roleRecovery
		case nalType == 7, nalType == 8:
			role = roleSet
		}
		return nalType, role
	}
	nalType = byte(nalu.H265Type(nal))
	switch {
	case len(nal) < 2, nalType == 35, nalType == 38, nalType >= 48:
		role = roleUnwanted
	case nalType < 16:
		role = roleSlice
	case nalType < 24:
		role = roleKeySlice
	case nalType >= 32 && nalType <= 34:
		role = roleSet
	}
	return nalType, role
}

// complete marks a keyframe and puts the current parameter sets before it. It clears the
// data of a frame without a picture.
func (p *parameterSets) complete(f *bridge.Frame) error {
	switch f.Format.Codec {
	case frames.H264, frames.H265:
		return p.completeAccessUnit(f)
	case frames.AV1:
		return completeTemporalUnit(f)
	}
	return nil
}

func (p *parameterSets) completeAccessUnit(f *bridge.Frame) error {
	nals, err := nalu.Split(f.Data)
	if err != nil {
		return err
	}
	if f.Format != p.format {
		if p.format == nil || p.format.Codec != f.Format.Codec || len(f.Format.ParameterSets) > 0 {
			p.sets = nil
		}
		p.format, nals = f.Format, slices.Concat(f.Format.ParameterSets, nals)
	}
	var has [roleUnwanted + 1]bool
	nals = slices.DeleteFunc(nals, func(nal []byte) bool {
		if len(nal) == 0 {
			return true
		}
		nalType, role := classify(f.Format.Codec, nal)
		has[role] = true
		if role == roleSet {
			err = cmp.Or(err, p.remember(nalType, nal))
		}
		return role == roleSet || role == roleUnwanted
	})
	p.due = p.due || has[roleKeySlice] || has[roleRecovery] || has[roleSet]
	f.Key = has[roleKeySlice]
	switch {
	case !f.Key && !has[roleSlice]:
		f.Data = nil
	case p.due || has[roleUnwanted]:
		f.Data = make([]byte, 0, len(f.Data)+256)
		if p.due {
			p.due = false
			for _, s := range p.sets {
				f.Data = nalu.Append(f.Data, s.nal)
			}
		}
		for _, nal := range nals {
			f.Data = nalu.Append(f.Data, nal)
		}
	}
	return err
}

func (p *parameterSets) remember(nalType byte, nal []byte) error {
	idOf := bitstream.H264SetID
	if p.format.Codec == frames.H265 {
		idOf = bitstream.H265SetID
	}
	id, _ := idOf(nal) // an unreadable set is for the decoder to judge
	set := parameterSet{nalType, id, slices.Clone(nal)}
	i, known := slices.BinarySearchFunc(p.sets, set, func(a, b parameterSet) int {
		return cmp.Or(cmp.Compare(a.nalType, b.nalType), cmp.Compare(a.id, b.id))
	})
	switch {
	case len(nal) > maxSetSize, !known && len(p.sets) == maxSets:
		return errParameterSets
	case known:
		p.sets[i] = set
	default:
		p.sets = slices.Insert(p.sets, i, set)
	}
	return nil
}

// completeTemporalUnit adds the sequence header to an AV1 keyframe that has none.
func completeTemporalUnit(f *bridge.Frame) error {
	const maxOBUs = 8192
	hasHeader := false
	for n, rest := 0, f.Data; len(rest) > 0; n++ { // AV1 section 5.3
		hasHeader = hasHeader || av1.OBUType(rest[0]>>3&0x0f) == av1.OBUTypeSequenceHeader
		if rest[0]&0x02 == 0 { // without a size, it is the last
			break
		}
		rest = rest[min(len(rest), 1+int(rest[0]>>2&1)):]
		size, length := binary.Uvarint(rest)
		if length <= 0 || size > uint64(len(rest)-length) || n == maxOBUs {
			return errors.New("a truncated AV1 OBU, or more than 8192 in a frame")
		}
		rest = rest[length+int(size):]
	}
	if f.Key && !hasHeader {
		f.Data = append(slices.Concat(f.Format.ParameterSets...), f.Data...)
	}
	return nil
}
