package rollup

import (
	"math"
	"slices"
)

const (
	// sketchBase is the ratio between the bounds of a bucket, which keeps the relative error below 1 %.
	// It is part of the file format.
	sketchBase = 1.02
	// maxBucket is the index of the bucket for maxAmount.
	maxBucket = 1401
	// denseBuckets is the length from which a sketch also holds the empty buckets between the
	// others, so that adding to it needs no search.
	denseBuckets = 48
)

// A sketch is a histogram with logarithmic buckets, as in DDSketch, in ascending order. Merging
// sketches loses no accuracy.
type sketch []bucket

// A bucket counts the values in (sketchBase^(index-1), sketchBase^index].
type bucket struct{ index, count int64 }

// observe adds a value, which must be positive.
func (s *sketch) observe(value int64) {
	s.add(bucket{int64(math.Ceil(math.Log(float64(value)) / math.Log(sketchBase))), 1})
}

func (s *sketch) add(b bucket) {
	buckets := *s
	if len(buckets) > 0 && len(buckets) < cap(buckets) && b.index > buckets[len(buckets)-1].index {
		*s = append(buckets, b)
		return
	}
	if len(buckets) >= denseBuckets {
		first, last := buckets[0].index, buckets[len(buckets)-1].index
		if b.index < first || b.index > last || last-first >= int64(len(buckets)) {
			// The margin saves most later copies.
			first, last = max(0, min(first, b.index-64)), min(maxBucket, max(last, b.index+64))
			*s = make(sketch, last-first+1)
			for i := range *s {
				(*s)[i].index = first + int64(i)
			}
			for _, old := range buckets {
				(*s)[old.index-first] = old
			}
		}
		(*s)[b.index-first].count += b.count
		return
	}
	i := 0
	for i < len(buckets) && buckets[i].index < b.index {
		i++
	}
	if i < len(buckets) && buckets[i].index == b.index {
		buckets[i].count += b.count
		return
	}
	*s = slices.Insert(buckets, i, b)
}

// encode appends the number of buckets that are not empty, and for each the increase of the index and the count.
func (s sketch) encode(b []byte) []byte {
	used, previous := int64(0), int64(0)
	for _, bucket := range s {
		used += min(bucket.count, 1)
	}
	b = appendInt(b, used)
	for _, bucket := range s {
		if bucket.count > 0 {
			b = appendInt(appendInt(b, bucket.index-previous), bucket.count)
			previous = bucket.index
		}
	}
	return b
}

func (s *sketch) addEncoded(d *decoder) {
	n := d.int()
	if len(*s) == 0 {
		*s = slices.Grow(*s, int(min(n, maxBucket)))
	}
	for index := int64(0); n > 0 && d.err == nil; n-- {
		// Both numbers nearly always have one byte.
		var gap, count int64
		if len(d.data) > 2 && d.data[0]|d.data[1] < 0x80 {
			gap, count, d.data = int64(d.data[0]), int64(d.data[1]), d.data[2:]
		} else {
			gap, count = d.int(), d.int()
		}
		index += gap
		if index < 0 || index > maxBucket {
			d.fail()
			return
		}
		s.add(bucket{index, count})
	}
}

func (s sketch) count() (n int64) {
	for _, b := range s {
		n += b.count
	}
	return n
}

// percentile returns the percentile by nearest rank, or nil if the sketch is empty.
func (s sketch) percentile(percent int64) *int64 {
	rank := (s.count()*percent + 99) / 100
	for _, b := range s {
		rank -= b.count
		if rank <= 0 {
			return new(int64(math.Round(2 * math.Pow(sketchBase, float64(b.index)) / (sketchBase + 1))))
		}
	}
	return nil
}
