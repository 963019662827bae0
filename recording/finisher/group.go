package finisher

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/recording/spool"
)

// bundle is a set of spool files that belong to one part.
type bundle struct {
	files    []*spool.File
	formats  map[string]spool.Format // by kind
	from, to time.Duration
	area     int // pixels in the largest frame
}

// group assigns the files to parts. There is one part for each publication and layer,
// and a new one when the codec or the identity changes or after a long absence. The
// first part is the default for playback: the best layer of the main publication.
func group(files []*spool.File, rejoin time.Duration) (parts [][]*spool.File) {
	var bundles []*bundle
	for _, f := range files {
		bundles = append(bundles, bundleOf(f))
	}
	// Merge by session first, so that an audio-only file from the start of a session
	// stays with its video.
	bundles = merge(bundles, math.MaxInt64, func(h spool.Head) spool.Head {
		return spool.Head{Publication: h.Publication, RID: h.RID, Session: h.Session}
	})
	bundles = merge(bundles, rejoin+rejoinSlack, func(h spool.Head) spool.Head {
		return spool.Head{Publication: h.Publication, RID: h.RID}
	})
	rank := func(b *bundle) (other, smaller int) {
		if b.files[0].Publication != "main" {
			other = 1
		}
		if b.files[0].RID != "" {
			smaller = -b.area
		}
		return other, smaller
	}
	slices.SortStableFunc(bundles, func(a, b *bundle) int {
		otherA, smallerA := rank(a)
		otherB, smallerB := rank(b)
		return cmp.Or(otherA-otherB, smallerA-smallerB)
	})
	for _, b := range bundles {
		parts = append(parts, b.files)
	}
	return keepGOPsWhole(files, parts)
}

// rejoinSlack is added to the time that a publisher may be absent. Sync points are not
// exact, and a failed session stays live for a while.
const rejoinSlack = 5 * time.Second

// overlapSlack is how far apart the sync points of two nodes may be for the same frame.
const overlapSlack = 50 * time.Millisecond

func bundleOf(f *spool.File) *bundle {
	b := &bundle{files: []*spool.File{f}, formats: make(map[string]spool.Format), from: math.MaxInt64}
	for _, s := range f.Streams {
		if hasFrames(s) {
			b.formats[s.Kind] = spool.FormatOf(s.Track)
			b.from, b.to = min(b.from, s.Syncs[0].Wall), max(b.to, s.Syncs[len(s.Syncs)-1].Wall)
			b.area = max(b.area, s.Track.Width*s.Track.Height)
		}
	}
	return b
}

// merge appends each bundle to an earlier one with the same key, if there is one that it continues.
func merge(bundles []*bundle, absence time.Duration, key func(spool.Head) spool.Head) (merged []*bundle) {
	earlier := make(map[spool.Head][]*bundle)
	for _, next := range bundles {
		k := key(next.files[0].Head)
		if b := next.continued(earlier[k], absence); b != nil {
			b.files, b.to, b.area = append(b.files, next.files...), max(b.to, next.to), max(b.area, next.area)
			maps.Copy(b.formats, next.formats)
			continue
		}
		earlier[k], merged = append(earlier[k], next), append(merged, next)
	}
	return merged
}

// continued returns the last of the earlier bundles, if it is compatible and at most absence before b.
// Otherwise it returns a compatible one that b overlaps, because two nodes have recorded that time, or nil.
func (b *bundle) continued(earlier []*bundle, absence time.Duration) *bundle {
	for i, e := range slices.Backward(earlier) {
		isLast := i == len(earlier)-1
		if b.from-e.to > absence || !isLast && b.from >= e.to+overlapSlack {
			break
		}
		if e.canAppend(b) {
			return e
		}
	}
	return nil
}

func (b *bundle) canAppend(next *bundle) bool {
	for kind, format := range next.formats {
		if have, ok := b.formats[kind]; ok && have != format {
			return false
		}
	}
	return b.files[0].Identity == next.files[0].Identity
}
