package rollup

import "math/bits"

// Indexes of sums.counters. They are part of the file format.
const (
	watchedMS = iota
	bytesSent
	playedMS
	viewerSessions
	freezes
	freezeMS
	publishedMS
	bytesReceived
	publisherSessions
	counterCount
)

// Kinds of causes. They are part of the file format.
const (
	dropCause = iota
	troubleCause
	layerCause
	causeKinds
)

const (
	// maxCauses is the number of causes that sums tell apart. Further ones count as otherKey.
	maxCauses = 128
	otherKey  = "(other)"
)

type cause struct {
	kind  int64
	name  string
	count int64
}

// sums holds everything that is counted for a set of events.
type sums struct {
	counters [counterCount]int64
	causes   []cause
	startMS  sketch
	steps    []step // of one day, in any order
}

func addCause[T string | []byte](s *sums, kind int64, name T, count int64) {
	for i := range s.causes {
		if c := &s.causes[i]; c.kind == kind && c.name == string(name) {
			c.count += count
			return
		}
	}
	if len(s.causes) >= maxCauses && string(name) != otherKey {
		addCause(s, kind, otherKey, count)
		return
	}
	s.causes = append(s.causes, cause{kind, string(name), count})
}

func (s *sums) add(other *sums) {
	for i, n := range other.counters {
		s.counters[i] += n
	}
	for _, c := range other.causes {
		addCause(s, c.kind, c.name, c.count)
	}
	for _, b := range other.startMS {
		if b.count > 0 {
			s.startMS.add(b)
		}
	}
	s.steps = append(s.steps, other.steps...)
}

// encode appends a bit mask of the counters that are not zero, those counters, the causes, the
// sketch, the peak and the steps.
func (s *sums) encode(b []byte, sorter *stepSorter) []byte {
	mask := int64(0)
	for i, n := range s.counters {
		if n != 0 {
			mask |= 1 << i
		}
	}
	b = appendInt(b, mask)
	for _, n := range s.counters {
		if n != 0 {
			b = appendInt(b, n)
		}
	}
	b = appendInt(b, int64(len(s.causes)))
	for _, c := range s.causes {
		b = appendInt(appendField(appendInt(b, c.kind), c.name), c.count)
	}
	b = s.startMS.encode(b)
	var peak int64
	s.steps, peak = sorter.sort(s.steps)
	return append(appendInt(b, peak), encodeSteps(s.steps)...)
}

// addEncoded adds encoded sums except for their curve, which it returns without copying it.
func (s *sums) addEncoded(encoded []byte) (curve, error) {
	d := decoder{data: encoded}
	mask := uint64(d.int())
	if mask >= 1<<counterCount {
		return curve{}, errMalformed
	}
	for ; mask != 0; mask &= mask - 1 {
		s.counters[bits.TrailingZeros64(mask)] += d.int()
	}
	for n := d.int(); n > 0; n-- {
		kind, name, count := d.int(), d.bytes(), d.int()
		if d.err != nil || kind >= causeKinds {
			return curve{}, errMalformed
		}
		addCause(s, kind, name, count)
	}
	s.startMS.addEncoded(&d)
	peak := d.int()
	return curve{peak: peak, steps: d.data}, d.err
}

// addEncodedWithSteps adds encoded sums of the same day.
func (s *sums) addEncodedWithSteps(encoded []byte) error {
	c, err := s.addEncoded(encoded)
	s.steps = decodeSteps(s.steps, c.steps)
	return err
}

// entry returns m[key], which it creates if necessary.
func entry[K comparable, V any](m map[K]*V, key K) *V {
	v := m[key]
	if v == nil {
		v = new(V)
		m[key] = v
	}
	return v
}
