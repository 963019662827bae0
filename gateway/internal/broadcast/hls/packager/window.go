package packager

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	minTarget = 3 * time.Second
	maxTarget = 13 * time.Second

	// A playlist lists listedTime, three target durations or minListed segments (Apple's HLS
	// Authoring Specification, 8.11), whichever is longest. Segments are kept as keptFor says, and their
	// media within maxWindowBytes and the allowance.
	listedTime     = 15 * time.Second
	minListed      = 6
	maxKept        = time.Minute
	maxWindowBytes = 256 << 20
)

// object locates an initialization section, a segment or a part.
type object struct {
	segment *segment
	part    int // index, wholeSegment or initSection
}

const (
	wholeSegment = -1 - iota
	initSection
)

// emptySegment is a "free" box, the content of a leading gap. Chromium's own player ignores
// EXT-X-GAP, and fails if it cannot load the first segment of a playlist.
const emptySegment = "\x00\x00\x00\x08free"

func (o object) bytes() []byte {
	switch o.part {
	case wholeSegment:
		if o.segment.Leading {
			return []byte(emptySegment)
		}
		return slices.Clip(o.segment.Data)
	case initSection:
		return slices.Clip(o.segment.Init)
	}
	if !o.segment.Closed {
		return slices.Clip(o.segment.open[o.part])
	}
	p := o.segment.Parts[o.part]
	return o.segment.Data[p.From:p.To:p.To]
}

// window stores a generation's recent segments and its playlists. One goroutine writes it,
// inside update; requests read it, and the ledger's goroutine may evict segments.
type window struct {
	generation   string
	key          []byte    // of the MAC in object names
	epoch        time.Time // time 0 of the timeline
	maxBytes     int
	segmentLimit int // the bytes at which a segment ends, also without a keyframe
	account      *memory.Account
	waiters      chan struct{} // a semaphore

	mu              sync.RWMutex // guards the fields below and the renditions
	target          time.Duration
	holdBack        time.Duration
	renditions      []*rendition
	sequence        int // of the open or next segment
	discontinuities int // likewise
	bytes           int
	overhead        int // the bytes of the segments besides their media, as of the last eviction
	objects         map[string]object
	hints           map[string]bool // names of the parts that come next
	playlists       map[string][]byte
	multivariant    []byte        // nil until the stream is playable
	captions        string        // as in multivariant.Playlist
	stale           bool          // multivariant must be rendered again
	ended           bool          // the playlists have EXT-X-ENDLIST
	abandoned       bool          // no media is kept
	stopped         error         // why nothing more will be written; nil while running
	changed         chan struct{} // closed and replaced by each update
}

func newWindow(epoch time.Time) *window {
	random := make([]byte, 8+sha256.Size)
	_, _ = rand.Read(random) // never fails
	// A player that is redirected from an earlier generation must see both numbers rise: the
	// second tells it of the new timeline (RFC 8216bis section 6.2.2).
	first := int(epoch.Add(timelineStart).Unix())
	return &window{
		holdBack:   minHoldBack,
		generation: hex.EncodeToString(random[:8]), key: random[8:], epoch: epoch, maxBytes: maxWindowBytes, segmentLimit: maxSegmentLimit,
		waiters: make(chan struct{}, maxWaiters), target: minTarget, sequence: first, discontinuities: first,
		objects: make(map[string]object), changed: make(chan struct{}),
	}
}

// shrink obeys a lower allowance.
func (w *window) shrink() {
	w.update(func() {})
}

// update runs write, renders the playlists and wakes the blocked requests. The methods below
// may only be called by write.
func (w *window) update(write func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	write()
	w.evict()
	w.playlists, w.hints = make(map[string][]byte), make(map[string]bool)
	for _, r := range w.renditions {
		if len(r.Segments) > 0 {
			hint := w.partName(r, r.Parts+1)
			w.playlists[r.Name+playlistSuffix], w.hints[hint] = w.renderMedia(r, hint), true
		}
	}
	if w.stale || w.multivariant == nil {
		if b := w.renderMultivariant(); b != nil {
			w.multivariant, w.stale = b, false
		}
	}
	close(w.changed)
	w.changed = make(chan struct{})
}

// name returns an object's name, which cannot be guessed without a playlist.
func (w *window) name(r *rendition, id, suffix string) string {
	mac := hmac.New(sha256.New, w.key)
	mac.Write([]byte(r.Name + "-" + id))
	return fmt.Sprintf("%s-%s-%x%s", r.Name, id, mac.Sum(nil)[:12], suffix)
}

// partName numbers parts across segments, so that a preload hint is right wherever the
// segment ends.
func (w *window) partName(r *rendition, n int) string { return w.name(r, "p"+strconv.Itoa(n), ".m4s") }

// add appends a part that starts at a time.
func (w *window) add(r *rendition, at time.Duration, f fragment) {
	if len(r.Segments) == 0 {
		w.addLeadingGaps(r, at, f.format)
	}
	s := r.last()
	if s.Closed {
		s = &segment{Sequence: w.sequence, Discontinuity: w.discontinuities, Date: w.epoch.Add(at)}
		w.addSegment(r, s, f.format)
	}
	if !f.filler || r.Codecs == "" {
		r.Codecs = f.format.Codecs
	}
	if !f.filler || r.Width == 0 {
		r.Width, r.Height = f.format.Track.Width, f.format.Track.Height
	}
	r.Parts++
	p := part{Name: w.partName(r, r.Parts), Duration: f.duration, From: s.size(), To: s.size()}
	var data []byte
	if len(f.samples) > 0 {
		boxes := cmaf.Fragment{Number: r.Parts, Start: f.start, Samples: f.samples}
		w.charge(boxes.Size())
		data = boxes.Bytes()
		w.bytes += len(data)
		p.To, p.Independent = p.From+len(data), slices.ContainsFunc(f.samples, func(s cmaf.Sample) bool { return s.Key })
		w.objects[p.Name] = object{s, len(s.Parts)}
	}
	s.Parts, s.open, s.Duration = append(s.Parts, p), append(s.open, data), s.Duration+f.duration
	s.Frames, s.Filled = s.Frames+len(f.samples), s.Filled || f.filler
}

