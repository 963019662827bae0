package picture

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// packing is how a publisher divides the units of a picture among packets.
type packing string

const (
	aggregated packing = "aggregated" // as many units in a packet as fit, as in libwebrtc
	separate   packing = "separate"   // each unit in its own packets
	likeOBS    packing = "obs"        // the same, but OBUs keep their size, and the sequence header shares a packet
)

// addition is what a publisher sends beside the coded data and the parameters.
type addition string

const (
	noAddition   addition = "bare"
	paddingLast  addition = "padding-last"
	paddingFirst addition = "padding-first" // before the coded data
	withMetadata addition = "metadata"
	everything   addition = "everything" // a delimiter, metadata, and padding after each unit of coded data
)

// headerForm is the form of a peer's header extensions (RFC 8285).
type headerForm string

const (
	oneByte headerForm = "one-byte"
	highIDs headerForm = "high-ids" // above 14, in two-byte headers
	withHDR headerForm = "hdr"      // the color has 28 bytes, and needs a two-byte header
)

var (
	codecNames      = []string{frames.H264, frames.H265, frames.VP8, frames.VP9, frames.AV1}
	headerForms     = []headerForm{oneByte, highIDs, withHDR}
	extensionColors = []color{full709, full601, limited709, limited2020}
	rotations       = []int{0, 90, 180, 270}
)

// scenario is what one publisher sends.
type scenario struct {
	clip
	packing    packing
	addition   addition
	packetSize int   // the largest payload
	extension  color // in the color-space header extension
	form       headerForm
	rotation   int // clockwise, in the header extension
}

func (s scenario) String() string {
	return fmt.Sprintf("%v,%s,%s,%d,extension-%v,%s,%d", s.clip, s.packing, s.addition, s.packetSize, s.extension, s.form, s.rotation)
}

func packingsOf(codec string) []packing {
	switch {
	case codec == frames.AV1:
		return []packing{aggregated, separate, likeOBS}
	case isH26x(codec):
		return []packing{aggregated, separate}
	}
	return []packing{separate}
}

func additionsOf(codec string) []addition {
	if roles[codec] == nil {
		return []addition{noAddition}
	}
	return []addition{noAddition, paddingLast, paddingFirst, withMetadata, everything}
}

// extensionsOf returns what a publisher may say about a clip without contradicting its bitstream.
func extensionsOf(c clip) []color {
	if c.color != (color{}) {
		return []color{{}, c.color}
	}
	return append([]color{{}}, extensionColors...)
}

func pick[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

// scenarioOf returns the scenario of a seed. Consecutive seeds have different codecs.
func scenarioOf(seed uint64) (s scenario) {
	r := rand.New(rand.NewPCG(seed, 0))
	codec := codecNames[seed%uint64(len(codecNames))]
	s.clip = pick(r, slices.DeleteFunc(slices.Clone(clips), func(c clip) bool { return c.codec != codec }))
	s.packing = pick(r, packingsOf(codec))
	s.addition = pick(r, additionsOf(codec))
	s.packetSize = pick(r, []int{1200, 40 + r.IntN(100)})
	s.extension = pick(r, extensionsOf(s.clip))
	s.form = pick(r, headerForms)
	s.rotation = pick(r, rotations)
	return s
}

// pictures returns the units that the publisher sends for each picture of the clip.
func (s scenario) pictures(t *testing.T) (pictures [][][]byte) {
	t.Helper()
	for _, all := range s.read(t) {
		var units [][]byte
		if s.addition == everything {
			units = withRoles(s.codec, all, delimiter)
		}
		units = append(units, withRoles(s.codec, all, parameters)...)
		switch s.addition {
		case withMetadata, everything:
			units = append(units, metadataUnit(s.codec))
		case paddingFirst:
			units = append(units, paddingUnit(s.codec, 20))
		default:
		}
		for _, unit := range withRoles(s.codec, all, codedData) {
			units = append(units, unit)
			if s.addition == everything {
				units = append(units, paddingUnit(s.codec, 10))
			}
		}
		if s.addition == paddingLast {
			units = append(units, paddingUnit(s.codec, s.packetSize*3/2))
		}
		pictures = append(pictures, units)
	}
	return pictures
}