// addSegment names a segment and appends it to a rendition.
func (w *window) addSegment(r *rendition, s *segment, f *cmaf.Format) {
	s.Name = w.name(r, strconv.Itoa(s.Sequence), ".m4s")
	s.InitName, s.Init = w.name(r, "i"+strconv.Itoa(s.Discontinuity), ".mp4"), f.Init
	r.Segments = append(r.Segments, s)
	w.objects[s.InitName] = object{s, initSection}
}

// addLeadingGaps gives a new rendition, whose media starts at a time, a playlist of full length.
// Its gaps are those of the renditions before it, so that all agree on every segment.
func (w *window) addLeadingGaps(r *rendition, at time.Duration, f *cmaf.Format) {
	var earlier []*segment
	if i := slices.IndexFunc(w.renditions, func(o *rendition) bool { return len(o.Segments) > 0 }); i >= 0 {
		earlier = w.renditions[i].Segments
	} else {
		length := 3 * w.target / minListed
		for n := time.Duration(minListed); n > 0; n-- {
			earlier = append(earlier, &segment{Sequence: w.sequence, Discontinuity: w.discontinuities, Date: w.epoch.Add(at - n*length), Duration: length})
			w.sequence++
		}
	}
	for _, s := range earlier {
		if s.Sequence < w.sequence {
			gap := s.asGap()
			gap.Leading = true
			w.addSegment(r, gap, f)
			w.index(gap)
		}
	}
}

// endSegment closes the open segment of every rendition.
func (w *window) endSegment() {
	for _, r := range w.renditions {
		if s := r.last(); s != nil && !s.Closed {
			w.charge(s.size())
			s.Closed, s.Data, s.open = true, slices.Concat(s.open...), nil
			w.index(s)
		}
	}
	w.sequence++
	w.stale = true
	w.evict() // an update that catches up writes many segments
}

// index makes a closed segment and its parts available.
func (w *window) index(s *segment) {
	w.objects[s.InitName] = object{s, initSection}
	if len(s.Data) > 0 || s.Leading {
		w.objects[s.Name] = object{s, wholeSegment}
	}
	for i, p := range s.Parts {
		if p.To > p.From {
			w.objects[p.Name] = object{s, i}
		}
	}
}

// discontinuity puts a discontinuity before the next segment, unless it has one.
func (w *window) discontinuity() {
	for _, r := range w.renditions {
		if s := r.last(); s != nil && s.Discontinuity == w.discontinuities {
			w.discontinuities++
			return
		}
	}
}

// hasFullSegment reports whether an open segment has to end because of its size.
func (w *window) hasFullSegment() bool {
	return slices.ContainsFunc(w.renditions, func(r *rendition) bool { return r.openSize() >= w.segmentLimit })
}

// evict removes the expired segments of all renditions. Beyond maxBytes or the allowance it also
// turns the oldest into gaps, which keeps the playlists long enough. It spares the last closed one,
// and for the allowance also those at which players start.
func (w *window) evict() {
	kept := w.sequence - minListed // the first sequence number to keep
	needed := w.sequence - 1
	for _, r := range w.renditions {
		if len(r.Segments) > 0 {
			kept = min(kept, r.Segments[r.since(r.keptFor(w.target))].Sequence)
			needed = min(needed, r.Segments[r.since(w.holdBack+minPart)].Sequence)
		}
	}
	for _, r := range w.renditions {
		for len(r.Segments) > 0 && r.Segments[0].Sequence < kept {
			w.remove(r.Segments[0])
			r.Segments = slices.Delete(r.Segments, 0, 1)
		}
	}
	w.dropMedia(kept, w.sequence-1, int64(w.maxBytes))
	w.dropMedia(kept, needed, w.account.Allowance())
	if w.abandoned {
		w.dropMedia(kept, w.sequence, 0)
	}
	w.overhead = 0
	for _, r := range w.renditions {
		w.overhead += r.overhead()
	}
	w.charge(0)
}

// dropMedia turns the segments from one sequence number up to another into gaps, until the window
// has at most limit bytes.
func (w *window) dropMedia(from, to int, limit int64) {
	for sequence := from; int64(w.bytes) > limit && sequence < to; sequence++ {
		for _, r := range w.renditions {
			i, found := slices.BinarySearchFunc(r.Segments, sequence, func(s *segment, n int) int { return s.Sequence - n })
			if !found || r.Segments[i].size() == 0 {
				continue
			}
			w.remove(r.Segments[i])
			gap := r.Segments[i].asGap()
			r.Segments[i] = gap
			if w.objects[gap.InitName].segment == nil {
				w.objects[gap.InitName] = object{gap, initSection}
			}
		}
	}
}

// charge updates the account, with the bytes of copies that are about to be made.
func (w *window) charge(copies int) { w.account.Set(int64(baseMemory + w.overhead + w.bytes + copies)) }

func (w *window) remove(s *segment) {
	w.bytes -= s.size()
	delete(w.objects, s.Name)
	for _, p := range s.Parts {
		delete(w.objects, p.Name)
	}
	if w.objects[s.InitName].segment == s {
		delete(w.objects, s.InitName)
	}
}
